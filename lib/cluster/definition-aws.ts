import * as z from "zod";
import {
  awsId,
  clientCidr,
  existingBucketName,
  iamPath,
  kmsKeyArn,
  newBucketName,
  policyArn,
  stateKey,
  tags,
  textOrReference,
  topicArn,
} from "./aws-value-types";
import { cloudInitKeys } from "./definition-cloud-init";
import { DEFAULT_INSTANCE_TYPE } from "./instance-types";
import { formatSize } from "./units";
import { boolean, cidr, domainName, integer, keys, oneOf, size, text, type Immutable } from "./value-types";

/* The keys under `aws`; see definition.ts. */

export const BYTES_PER_GIB = 1024 ** 3;

/** The values of `aws.image`: operating systems for which cdktf-etcd can look up the latest AMI. */
const IMAGES = ["amazon-linux-2023", "debian-12", "debian-13", "ubuntu-22.04", "ubuntu-24.04"] as const;
export type Image = (typeof IMAGES)[number];

/** Internet access of a new VPC: none, one NAT gateway, or an internet gateway and a public address for each member. */
const INTERNET = ["none", "nat", "public"] as const;
export type Internet = (typeof INTERNET)[number];

/** Default root volume size. It fits every OS in `aws.image`, plus etcd's binaries and logs (less than 1 GiB). */
export const ROOT_VOLUME_SIZE_BYTES = 8 * BYTES_PER_GIB;

const volumeSize = size({ min: 1 }).refine((bytes) => bytes % BYTES_PER_GIB === 0, {
  error: ({ input }) => `must be a whole number of GiB, got ${formatSize(Number(input))}`,
});

const region = text(/^[a-z]{2,4}(-[a-z]+)+-\d$/, 'an AWS region like "eu-central-1"');

const subnetKeys = keys({
  /** ID of an existing subnet; only with `network.vpcId`. */
  id: awsId("subnet", "a subnet ID").optional(),
  /** IPv4 range of the subnet, /16 to /28. */
  cidr,
  /** Availability zone of the subnet, in `aws.region`. */
  availabilityZone: text(/^[a-z]{2,4}(-[a-z]+)+-\d[a-z]$/, 'an availability zone like "eu-central-1a"'),
});

const networkKeys = keys({
  /** ID of an existing VPC; requires `subnets` with IDs. Clients must be allowed explicitly. @default - a new VPC */
  vpcId: awsId("vpc", "a VPC ID").optional(),
  /** IPv4 range of the new VPC, /16 to /24. @default "10.40.0.0/16" */
  cidr: cidr.optional(),
  /**
   * Subnets, one per availability zone. Members without an `address` are assigned to them in turn.
   * @default - one /24 (in a small VPC: /28) in each of three zones, usually a, b and c
   */
  subnets: z
    .array(subnetKeys)
    .refine((all) => all.length > 0, "must have at least one item")
    .meta({ minItems: 1 })
    .optional(),
  /**
   * Internet access of a new VPC: `none`, `nat` (one NAT gateway) or `public` (an internet gateway and an Elastic IP
   * per member). This is for outgoing connections; for incoming ones, see `clientAccess`.
   * @default "none"
   */
  internet: oneOf(INTERNET).optional(),
  /**
   * Route tables of an existing VPC to which a gateway endpoint for S3 is added.
   * @default - none; the subnets have access to S3 already
   */
  routeTableIds: z.array(awsId("rtb", "a route table ID")).default([]),
  /**
   * AWS services for which a new VPC gets interface endpoints, e.g. `kms` or `logs`. AWS charges for each endpoint in
   * each zone.
   * @default - `ssm` and `ssmmessages`, if `sessionManager` needs them
   */
  endpoints: z
    .array(text(/^(?!com\.)[a-z0-9][a-z0-9.-]*$/, 'the name of an AWS service like "kms"'))
    .default([]),
});

const clientAccessKeys = keys({
  /** IPv4 ranges that may connect to the client port. @default - the new VPC, unless `securityGroupIds` is given */
  cidrs: z.array(clientCidr).optional(),
  /** Security groups that may connect to the client port. @default - none */
  securityGroupIds: z.array(awsId("sg", "a security group ID")).optional(),
  /** Must be true if `cidrs` allows clients from `0.0.0.0/0`, or from any range larger than a /8. @default false */
  openToEveryone: boolean().default(false),
});

const metricsAccessKeys = keys({
  /** IPv4 ranges that may connect to the metrics port, each no larger than a /8. @default - none */
  cidrs: z.array(clientCidr).default([]),
  /** Security groups that may connect to the metrics port. @default - none */
  securityGroupIds: z.array(awsId("sg", "a security group ID")).default([]),
});

/**
 * Schema of `aws.dataVolume`, each member's EBS volume for etcd's data. The default size follows kops; the default IOPS
 * and throughput are gp3's free baseline.
 * @see https://docs.aws.amazon.com/ebs/latest/userguide/general-purpose.html
 * @see https://github.com/kubernetes/kops/blob/master/pkg/model/master_volumes.go
 */
const dataVolumeKeys = keys({
  /**
   * Size of each data volume in whole GiB. It needs at least twice `etcd.settings.quotaBackendBytes`, or 4.5 times that
   * quota with hourly backups. You can increase the size while etcd is running, but not decrease it.
   * @default "20GiB"
   */
  size: volumeSize.prefault("20GiB"),
  /** Provisioned IOPS of each member's EBS data volume, within gp3's limits. @default 3000 */
  iops: integer({ min: 1 }).default(3000),
  /** Throughput in MiB/s, within the limits of gp3. @default 125 */
  throughputMiBps: integer({ min: 1 }).default(125),
  /**
   * ARN of the KMS key that encrypts the data volumes. Aliases are rejected: EBS reports the key's ARN, so Terraform
   * would see a difference and replace the volume.
   * @default - the account's default EBS key
   */
  kmsKeyId: kmsKeyArn.optional(),
  /**
   * Create a last snapshot when the volume is deleted, for example because its member was removed. AWS charges for it
   * until you delete it. To change this for existing volumes, deploy before you delete them.
   * @default true
   */
  finalSnapshot: boolean().default(true),
});

const dnsKeys = keys({
  /**
   * Domain, e.g. `etcd.example.internal`; members get the names `<member>.<domain>`, which their certificates contain.
   */
  domain: domainName,
  /** ID of an existing Route 53 private hosted zone. @default - a new zone for the members' VPC */
  zoneId: textOrReference(/^Z[0-9A-Z]{8,31}$/, 'a hosted zone ID like "Z0123456789ABCDEFGHIJ"').optional(),
});

const stateKeys = keys({
  /** Name of an existing S3 bucket for the Terraform state. Versioning is recommended. */
  bucket: existingBucketName,
  /** S3 key of the Terraform state file. @default - `cdktf-etcd/<name>-aws.tfstate` */
  key: stateKey.optional(),
  /** Region of the S3 bucket for the Terraform state. @default - `aws.region` */
  region: region.optional(),
  /** ARN of a KMS key for the state. @default - the bucket's own encryption */
  kmsKeyId: kmsKeyArn.optional(),
});

const awsKeys = keys({
  /** AWS region, e.g. `eu-central-1`. */
  region,
  /**
   * Nitro-based EC2 instance type. Its architecture determines the AMI and the etcd tarball. The plan fails if it has
   * less memory than `etcd.settings.quotaBackendBytes`.
   * @default "m7g.large"
   */
  instanceType: text(
    /^[a-z0-9-]+\.[a-z0-9-]+$/,
    `an EC2 instance type like "${DEFAULT_INSTANCE_TYPE}"`,
  ).default(DEFAULT_INSTANCE_TYPE),
  /**
   * CPU architecture of the instance type.
   * @default - from the name of the instance type
   */
  architecture: oneOf(["amd64", "arm64"]).optional(),
  /**
   * Operating system of the members. The newest matching AMI is looked up in a public SSM parameter.
   * @default "amazon-linux-2023"
   */
  image: oneOf(IMAGES).optional(),
  /**
   * AMI of the members, instead of `image`. It must have cloud-init, systemd, python3 and curl.
   * @default - the newest one of `image`
   */
  amiId: awsId("ami", "an AMI ID").optional(),
  /**
   * Additions to the members' cloud-init, e.g. for agents. User data is in the plan and the state: do not add secrets.
   * @default - none
   */
  cloudInit: cloudInitKeys.prefault({}),
  /** Each member's root volume. @default - 8GiB gp3 */
  rootVolume: keys({
    /** Size of the root volume in whole GiB. It must be at least as large as the AMI. @default "8GiB" */
    size: volumeSize.default(ROOT_VOLUME_SIZE_BYTES),
  }).prefault({}),
  /**
   * A new or an existing VPC.
   * @default - a new VPC 10.40.0.0/16 with one /24 subnet in each of three availability zones
   */
  network: networkKeys.prefault({}),
  /** Clients that may connect to port 2379. @default - all addresses in the new VPC */
  clientAccess: clientAccessKeys.prefault({}),
  /** Who may scrape `etcd.metricsPort`, e.g. Prometheus; opens nothing else. @default - only the clients */
  metricsAccess: metricsAccessKeys.prefault({}),
  /** Each member's data volume. @default - 20GiB gp3, 3000 IOPS, 125 MiB/s */
  dataVolume: dataVolumeKeys.prefault({}),
  /**
   * The cluster's bucket for certificates, the etcd tarball, the members' status and the backups.
   * @default - a new bucket with its own KMS key
   */
  bucket: keys({
    /** Name of the cluster's S3 bucket. @default - `etcd-<name>-<account>-<region>` */
    name: newBucketName.optional(),
    /**
     * ARN of the KMS key that encrypts the bucket. It cannot be set, changed or removed after the first deploy.
     * @default - a new key for this cluster
     */
    kmsKeyId: kmsKeyArn.optional(),
  }).prefault({}),
  /**
   * ARN of the IAM policy that is the permissions boundary of the members' roles. It must allow access to the cluster's
   * bucket and its KMS key.
   * @default - none
   */
  permissionsBoundary: policyArn.optional(),
  /**
   * Path of the members' IAM roles and instance profiles, e.g. `/platform/`. Existing roles keep their path.
   * @default "/"
   */
  rolePath: iamPath.default("/"),
  /**
   * ARNs of additional IAM policies for the members' roles, e.g. to encrypt Session Manager sessions with a KMS key.
   * @default - none
   */
  rolePolicyArns: z.array(policyArn).default([]),
  /** `spread` puts each member on a different rack, with an EC2 placement group. @default "spread" */
  placement: oneOf(["spread", "none"]).default("spread"),
  /**
   * EC2's termination protection. If enabled, plans that replace or destroy an instance fail, so deploy with `false`
   * first.
   * @default false
   */
  terminationProtection: boolean().default(false),
  /**
   * Sets Terraform's `prevent_destroy` on data volumes and network interfaces. Plans fail if they would destroy one or
   * change a member's address, or if the `EtcdCluster` is gone from your stack. The bucket is also protected. Before
   * destroying the cluster, deploy once with `false`.
   * @default true
   */
  preventDestroy: boolean().default(true),
  /**
   * Allows access to the members through AWS Systems Manager Session Manager: shell sessions and port forwarding. A new
   * VPC gets two interface endpoints in each zone, unless `network.internet` is `public`. In three zones of
   * eu-central-1, they cost 53 USD a month. Debian images need `false`, because they do not include the SSM Agent.
   * @default - true in a new VPC, false in an existing one
   */
  sessionManager: boolean().optional(),
  /**
   * A private Route 53 zone with an address record for each member, and SRV records for etcd's DNS discovery.
   * @default - none; members are reached by their addresses
   */
  dns: dnsKeys.optional(),
  /**
   * CloudWatch alarms that report failed instances and missing backups, and reboot an instance that hangs. AWS charges
   * about 4 USD a month for three members.
   * @default - none
   */
  alarms: keys({
    /** ARN of the SNS topic to notify, in `aws.region`. It must not be encrypted with the key `alias/aws/sns`. */
    topicArn: topicArn,
  }).optional(),
  /**
   * Stores Terraform's state in S3, with a lock file. Requires Terraform 1.10 or OpenTofu 1.10.
   * @default - a file in the project's folder
   */
  state: stateKeys.optional(),
  /**
   * Tags for all resources, in addition to cdktf-etcd's own tags. At most 45 tags, with letters,
   * digits, spaces and `_.:/=+-@`.
   * @default {}
   */
  tags: tags.default({}),
});

/** Schema of the definition's `aws` section. Its explicit type keeps the keys' doc comments in the `.d.ts` files. */
export const awsSchema: z.ZodType<ParsedAws, AwsDefinition> = awsKeys;

export type ParsedAws = z.output<typeof awsKeys>;

export interface AwsDefinition extends Immutable<z.input<typeof awsKeys>> {}
export interface AwsNetworkDefinition extends Immutable<z.input<typeof networkKeys>> {}
export interface AwsSubnetDefinition extends Immutable<z.input<typeof subnetKeys>> {}
export interface AwsDataVolumeDefinition extends Immutable<z.input<typeof dataVolumeKeys>> {}
export interface AwsDnsDefinition extends Immutable<z.input<typeof dnsKeys>> {}
export interface AwsStateDefinition extends Immutable<z.input<typeof stateKeys>> {}
