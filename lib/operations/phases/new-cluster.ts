/** Looks for signs that a cluster without data is not new, before `up` creates it empty. */
import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { refuseEmptyCluster } from "../../backups/empty-cluster";
import { TRAITS } from "../../cluster/traits";
import { quotedCommand } from "../../common/advice";
import { UsageError } from "../../common/errors";
import { definitionFile } from "../../project/definition-file";
import { stateDirOf } from "../../project/folders";
import { readLocalRecord } from "../../project/local-record";
import { NO_WORK } from "../../targets/target";
import type { ChangeContext, PhaseWork } from "./phase";

/**
 * Returns what the plan says about creating an empty cluster. Call this before issuing certificates, because an
 * existing `pki/` is one of the signs.
 *
 * @throws {ExternalError} if the cluster has backups
 * @throws {UsageError} if a local cluster has its data in a different folder
 */
export async function newCluster({ cluster, deployment, options }: ChangeContext): Promise<PhaseWork> {
  if (deployment.isNew !== true) return NO_WORK;

  const { isOnThisMachine } = TRAITS[cluster.target];
  if (isOnThisMachine) refuseOtherFolder(cluster.name, definitionFile(options));
  await refuseEmptyCluster(deployment.backups());

  // New machines show nothing of a cluster that has run on others.
  const { pkiFolder } = cluster.tls ?? {};
  if (isOnThisMachine || pkiFolder === undefined || !existsSync(pkiFolder)) return NO_WORK;

  const summary = [
    `create an EMPTY cluster, although ${pkiFolder} already exists`,
    `  if ${cluster.name} has had data, run ${quotedCommand("restore --from FILE")} instead: see docs/recovery.md#all-machines-are-lost`,
  ];
  return { ...NO_WORK, summary };
}

/** Throws if a local cluster of this name has run beside its definition, or in a parent of the current folder. */
function refuseOtherFolder(name: string, definition: string): void {
  const folder = [dirname(resolve(definition)), ...parentsOf(process.cwd())].find((candidate) => {
    const { members = [] } = readLocalRecord(join(candidate, stateDirOf(name))) ?? {};
    return members.length > 0;
  });
  if (folder === undefined) return;

  throw new UsageError(`cluster ${name} has no data in this folder, but in ${folder}`, {
    remedy:
      "to use that data, run cdktf-etcd in that folder\nfor a separate cluster, change name in the definition",
  });
}

function parentsOf(folder: string): string[] {
  const parent = dirname(folder);
  return parent === folder ? [] : [parent, ...parentsOf(parent)];
}
