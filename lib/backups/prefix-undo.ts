/** The undo of `restore --prefix --overwrite`: a backup, from which the same command puts the values back. */
import type { ClusterClient } from "../client";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { backupName, type BackupFacts, type BackupStore } from "./backup";
import type { PrefixPlan } from "./prefix-plan";
import { oldestFirst } from "./select";
import { sourceMembers, takeBackup, type BackupContext } from "./take";

/**
 * Backs up the cluster between the plan and the writes. A value is only replaced if it has not changed since the plan,
 * so this backup has it.
 *
 * @returns the name of the backup
 */
export async function savePresentValues(client: ClusterClient, context: BackupContext): Promise<string> {
  const [member] = await sourceMembers(client);
  if (!member.hasQuorum || member.isSuspect === true) {
    const reason = member.hasQuorum ? "the members' data differs" : "no reachable member has a quorum";
    throw new ExternalError(`cannot save the present state: ${reason}`, {
      remedy: `see ${quotedCommand("verify")}`,
    });
  }

  const name = backupName(await takeBackup(member, "before-restore", context));
  context.onLine(`saved the present state as ${name}`);
  return name;
}

/**
 * Returns the name of the undo of an earlier run that seems to have written some of the same keys. A new undo has only
 * the restored values for these. Of several such runs, it is that of the first.
 */
export async function findEarlierUndo(
  { keys }: PrefixPlan,
  source: BackupFacts,
  store: BackupStore,
): Promise<string | undefined> {
  const undos = (await oldestFirst(store)).filter(
    (backup) =>
      backup.kind === "before-restore" &&
      backup.time >= source.time &&
      backupName(backup) !== backupName(source),
  );

  const found = undos.find(({ revision }, index) => {
    const nextRevision = undos[index + 1]?.revision ?? Infinity;
    return keys.equal.some(({ modRevision }) => modRevision > revision && modRevision <= nextRevision);
  });
  return found && backupName(found);
}
