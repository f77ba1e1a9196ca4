/** What to say if the selected cluster does not exist. Often, the user has meant a different one. */
import { existsSync, readdirSync } from "node:fs";
import { stateFileName, TARGETS, type Cluster, type Target } from "../cluster/cluster";
import { labelOf, TRAITS } from "../cluster/traits";
import { quotedCommand } from "../common/advice";
import { ExternalError, orUndefined } from "../common/errors";
import { joinAnd } from "../common/messages";
import { STATE_FOLDER } from "../common/private-folder";
import { sshRecordFile, stateDirOf } from "./folders";
import { recordFile } from "./local-record";

/** The file that a cluster leaves in the project's folder. */
const STATE_FILES: Readonly<Record<Target, (name: string) => string>> = {
  aws: (name) => stateFileName({ name, target: "aws" }),
  local: (name) => recordFile(stateDirOf(name)),
  ssh: sshRecordFile,
};

/** The cluster of `npm run local`, whose users have never typed the name of its file. */
const DEMO = { name: "demo", target: "local", file: "examples/local.yaml" } as const;

/**
 * @param stateName where the state was expected
 * @param alternatives more lines of advice
 */
export function notDeployedError(
  cluster: Cluster,
  stateName: string,
  ...alternatives: string[]
): ExternalError {
  const cost = TRAITS[cluster.target].isBilled ? ", which creates billed resources" : "";
  const remedy = [
    ...otherClustersHint(cluster),
    `if you have deployed ${cluster.name} from a different folder, go there`,
    ...alternatives,
    `to deploy it, run ${quotedCommand("up")}${cost}`,
  ];
  return new ExternalError(`cluster ${labelOf(cluster)} is not deployed (no ${stateName})`, {
    remedy: remedy.join("\n"),
  });
}

/**
 * Lines that name the other clusters of this folder. It opens no file, so they may be stopped or destroyed.
 *
 * @param command what the user probably wants to run for the demo
 */
export function otherClustersHint(selected: Cluster, command = "verify"): string[] {
  const files = [".", STATE_FOLDER].flatMap((folder) => orUndefined(() => readdirSync(folder)) ?? []);
  const names = new Set(
    files.map((file) => file.replace(/^terraform\.(.+)-aws\.tfstate$|\.ssh\.json$/, "$1")),
  );
  const others = [...names]
    .flatMap((name) => TARGETS.map((target) => ({ name, target })))
    .filter(({ name, target }) => existsSync(STATE_FILES[target](name)))
    .map(labelOf)
    .filter((label) => label !== labelOf(selected));
  if (others.length === 0) return [];

  const forDemo = quotedCommand(command, { cluster: DEMO.file, stack: undefined });
  // If that file is already selected, it no longer defines the demo.
  const isDemo =
    others.includes(labelOf(DEMO)) && existsSync(DEMO.file) && forDemo !== quotedCommand(command);
  return [
    `other clusters with state in this folder: ${joinAnd(others)}; --cluster FILE selects one`,
    isDemo ? `for demo, run ${forDemo}` : "if you have edited name or target, undo the edit",
  ];
}
