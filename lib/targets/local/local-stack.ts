import { Annotations } from "cdktf";
import { Construct } from "constructs";
import type { LocalCluster as ResolvedCluster } from "../../cluster/cluster";
import { outputsOf } from "../../cluster/outputs";
import { evenCountWarning } from "../../cluster/members";
import { plainHttpWarning } from "../../cluster/plain-http";
import { cliCommand } from "../../constructs/cli-command";
import { addOutputs, CLUSTER_ID, EtcdStack } from "../../constructs/etcd-stack";
import { authTrigger, TerraformData } from "../../constructs/terraform-data";
import { TRIGGER_VARIABLE } from "../../terraform/deploy-variables";

/** `terraform_data` was added in 1.4. */
const TERRAFORM_VERSIONS = ">= 1.4.0";

const ARGUMENTS = ["--target", "local"];

/**
 * The stack of a local cluster, for `cdktf deploy`. It runs the same commands as a user would, and does not need a
 * provider or the network.
 */
export class LocalStack extends EtcdStack {
  /** @param trigger changes if `up` has something to do */
  constructor(scope: Construct, cluster: ResolvedCluster, trigger: string) {
    super(scope, cluster);
    this.requireTerraform(TERRAFORM_VERSIONS);
    for (const warning of [plainHttpWarning(cluster), evenCountWarning(cluster)])
      if (warning !== undefined) Annotations.of(this).addWarning(warning);
    const inCluster = new Construct(this, CLUSTER_ID);
    // A resource of its own, because Terraform would otherwise stop all members for every change.
    const down = new TerraformData(inCluster, "down", {
      triggersReplace: {},
      provisioners: [{ ...cliCommand(inCluster, ["down", ...ARGUMENTS]), when: "destroy" }],
    });
    new TerraformData(inCluster, "up", {
      triggersReplace: { trigger, ...authTrigger(cluster) },
      dependsOn: [down],
      provisioners: [cliCommand(inCluster, ["up", ...ARGUMENTS], { [TRIGGER_VARIABLE]: trigger })],
    });
    addOutputs(this, cluster, outputsOf(cluster));
  }
}
