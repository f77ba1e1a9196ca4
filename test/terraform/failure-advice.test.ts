import { expect, test } from "vitest";
import { failureAdvice } from "../../lib/terraform/failure-advice";

/** Error messages of Terraform 1.11, the AWS provider 5.100 and AWS. */
test.each([
  ["failed to refresh cached credentials, no EC2 IMDS role\nfound", /^no AWS credentials found/],
  ["Error: No valid credential sources found", /With `aws login`, aws\.state requires Terraform 1\.15$/],
  ["api error InvalidClientTokenId: The security token is invalid.", /^AWS rejected the credentials/],
  ["api error ExpiredToken: The security token is expired", /^the AWS credentials have expired/],
  [
    "api error UnauthorizedOperation: You are not authorized",
    /^the AWS credentials do not have the permission/,
  ],
  ["HeadBucket, api error AccessDenied: Access Denied", /^the AWS credentials do not have the permission/],
  ["Resource aws_ebs_volume.a has lifecycle.prevent_destroy set", /^nothing was destroyed/],
  ["Resource aws_instance.a has lifecycle.prevent_destroy set", /^the instances have termination protection/],
  ["Modify its 'disableApiTermination' instance attribute", /^the instances have termination protection/],
  [
    "Resource aws_instance.a has lifecycle.prevent_destroy set\nResource aws_ebs_volume.a has lifecycle.prevent_destroy set",
    /^nothing was destroyed/,
  ],
  [
    "not authorized to perform: ec2:RunInstances on resource: x with an explicit deny in a service control policy",
    /^a service control policy \(SCP\)/,
  ],
  ["collecting instance settings: empty result", /^the AMI does not exist/],
  ["collecting instance settings: couldn't find resource", /^the AMI does not exist/],
  ["RunInstances, api error InvalidAMIID.NotFound: The image id does not exist", /^the AMI does not exist/],
  ["api error TagPolicyViolation: The tag policy does not allow the specified value", /aws\.tags$/],
  [
    "api error InsufficientVolumeCapacity: There is not enough capacity",
    /^AWS has no capacity for this volume/,
  ],
  ["waiting for EC2 Instance (i-0a) stop: timeout while waiting for state", /docs\/recovery\.md/],
  ['S3 bucket "states" does not exist.', /^create the bucket of aws\.state first/],
  ["api error BucketNotEmpty: The bucket is not empty", /^the bucket is still protected/],
  [
    "Error acquiring the state lock Error message: resource temporarily unavailable\nLock Info:\n  Path: terraform.demo-local.tfstate",
    /^another `up` or `down` of this cluster is running(?!.*S3)/,
  ],
  ["Error acquiring the state lock", /^another deploy of this stack is running/],
  [
    "RunInstances, api error InvalidParameterCombination: The specified instance type is not eligible for Free Tier.",
    /free plan of AWS.* aws\.instanceType/,
  ],
  [
    "api error VcpuLimitExceeded: You have requested more vCPU capacity than your current vCPU limit of 5 allows",
    /^the cluster needs more vCPUs than the account may use/,
  ],
  [
    "api error InsufficientInstanceCapacity: We currently do not have sufficient m7g.large capacity in the Availability Zone you requested",
    /^AWS has no capacity for this instance type/,
  ],
  [
    "api error Unsupported: Your requested instance type (m7g.large) is not supported in your requested Availability Zone (us-east-1e).",
    /^EC2 does not offer this instance type/,
  ],
  ["api error VpcLimitExceeded: The maximum number of VPCs has been reached.", /aws\.network\.vpcId$/],
  ["api error AddressLimitExceeded: The maximum number of addresses", /aws\.network\.internet: none$/],
  ["api error RequestLimitExceeded: Request limit exceeded.", /run the same command again in a few minutes$/],
  ["CreateRole, api error LimitExceeded: Cannot exceed quota for RolesPerAccount: 1000", /^a quota of the/],
  ["api error OptInRequired: You are not subscribed to this service.", /^AWS has not activated this account/],
  ["api error BucketAlreadyExists: The requested bucket name is not available.", /aws\.bucket\.name$/],
  [
    "CreateRole, api error EntityAlreadyExists: Role with name etcd-demo already exists.",
    /^the account already has a resource with this name/,
  ],
  [
    "api error RouteAlreadyExists: route table rtb-1 already has a route with destination-prefix-list-id pl-1",
    /aws\.network\.routeTableIds/,
  ],
  ["api error InvalidIPAddress.InUse: Address 10.9.1.10 is in use.", /members\[\]\.address$/],
  ["api error InvalidVpcID.NotFound: The vpc ID 'vpc-1' does not exist", /^check the IDs in the definition/],
  ["reading EC2 Subnet: no matching EC2 Subnet found", /^check the IDs in the definition/],
  [
    "reading SSM Parameter (/aws/service/debian/release/13/latest/arm64): couldn't find resource",
    /aws\.image/,
  ],
  [
    "api error InvalidBlockDeviceMapping: Volume of size 8GB is smaller than snapshot 'snap-1', expect size>= 30GB",
    /aws\.rootVolume\.size/,
  ],
  [
    "waiting for EC2 Instance (i-1) create: unexpected state 'shutting-down', wanted target 'running'. last error: Client.InvalidKMSKey.InvalidState: The KMS key provided is in an incorrect state",
    /^AWS cannot use the KMS key/,
  ],
  ["invalid AWS Region: eu-centrl-1", /^fix aws\.region/],
  [
    'Post "https://ec2.eu-central-1.amazonaws.com/": dial tcp: lookup ec2.eu-central-1.amazonaws.com: no such host',
    /^AWS is not reachable/,
  ],
  ["api error InvalidSubnet.Range", undefined],
])("failureAdvice: %j", (text, advice) => {
  const given = failureAdvice(text);
  if (advice === undefined) expect(given).toBeUndefined();
  else expect(given).toMatch(advice);
});
