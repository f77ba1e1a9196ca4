import { DataAwsCallerIdentity } from "@cdktf/provider-aws/lib/data-aws-caller-identity";
import { DataAwsPartition } from "@cdktf/provider-aws/lib/data-aws-partition";
import { Construct } from "constructs";

/** The AWS account that the cluster is deployed to. */
export class Account extends Construct {
  readonly id: string;
  /** The partition in ARNs: `aws` in most regions. */
  readonly partition: string;
  /** Domain of AWS endpoints: `amazonaws.com` in most regions. */
  readonly dnsSuffix: string;
  /** Domain of AWS service principals: `amazonaws.com` in most regions. */
  readonly principalSuffix: string;

  constructor(scope: Construct, id: string, region: string) {
    super(scope, id);
    this.id = new DataAwsCallerIdentity(this, "caller").accountId;
    const { partition, dnsSuffix } = new DataAwsPartition(this, "partition");
    this.partition = partition;
    this.dnsSuffix = dnsSuffix;
    // IAM rejects ec2.amazonaws.eu. https://github.com/pulumi/pulumi-eks/issues/2341
    this.principalSuffix = region.startsWith("eusc-") ? "amazonaws.com" : dnsSuffix;
  }
}
