/** The only place that selects a target's code. Targets load on demand, so that commands start faster. */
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

/**
 * Loads the AWS, SSH or local functions for working with a deployed cluster, such as opening tunnels. This loads much
 * less code than {@link targetOf}, so that `verify` and `status` start quickly.
 */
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
