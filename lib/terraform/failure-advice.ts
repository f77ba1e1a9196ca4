/** Advice for errors of Terraform and AWS. */
import { quotedCommand } from "../common/advice";

interface KnownError {
  /** Pattern that recognizes the error in Terraform's output, after that output has been joined into one line. */
  readonly pattern: RegExp;
  readonly remedy: string;
}

const QUOTAS = "request a higher quota in the Service Quotas console of AWS";
const PERMISSIONS = "docs/aws-permissions.md of cdktf-etcd";
const WHO_AM_I = "`aws sts get-caller-identity` shows the active AWS identity";

/**
 * Advice for AWS errors about capacity, unavailable instance types, throttling and quotas.
 * @see https://docs.aws.amazon.com/AWSEC2/latest/APIReference/errors-overview.html
 */
const CAPACITY_ADVICE: readonly KnownError[] = [
  {
    pattern: /not eligible for Free Tier/,
    remedy:
      "on the free plan of AWS, an account can only start a few instance types: upgrade to the paid plan, or set aws.instanceType: m7i-flex.large",
  },
  {
    pattern: /VcpuLimitExceeded|InstanceLimitExceeded/,
    remedy: `the cluster needs more vCPUs than the account may use: ${QUOTAS} (EC2, Running On-Demand Standard instances), or set a smaller aws.instanceType, e.g. m7g.medium with one vCPU`,
  },
  {
    pattern: /InsufficientVolumeCapacity/,
    remedy:
      "AWS has no capacity for this volume in the availability zone at the moment: run the same command again later",
  },
  {
    pattern: /InsufficientFreeAddressesInSubnet/,
    remedy: "the subnet has no free addresses: delete unused network interfaces in it, or use another subnet",
  },
  {
    pattern: /Insufficient\w*Capacity/,
    remedy:
      "AWS has no capacity for this instance type in the availability zone at the moment: run the same command again later, or set another aws.instanceType",
  },
  {
    pattern: /Unsupported: Your requested instance type/,
    remedy: "EC2 does not offer this instance type in the availability zone: set another aws.instanceType",
  },
  {
    pattern: /VpcLimitExceeded/,
    remedy: `the account cannot have more VPCs in this region: ${QUOTAS} (VPCs per Region), or use an existing VPC with aws.network.vpcId`,
  },
  {
    pattern: /AddressLimitExceeded/,
    remedy: `the account cannot have more Elastic IP addresses in this region: ${QUOTAS} (EC2-VPC Elastic IPs), or set aws.network.internet: none`,
  },
  {
    pattern: /RequestLimitExceeded|Throttling|TooManyRequests|SlowDown/,
    remedy: "AWS received too many requests from this account: run the same command again in a few minutes",
  },
  {
    pattern: /LimitExceeded|QuotaExceeded|TooManyBuckets/,
    remedy: `a quota of the account is exhausted: ${QUOTAS}, then run the same command again`,
  },
];

/** Advice for AWS errors about resources that already exist, are missing or are unusable, e.g. a taken bucket name. */
const CONFLICT_ADVICE: readonly KnownError[] = [
  {
    pattern: /BucketAlreadyExists/,
    remedy: "another AWS account has a bucket with this name: set aws.bucket.name",
  },
  {
    pattern: /BucketAlreadyOwnedByYou|EntityAlreadyExists|AlreadyExistsException|\.Duplicate\b/,
    remedy:
      "the account already has a resource with this name, which is not in this Terraform state: use another name for the cluster, or deploy with the state that has the resource. After Ctrl-C, see docs/aws.md#an-interrupted-deploy of cdktf-etcd",
  },
  {
    pattern: /RouteAlreadyExists/,
    remedy:
      "a route table in aws.network.routeTableIds already has an endpoint for S3: remove it from the list, because the members can use the existing endpoint",
  },
  {
    pattern: /InvalidIPAddress\.InUse|Address \S+ is in use/,
    remedy:
      "another network interface in the subnet has the address of this member: set a free address in members[].address",
  },
  {
    pattern: /Invalid\w+\.NotFound|no matching EC2 \w+ found/,
    remedy: `check the IDs in the definition: they must exist in aws.region and in this account (${WHO_AM_I})`,
  },
  {
    pattern: /SSM Parameter \(\/aws\/service\/.*(?:ParameterNotFound|couldn't find resource)/,
    remedy: "the region does not have an AMI for this operating system: set another aws.image, or aws.amiId",
  },
  {
    pattern: /InvalidBlockDeviceMapping.*smaller than snapshot/,
    remedy: "the AMI needs a larger root volume: set aws.rootVolume.size to the size in the error message",
  },
  {
    pattern: /InvalidKMSKey|KMSInvalidState|KMS\.\w+Exception|Client\.InternalError/,
    remedy:
      "AWS cannot use the KMS key that encrypts the volumes or the bucket: check that the key is enabled, and that its key policy allows this account to use it",
  },
];

/** Returns the known Terraform and AWS errors with their advice. Specific ones come first, as the first match wins. */
const allAdvice = (): readonly KnownError[] => [
  {
    // prevent_destroy is only set on instances, or AWS rejected the request.
    // https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/Using_ChangingDisableAPITermination.html
    pattern:
      /^(?!.*Resource aws_(?!instance\.)\w+\.).*Resource aws_instance\.\S+ (?:\(\S+\) )?has lifecycle\.prevent_destroy|disableApiTermination/,
    remedy: `the instances have termination protection: set aws.terminationProtection: false, run ${quotedCommand("up")}, then run the same command again`,
  },
  {
    // https://developer.hashicorp.com/terraform/language/meta-arguments/lifecycle#prevent_destroy
    pattern: /Instance cannot be destroyed|lifecycle\.prevent_destroy/,
    remedy: `nothing was destroyed, because aws.preventDestroy protects the data volumes, the bucket and its key. If this was a deploy, undo the change in the definition. After Ctrl-C, see docs/aws.md#an-interrupted-deploy of cdktf-etcd. To delete the data, set aws.preventDestroy: false, run ${quotedCommand("up")}, then ${quotedCommand("down")}`,
  },
  {
    pattern: /BucketNotEmpty/,
    remedy: `the bucket is still protected: run ${quotedCommand("up")} once with aws.preventDestroy: false, then ${quotedCommand("down")}`,
  },
  {
    pattern:
      /ExpiredToken|RequestExpired|token (?:included in the request )?(?:is|has) expired|SSO session.*expired/i,
    remedy: "the AWS credentials have expired: run `aws sso login`, or set a new session token",
  },
  {
    pattern:
      /InvalidClientTokenId|UnrecognizedClientException|InvalidAccessKeyId|SignatureDoesNotMatch|\bAuthFailure\b/,
    remedy: `AWS rejected the credentials: check AWS_PROFILE, or AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, the clock of this machine, and whether aws.region is enabled for the account; ${WHO_AM_I}`,
  },
  {
    // The S3 backend reads the sessions of `aws login` since 1.15: https://github.com/hashicorp/terraform/issues/37976
    pattern:
      /No valid credential sources|no EC2 IMDS role found|failed to refresh cached credentials|failed to get shared config profile/i,
    remedy: `no AWS credentials found: set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or run \`aws sso login\`; ${WHO_AM_I}. With \`aws login\`, aws.state requires Terraform 1.15`,
  },
  {
    pattern: /OptInRequired|PendingVerification|api error Blocked/,
    remedy:
      "AWS has not activated this account yet, or has blocked it: check the emails from AWS and the payment method, and try again later",
  },
  {
    pattern: /TagPolicyViolation/,
    remedy: "a tag policy of your AWS organization does not allow this tag: fix it in aws.tags",
  },
  {
    pattern: /explicit deny in a service control policy/,
    remedy:
      "a service control policy (SCP) of your AWS organization forbids this: ask its administrators. If it requires tags, set them in aws.tags. Otherwise, use a region and an account that it allows",
  },
  {
    // The provider detaches by an ID that has ended with the NAT gateway or the instance. Such an ID has no tags, so
    // AWS answers "not authorized" instead of "not found". The next plan no longer has the ID.
    pattern: /EC2: (?:DisassociateAddress|DetachNetworkInterface), .{0,200}UnauthorizedOperation/,
    remedy:
      "run the same command again to finish: the deploy policy refuses to detach an address or interface that AWS has already detached. If the same resource fails again, the credentials lack this permission",
  },
  {
    pattern: /not authorized to perform: iam:(?:CreateRole|(?:Put|Attach|Detach|Delete)RoleP)/,
    remedy: `the AWS credentials may not create or change this role (${WHO_AM_I}). With the deploy policy, set aws.permissionsBoundary as in ${PERMISSIONS}, then run the same command again`,
  },
  {
    pattern: /UnauthorizedOperation|AccessDenied|is not authorized to perform/,
    remedy: `the AWS credentials do not have the permission in the error message: check the account and the role (${WHO_AM_I}), their IAM policies, permissions boundary and service control policies (SCPs). For all permissions of a deploy, see ${PERMISSIONS}`,
  },
  {
    // https://developer.hashicorp.com/terraform/language/backend/s3: the backend does not create the bucket.
    pattern: /S3 bucket "[^"]*" does not exist|NoSuchBucket/,
    remedy: "create the bucket of aws.state first; Terraform does not create it",
  },
  {
    // The provider looks up the AMI only when it creates the instance, and its error does not name it.
    // https://github.com/hashicorp/terraform-provider-aws/issues/26046
    pattern:
      /collecting instance settings: (?:empty result|couldn't find resource|deregistered)|InvalidAMIID\./i,
    remedy: `the AMI does not exist in this region, or has been deregistered: set another aws.amiId, and run ${quotedCommand("up")}. A member whose instance was being replaced is down until then, but keeps its data`,
  },
  ...CAPACITY_ADVICE,
  ...CONFLICT_ADVICE,
  {
    pattern: /stopping EC2 Instance|waiting for EC2 Instance \(\S+\) stop/,
    remedy:
      "EC2 cannot stop the instance: run the same command again later. If its availability zone has failed, see docs/recovery.md#a-failed-zone of cdktf-etcd",
  },
  {
    pattern: /invalid AWS Region/i,
    remedy: "fix aws.region; `aws ec2 describe-regions --all-regions` lists the regions",
  },
  {
    pattern: /amazonaws\.com\S*: (?:proxyconnect tcp: )?dial tcp/,
    remedy: "AWS is not reachable: check the internet connection, HTTPS_PROXY and aws.region",
  },
  {
    // The lock of a state file ends with its process, so there is nothing to delete.
    pattern: /Error acquiring the state lock.*resource temporarily unavailable/,
    remedy:
      "another `up` or `down` of this cluster is running: wait until it has finished, then run the same command again",
  },
  {
    // `terraform force-unlock` needs an initialized folder, which `up` does not keep.
    // https://developer.hashicorp.com/terraform/language/backend/s3#state-locking
    pattern: /Error acquiring the state lock/,
    remedy:
      "another deploy of this stack is running: wait until it has finished. If there is none, delete the lock in S3: `aws s3 rm s3://BUCKET/KEY.tflock`, with bucket and key of aws.state",
  },
];

/** Returns advice for an error of Terraform, the AWS provider or AWS; undefined if there is none. */
export function failureAdvice(errorText: string): string | undefined {
  const text = errorText.replaceAll(/\s+/g, " ");
  return allAdvice().find(({ pattern }) => pattern.test(text))?.remedy;
}
