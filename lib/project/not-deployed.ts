/** Errors and hints for a cluster that is not deployed. Often, the user meant a different cluster. */
import { existsSync, readdirSync } from "node:fs";
import { stateFileName, TARGETS, type Cluster, type Target } from "../cluster/cluster";
import { labelOf, TRAITS } from "../cluster/traits";
import { quotedCommand } from "../common/advice";
import { ExternalError, tryOrUndefined } from "../common/errors";
import { joinAnd } from "../common/messages";
import { STATE_FOLDER } from "../common/private-folder";
import type { StateLocation, StateResource } from "../terraform/state";
import { sshRecordFile, stateDirOf } from "./folders";
import { recordFile } from "./local-record";

/** Maps each target (aws, local, ssh) to a function that returns the path of a cluster's state file. */
const STATE_FILES: Readonly<Record<Target, (name: string) => string>> = {
  aws: (name) => stateFileName({ name, target: "aws" }),
  local: (name) => recordFile(stateDirOf(name)),
  ssh: sshRecordFile,
};

/** Name, target and definition file of the demo cluster that `npm run local` starts, for use in error hints. */
const DEMO = { name: "demo", target: "local", file: "examples/local.yaml" } as const;

/**
 * Reads a deployed cluster's outputs, such as its endpoints, from its state. Does not validate them.
 *
 * @param advice lines to add to the error's advice if the cluster is not deployed
 * @throws {ExternalError} if the cluster is not deployed, or only partly
 */
export async function requireOutput(cluster: Cluster, state: StateLocation, ...advice: string[]) {
  const output = await state.readOutput();
  if (output !== undefined) return output;
  throw notDeployedError(cluster, await readRemains(cluster, state), ...advice);
}

/**
 * The AWS resources that remain in the Terraform state of a partly deployed cluster, after its first deploy or its
 * destroy has failed.
 */
export interface Remains {
  readonly stateName: string;
  readonly resources: readonly StateResource[];
}

export async function readRemains(cluster: Cluster, state: StateLocation): Promise<Remains> {
  const resources = ((await state.readResources?.()) ?? [])
    .filter(({ mode, type }) => mode === "managed" && type.startsWith("aws_"))
    .filter(({ type, name }) => cluster.stack?.resources.includes(`${type}.${name}`) ?? true);
  return { stateName: state.name, resources };
}

/**
 * Creates the error for a cluster that is not deployed, or only partly.
 *
 * @param advice lines to add to the error's advice
 */
export function notDeployedError(cluster: Cluster, { stateName, resources }: Remains, ...advice: string[]) {
  if (resources.some(({ instances }) => instances.length > 0)) {
    return new ExternalError(`the first deploy (or the destroy) of ${labelOf(cluster)} has not finished`, {
      remedy: `AWS bills its resources. To finish the deploy, fix its error, and run ${quotedCommand("up")}\nto destroy the cluster, follow docs/aws.md#destroy-the-cluster of cdktf-etcd`,
    });
  }

  const cost = TRAITS[cluster.target].isBilled ? ", which creates billed resources" : "";
  const remedy = [
    ...otherClustersHint(cluster),
    `if you have deployed ${cluster.name} from a different folder, go there`,
    ...advice,
    `to deploy it, run ${quotedCommand("up")}${cost}`,
  ];
  return new ExternalError(`cluster ${labelOf(cluster)} is not deployed (no ${stateName})`, {
    remedy: remedy.join("\n"),
  });
}

/**
 * Returns lines for an error message that list the project's other clusters, in case the user selected the wrong one.
 * Empty if there are no others.
 *
 * @param command the CLI subcommand that the user probably wants to run, e.g. `down`. A line may suggest running it on
 * a different cluster.
 */
export function otherClustersHint(selected: Cluster, command = "verify"): string[] {
  // Only the names of state files are checked, so these clusters may be stopped or destroyed.
  const files = [".", STATE_FOLDER].flatMap((folder) => tryOrUndefined(() => readdirSync(folder)) ?? []);
  const names = new Set(
    files.map((file) => file.replace(/^terraform\.(.+)-aws\.tfstate$|\.ssh\.json$/, "$1")),
  );
  const others = [...names]
    .flatMap((name) => TARGETS.map((target) => ({ name, target })))
    .filter(({ name, target }) => existsSync(STATE_FILES[target](name)))
    .map(labelOf)
    .filter((label) => label !== labelOf(selected));
  if (others.length === 0) return [];

  // Only the demo cluster of `npm run local` gets a complete command, because its definition file is known.
  const forDemo = quotedCommand(command, { cluster: DEMO.file, stack: undefined });
  // If that file is already selected, it no longer defines the demo.
  const isDemo =
    others.includes(labelOf(DEMO)) && existsSync(DEMO.file) && forDemo !== quotedCommand(command);
  return [
    `other clusters with state in this folder: ${joinAnd(others)}; --cluster FILE selects one`,
    isDemo ? `for demo, run ${forDemo}` : "if you have edited name or target, undo the edit",
  ];
}
