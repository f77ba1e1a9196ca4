import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import type { Construct } from "constructs";
import type { AwsCluster } from "../../cluster/cluster";
import { EtcdCluster } from "../../constructs/etcd-cluster";
import { CLUSTER_ID, EtcdStack } from "../../constructs/etcd-stack";

/** Supported Terraform versions. `check` blocks, `terraform_data` and `insecure_value` all need 1.5. */
const TERRAFORM_VERSIONS = ">= 1.5.0";

/** Terraform or OpenTofu versions required if the state is in S3, because S3 lock files were added in 1.10. */
const TERRAFORM_VERSIONS_FOR_S3_STATE = ">= 1.10.0";

/**
 * The AWS provider's `max_retries`, lowered so that an EC2 capacity error fails the deploy in about two minutes. With
 * the default of 25, the provider retries for 50 minutes, regardless of its timeouts.
 *
 * @see https://github.com/hashicorp/terraform-provider-aws/issues/43193
 */
const MAX_RETRIES = 8;

/** The stack of an etcd cluster on EC2. */
export class AwsStack extends EtcdStack {
  constructor(scope: Construct, cluster: AwsCluster) {
    super(scope, cluster);
    new AwsProvider(this, "aws", { region: cluster.aws.region, maxRetries: MAX_RETRIES });
    this.requireTerraform(
      cluster.aws.state === undefined ? TERRAFORM_VERSIONS : TERRAFORM_VERSIONS_FOR_S3_STATE,
    );
    new EtcdCluster(this, CLUSTER_ID, { cluster });
  }
}
