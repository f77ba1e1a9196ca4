import type { Construct } from "constructs";
import type { AwsCluster } from "../../cluster/cluster";
import { TerraformData } from "../terraform-data";

const ADVICE = "put_the_EtcdCluster_back__to_remove_it_first_deploy_it_with_preventDestroy_false";

/**
 * Fails the plan if a protected `EtcdCluster` is gone from the user's stack, or has a different construct path.
 *
 * `prevent_destroy` and conditions disappear with the construct. But the state records the provider configuration of
 * each resource, and Terraform refuses to plan without it. So this resource has a configuration of its own, whose alias
 * is the advice in Terraform's error.
 * @see https://developer.hashicorp.com/terraform/language/modules/develop/providers
 */
export class RemovalLock extends TerraformData {
  /** Unique in the stack, so that a second cluster cannot provide it. Undefined without the protection. */
  private readonly alias: string | undefined;

  constructor(scope: Construct, id: string, { aws: { preventDestroy } }: AwsCluster) {
    // The trigger shows the change in the plan, which a different provider configuration alone does not.
    super(scope, id, { triggersReplace: { preventDestroy } });
    if (!preventDestroy) return;

    this.alias = `${this.friendlyUniqueId}__${ADVICE}`;
    this.addOverride("provider", `terraform.${this.alias}`);
  }

  override toTerraform(): object {
    const resource = super.toTerraform() as object;
    if (this.alias === undefined) return resource;
    return { ...resource, provider: { terraform: [{ alias: this.alias }] } };
  }
}
