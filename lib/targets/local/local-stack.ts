import { Annotations } from "cdktf";
import { Construct } from "constructs";
import type { LocalCluster as ResolvedCluster } from "../../cluster/cluster";
import { evenCountWarning } from "../../cluster/members";
import { outputsOf } from "../../cluster/outputs";
import { plainHttpWarning } from "../../cluster/plain-http";
import { cliCommand } from "../../constructs/cli-command";
import { addOutputs, CLUSTER_ID, EtcdStack } from "../../constructs/etcd-stack";
import { addPlannedClients } from "../../constructs/planned-clients";
import { authTrigger, TerraformData } from "../../constructs/terraform-data";
import { definitionFile } from "../../project/definition-file";
import { STACK_ID_VARIABLE, TRIGGER_VARIABLE } from "../../terraform/deploy-variables";

/** Supported Terraform versions. `terraform_data` was added in 1.4. */
const TERRAFORM_VERSIONS = ">= 1.4.0";

/**
 * The Terraform stack that lets `cdktf deploy` and `cdktf destroy` manage a local cluster. Its provisioners run
 * `cdktf-etcd up` and `down`, so Terraform has no provider to download.
 */
export class LocalStack extends EtcdStack {
  /**
   * Creates the resources that run `up` on deploy and `down` on destroy.
   *
   * @param trigger a value that changes if `up` has something to do, so that Terraform runs it again
   */
  constructor(scope: Construct, cluster: ResolvedCluster, trigger: string) {
    super(scope, cluster);
    this.requireTerraform(TERRAFORM_VERSIONS);
    for (const warning of [plainHttpWarning(cluster), evenCountWarning(cluster)]) {
      if (warning !== undefined) Annotations.of(this).addWarning(warning);
    }

    const inCluster = new Construct(this, CLUSTER_ID);
    // With the ID, the commands refuse a file that defines a different cluster by the time that Terraform runs them.
    const provisioner = (command: string, input = {}) =>
      cliCommand(inCluster, [command, "--cluster", definitionFile({})], {
        ...input,
        [STACK_ID_VARIABLE]: this.node.id,
      });

    // A resource of its own, because Terraform would otherwise stop all members for every change.
    const down = new TerraformData(inCluster, "down", {
      triggersReplace: {},
      provisioners: [{ ...provisioner("down"), when: "destroy" }],
    });
    const up = provisioner("up", { [TRIGGER_VARIABLE]: trigger });
    const clients = addPlannedClients(inCluster, cluster);
    new TerraformData(inCluster, "up", {
      triggersReplace: { trigger, ...authTrigger(cluster), ...clients.trigger },
      dependsOn: [down],
      provisioners: [{ ...up, environment: { ...up.environment, ...clients.environment } }],
    });
    addOutputs(this, cluster, outputsOf(cluster));
  }
}
