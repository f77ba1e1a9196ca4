import type { App, TerraformStack } from "cdktf";
import type { Cluster } from "../cluster/cluster";
import type { StateLocation } from "../terraform/state";

export interface StepOptions {
  readonly signal: AbortSignal;
  readonly onLine: (line: string) => void;
}

export interface MemberFile {
  readonly path: string;
  readonly content: string;
}

/** Where a cluster is, and its Terraform configuration. */
export interface DeploymentTarget {
  /** For messages: "cluster demo …". */
  readonly location: string;
  readonly state: StateLocation;
  addStack(app: App): Promise<TerraformStack>;
  /** The configuration files of a member, the main file first. */
  memberFiles(name: string): readonly MemberFile[];
}

export async function targetOf(cluster: Cluster): Promise<DeploymentTarget> {
  if (cluster.target === "aws") {
    const { AwsTarget } = await import("./aws/target.js");
    return new AwsTarget(cluster);
  }
  if (cluster.target === "ssh") {
    const { SshTarget } = await import("./ssh/target.js");
    return new SshTarget(cluster);
  }
  const { LocalTarget } = await import("./local/target.js");
  return new LocalTarget(cluster);
}
