/** Looks for signs that a cluster without data is not new, before `up` creates it empty. */
import { existsSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { refuseEmptyCluster } from "../../backups/empty-cluster";
import { UNSET_ACCESS } from "../../cluster/access";
import type { Cluster } from "../../cluster/cluster";
import { TRAITS } from "../../cluster/traits";
import { quotedCommand } from "../../common/advice";
import { UsageError } from "../../common/errors";
import { definitionFile } from "../../project/definition-file";
import { backupsDirOf, stateDirOf } from "../../project/folders";
import { readLocalRecord } from "../../project/local-record";
import { NO_WORK, type Deployment } from "../../targets/target";
import type { ChangeContext, PhaseWork } from "./phase";

/**
 * Returns what the plan says about creating an empty cluster. Call this before issuing certificates, because an
 * existing `pki/` is one of the signs.
 *
 * @throws {ExternalError} if the cluster has backups
 * @throws {UsageError} if a local cluster has its data in a different folder, or see {@link refuseUnsetAccess}
 */
export async function newCluster({ cluster, deployment, options }: ChangeContext): Promise<PhaseWork> {
  refuseUnsetAccess(cluster, deployment);
  if (deployment.isNew !== true) return NO_WORK;

  await refuseEmptyCluster(deployment.backups(), await deployment.readRestore());
  if (TRAITS[cluster.target].isOnThisMachine) {
    refuseOtherFolder(cluster.name, definitionFile(options));
    return NO_WORK;
  }

  // New machines show nothing of a cluster that has run on others.
  const { pkiFolder } = cluster.tls ?? {};
  if (pkiFolder === undefined || !existsSync(pkiFolder)) return NO_WORK;

  const summary = [
    `create an EMPTY cluster, although ${pkiFolder} already exists`,
    `  if ${cluster.name} has had data, run ${quotedCommand("restore --from FILE")} instead: see docs/recovery.md#all-machines-are-lost`,
  ];
  return { ...NO_WORK, summary };
}

/**
 * Keeps a command from creating an open cluster by default. On AWS, Terraform's plan does that.
 *
 * @throws {UsageError} if a new cluster has the user's own certificates, but neither `clients` nor `auth`
 */
export function refuseUnsetAccess(
  { isAccessUnset }: Cluster,
  { isNew, isUnfinished }: Deployment,
  ...otherRemedies: string[]
): void {
  if (isAccessUnset !== true || (isNew !== true && isUnfinished !== true)) return;
  throw new UsageError(UNSET_ACCESS.message, {
    remedy: [...UNSET_ACCESS.remedies, ...otherRemedies].join("\n"),
  });
}

/** Throws if a local cluster of this name has members or backups beside or above its definition, or above here. */
function refuseOtherFolder(name: string, definition: string): void {
  const hasCluster = (folder: string): boolean => {
    const stateDir = join(folder, stateDirOf(name));
    const { members = [] } = readLocalRecord(stateDir) ?? {};
    return members.length > 0 || existsSync(backupsDirOf(stateDir));
  };
  const here = process.cwd();
  const candidates = [realpathSync(dirname(definition)), here].flatMap(withParents);
  const folder = candidates.find((candidate) => candidate !== here && hasCluster(candidate));
  if (folder === undefined) return;

  throw new UsageError(`cluster ${name} has no data in this folder, but in ${folder}`, {
    remedy:
      "to use that data, run cdktf-etcd in that folder\nfor a separate cluster, change name in the definition",
  });
}

function withParents(folder: string): string[] {
  const parent = dirname(folder);
  return parent === folder ? [folder] : [folder, ...withParents(parent)];
}
