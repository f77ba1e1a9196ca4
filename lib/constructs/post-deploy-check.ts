import { Lazy, TerraformOutput, type ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import { CLUSTER_OUTPUT, type ClusterOutputs } from "../cluster/outputs";
import { OUTPUTS_VARIABLE } from "../terraform/deploy-variables";
import { cliCommand } from "./cli-command";
import { TerraformData } from "./terraform-data";

interface PostDeployCheckProps {
  readonly outputs: ClusterOutputs;
  /** The check runs again when one of these changes. */
  readonly triggers: Readonly<Record<string, unknown>>;
  readonly dependsOn: ITerraformDependable[];
}

/** Runs `cdktf-etcd verify` at the end of a deploy. */
export class PostDeployCheck extends Construct {
  constructor(scope: Construct, id: string, { outputs, triggers, dependsOn }: PostDeployCheckProps) {
    super(scope, id);
    new TerraformData(this, "endpoints", {
      triggersReplace: { ...triggers },
      dependsOn,
      provisioners: [cliCommand(this, ["verify", "--post-deploy"], { [OUTPUTS_VARIABLE]: outputs })],
    });
  }
}

/** Adds the Terraform output from which `verify` and the other commands read the cluster after the deploy. */
export function addClusterOutput(scope: Construct, outputs: ClusterOutputs): void {
  new TerraformOutput(scope, CLUSTER_OUTPUT, {
    // With a plain object, CDKTF 0.21 calls `util.isArray`, for which Node 24 prints a deprecation warning.
    value: Lazy.anyValue({ produce: () => outputs }),
    description: "Cluster data for the cdktf-etcd commands",
  });
}
