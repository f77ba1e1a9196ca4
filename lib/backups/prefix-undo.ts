/** The undo of `restore --prefix --overwrite`: a backup, from which the same command puts the values back. */
import type { ClusterClient } from "../client";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { backupName, type BackupFacts, type BackupStore } from "./backup";
import type { ComparedKey, PrefixPlan } from "./prefix-plan";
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

export interface EarlierUndo {
  readonly name: string;
  /** The keys that existed in that backup, and got the restored value after it. */
  readonly keys: readonly ComparedKey[];
}

/**
 * Looks for the undo of an earlier run that has replaced some of the same values, because a new undo only has the
 * restored ones. Of several such runs, it returns that of the first.
 */
export async function findEarlierUndo(
  plan: PrefixPlan,
  source: BackupFacts,
  store: BackupStore,
): Promise<EarlierUndo | undefined> {
  const undos = (await oldestFirst(store)).filter(
    (backup) =>
      backup.kind === "before-restore" &&
      backup.time >= source.time &&
      backupName(backup) !== backupName(source),
  );

  for (const [index, undo] of undos.entries()) {
    const keys = plan.keys.equal.filter(
      ({ createRevision, modRevision }) => createRevision <= undo.revision && modRevision > undo.revision,
    );
    // A later undo is closer to the changes that came after it.
    const nextRevision = undos[index + 1]?.revision ?? Infinity;
    if (keys.some(({ modRevision }) => modRevision <= nextRevision)) return { name: backupName(undo), keys };
  }
  return undefined;
}
