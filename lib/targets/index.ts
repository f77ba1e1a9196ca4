/** The only place that selects a target's code. It is loaded on demand, so that a command pays only for its target. */
import type { Cluster, Target } from "../cluster/cluster";
import type { DeployedTarget } from "./deployed";
import type { DeploymentTarget } from "./target";

export async function targetOf(cluster: Cluster): Promise<DeploymentTarget> {
  switch (cluster.target) {
    case "aws":
      return new (await import("./aws/target.js")).AwsTarget(cluster);
    case "ssh":
      return new (await import("./ssh/target.js")).SshTarget(cluster);
    case "local":
      return new (await import("./local/target.js")).LocalTarget(cluster);
  }
}

/** Loads much less than {@link targetOf}, because `verify` and `status` wait for it. */
export async function deployedOn(target: Target): Promise<DeployedTarget> {
  switch (target) {
    case "aws":
      return (await import("./aws/deployed.js")).deployed;
    case "ssh":
      return (await import("./ssh/deployed.js")).deployed;
    case "local":
      return (await import("./local/deployed.js")).deployed;
  }
}
