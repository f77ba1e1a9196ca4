import * as z from "zod";
import {
  awsId,
  clientCidr,
  existingBucketName,
  iamPath,
  kmsKeyArn,
  newBucketName,
  orReference,
  policyArn,
  stateKey,
  tags,
  topicArn,
} from "./aws-value-types";
import { IMAGES, INTERNET, PLACEMENTS } from "./cluster";
import { cloudInitKeys } from "./definition-cloud-init";
import { DEFAULT_INSTANCE_TYPE } from "./instance-types";
import {
  boolean,
  cidr,
  domainName,
  integer,
  keys,
  oneOf,
  optional,
  required,
  size,
  text,
  type Immutable,
} from "./value-types";

/* The keys under `aws`; see definition.ts. */

export const BYTES_PER_GIB = 1024 ** 3;

/**
 * Default data volume: 20 GiB, as in kops, with gp3's baseline performance, which costs nothing extra.
 * @see https://docs.aws.amazon.com/ebs/latest/userguide/general-purpose.html
 * @see https://github.com/kubernetes/kops/blob/master/pkg/model/master_volumes.go
 */
export const DATA_VOLUME = { sizeBytes: 20 * BYTES_PER_GIB, iops: 3000, throughputMiBps: 125 } as const;

/**
 * Limits of gp3 in the Terraform provider. AWS allows more in some regions.
 * @see https://docs.aws.amazon.com/ebs/latest/userguide/general-purpose.html
 * @see https://github.com/hashicorp/terraform-provider-aws/blob/v5.100.0/internal/service/ec2/ebs_volume.go
 */
export const GP3 = {
  maxSizeBytes: 16 * 1024 * BYTES_PER_GIB,
  maxIops: 16_000,
  maxThroughputMiBps: 1000,
  maxIopsPerGiB: 500,
  maxMiBpsPerIops: 0.25,
} as const;

/** Large enough for all values of `image`. etcd's binaries and logs need less than 1 GiB. */
export const ROOT_VOLUME_SIZE_BYTES = 8 * BYTES_PER_GIB;

const region = text(/^[a-z]{2,4}(-[a-z]+)+-\d$/, 'an AWS region like "eu-central-1"');

const subnetKeys = keys({
  /** ID of an existing subnet; only with `network.vpcId`. */
  id: optional(awsId("subnet", "a subnet ID")),
  /** IPv4 range of the subnet, /16 to /28. */
  cidr: required(cidr),
  /** Availability zone of the subnet, in `aws.region`. */
  availabilityZone: required(
    text(/^[a-z]{2,4}(-[a-z]+)+-\d[a-z]$/, 'an availability zone like "eu-central-1a"'),
  ),
});

const networkKeys = keys({
  /** ID of an existing VPC; requires `subnets` with IDs. It has no clients by default. @default - a new VPC */
  vpcId: optional(awsId("vpc", "a VPC ID")),
  /** IPv4 range of the new VPC, /16 to /24. @default "10.40.0.0/16" */
  cidr: optional(cidr),
  /**
   * Subnets, one per availability zone. Members without an `address` are assigned to them in turn.
   * @default - one /24 (in a small VPC: /28) in each of three zones, usually a, b and c
   */
  subnets: z.array(subnetKeys).min(1, "must have at least one item, got a list of 0").optional(),
  /**
   * Internet access of a new VPC: `none`, `nat` (one NAT gateway) or `public` (an internet gateway and an Elastic IP
   * per member). This is for outgoing connections; for incoming ones, see `clientAccess`.
   * @default "none"
   */
  internet: optional(oneOf(INTERNET)),
  /**
   * Route tables of an existing VPC to which a gateway endpoint for S3 is added.
   * @default - none; the subnets have access to S3 already
   */
  routeTableIds: z.array(required(awsId("rtb", "a route table ID"))).optional(),
  /**
   * AWS services for which a new VPC gets interface endpoints, e.g. `kms` or `logs`. AWS charges for each endpoint in
   * each zone.
   * @default - `ssm` and `ssmmessages`, if `sessionManager` needs them
   */
  endpoints: z
    .array(required(text(/^(?!com\.)[a-z0-9][a-z0-9.-]*$/, 'the name of an AWS service like "kms"')))
    .optional(),
});

const clientAccessKeys = keys({
  /** IPv4 ranges that may connect to the client port. @default - the new VPC, unless `securityGroupIds` is given */
  cidrs: z.array(required(clientCidr)).optional(),
  /** Security groups that may connect to the client port. @default - none */
  securityGroupIds: z.array(required(awsId("sg", "a security group ID"))).optional(),
  /** Confirms `0.0.0.0/0`, or another range larger than a /8, in `cidrs`. @default false */
  openToEveryone: optional(boolean()),
});

const metricsAccessKeys = keys({
  /** IPv4 ranges that may connect to the metrics port, each at most a /8. @default - none */
  cidrs: z.array(required(clientCidr)).optional(),
  /** Security groups that may connect to the metrics port. @default - none */
  securityGroupIds: z.array(required(awsId("sg", "a security group ID"))).optional(),
});

const dataVolumeKeys = keys({
  /** Size in whole GiB. You can increase it while etcd is running, but not decrease it. @default "20GiB" */
  size: optional(size({ min: 1 })),
  /** gp3 IOPS, 3000 to 16000 and at most 500 per GiB. @default 3000 */
  iops: optional(integer({ min: DATA_VOLUME.iops, max: GP3.maxIops })),
  /** gp3 throughput in MiB/s, 125 to 1000 and at most a quarter of the IOPS. @default 125 */
  throughputMiBps: optional(integer({ min: DATA_VOLUME.throughputMiBps, max: GP3.maxThroughputMiBps })),
  /**
   * ARN of a KMS key, not of an alias: EBS returns the key's ARN, and Terraform replaces the volume if the ARN
   * differs.
   * @default - the account's default EBS key
   */
  kmsKeyId: optional(kmsKeyArn),
  /**
   * Create a last snapshot when the volume is deleted, for example because its member was removed. AWS charges for it
   * until you delete it. To change this for existing volumes, deploy before you delete them.
   * @default true
   */
  finalSnapshot: optional(boolean()),
});

const dnsKeys = keys({
  /**
   * Domain, e.g. `etcd.example.internal`; members get the names `<member>.<domain>`, which their certificates contain.
   */
  domain: required(domainName),
  /** ID of an existing private zone. @default - a new zone for the members' VPC */
  zoneId: optional(orReference(text(/^Z[0-9A-Z]{8,31}$/, 'a hosted zone ID like "Z0123456789ABCDEFGHIJ"'))),
});

const stateKeys = keys({
  /** Name of an existing bucket. Versioning is recommended. */
  bucket: required(existingBucketName),
  /** Key of the state in the bucket. @default - `cdktf-etcd/<name>-aws.tfstate` */
  key: optional(stateKey),
  /** Region of the bucket. @default - `aws.region` */
  region: optional(region),
  /** ARN of a KMS key for the state. @default - the bucket's own encryption */
  kmsKeyId: optional(kmsKeyArn),
});

const awsKeys = keys({
  /** AWS region, e.g. `eu-central-1`. */
  region: required(region),
  /**
   * Nitro-based EC2 instance type. Its architecture determines the AMI and the etcd tarball. The plan fails if it has
   * less memory than `etcd.settings.quotaBackendBytes`.
   * @default "m7g.large"
   */
  instanceType: optional(
    text(/^[a-z0-9-]+\.[a-z0-9-]+$/, `an EC2 instance type like "${DEFAULT_INSTANCE_TYPE}"`),
  ),
  /**
   * CPU architecture of the instance type.
   * @default - from the name of the instance type
   */
  architecture: optional(oneOf(["amd64", "arm64"])),
  /**
   * Operating system of the members. The newest matching AMI is looked up in a public SSM parameter.
   * @default "amazon-linux-2023"
   */
  image: optional(oneOf(IMAGES)),
  /**
   * AMI of the members, instead of `image`. It must have cloud-init, systemd, python3 and curl.
   * @default - the newest one of `image`
   */
  amiId: optional(awsId("ami", "an AMI ID")),
  /**
   * Additions to the members' cloud-init, e.g. for agents. User data is in the plan and the state: do not add secrets.
   * @default - none
   */
  cloudInit: cloudInitKeys.optional(),
  /** Each member's root volume. @default - 8GiB gp3 */
  rootVolume: keys({
    /** Size in whole GiB, at least that of the AMI. @default "8GiB" */
    size: optional(size({ min: 1 })),
  }).optional(),
  /**
   * A new or an existing VPC.
   * @default - a new VPC 10.40.0.0/16 with one /24 subnet in each of three availability zones
   */
  network: networkKeys.optional(),
  /** Clients that may connect to port 2379. @default - all addresses in the new VPC */
  clientAccess: clientAccessKeys.optional(),
  /** Scrapers, e.g. Prometheus, that may connect only to `etcd.metricsPort`. @default - only the clients */
  metricsAccess: metricsAccessKeys.optional(),
  /** Each member's data volume. @default - 20GiB gp3, 3000 IOPS, 125 MiB/s */
  dataVolume: dataVolumeKeys.optional(),
  /**
   * The cluster's bucket for certificates, the etcd tarball, the members' status and the backups.
   * @default - a new bucket with its own KMS key
   */
  bucket: keys({
    /** Name of the bucket. @default - `etcd-<name>-<account>-<region>` */
    name: optional(newBucketName),
    /**
     * ARN of the KMS key that encrypts the bucket. It cannot be set, changed or removed after the first deploy.
     * @default - a new key for this cluster
     */
    kmsKeyId: optional(kmsKeyArn),
  }).optional(),
  /**
   * ARN of the IAM policy that is the permissions boundary of the members' roles. It must allow access to the cluster's
   * bucket and its KMS key.
   * @default - none
   */
  permissionsBoundary: optional(policyArn),
  /**
   * Path of the members' IAM roles and instance profiles, e.g. `/platform/`. Existing roles keep their path.
   * @default "/"
   */
  rolePath: optional(iamPath),
  /**
   * ARNs of further IAM policies for the members' roles, e.g. to encrypt the sessions of Session Manager with a KMS
   * key.
   * @default - none
   */
  rolePolicyArns: z.array(required(policyArn)).optional(),
  /** `spread` puts each member on a different rack, with an EC2 placement group. @default "spread" */
  placement: optional(oneOf(PLACEMENTS)),
  /**
   * EC2's termination protection. Plans that replace or destroy an instance fail: first deploy with `false`, then
   * replace or destroy it.
   * @default false
   */
  terminationProtection: optional(boolean()),
  /**
   * Terraform's `prevent_destroy` for data volumes and network interfaces: plans that would destroy one, or change a
   * member's address, fail. The bucket is also protected. To destroy the cluster, deploy once with `false`, then
   * destroy.
   * @default true
   */
  preventDestroy: optional(boolean()),
  /**
   * Allows access to the members through AWS Systems Manager Session Manager: shell sessions and port forwarding. A new
   * VPC gets two interface endpoints in each zone, unless `network.internet` is `public`. In three zones of
   * eu-central-1, they cost 53 USD a month. Debian images need `false`, because they do not include the SSM Agent.
   * @default - true in a new VPC, false in an existing one
   */
  sessionManager: optional(boolean()),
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
    topicArn: required(topicArn),
  }).optional(),
  /**
   * Terraform's state in S3, with a lock file. Requires Terraform 1.10 or OpenTofu 1.10.
   * @default - a file in the project's folder
   */
  state: stateKeys.optional(),
  /**
   * Tags for all resources, in addition to `Name`, `etcd-cluster` and `etcd-member`. At most 45 tags, with
   * letters, digits, spaces and `_.:/=+-@`.
   * @default {}
   */
  tags: tags.optional(),
});

/** Naming the input type keeps the comments on the keys in the declaration files. */
export const awsSchema: z.ZodType<z.output<typeof awsKeys>, AwsDefinition> = awsKeys;

export interface AwsDefinition extends Immutable<z.input<typeof awsKeys>> {}
export interface AwsNetworkDefinition extends Immutable<z.input<typeof networkKeys>> {}
export interface AwsSubnetDefinition extends Immutable<z.input<typeof subnetKeys>> {}
export interface AwsDataVolumeDefinition extends Immutable<z.input<typeof dataVolumeKeys>> {}
export interface AwsDnsDefinition extends Immutable<z.input<typeof dnsKeys>> {}
export interface AwsStateDefinition extends Immutable<z.input<typeof stateKeys>> {}
