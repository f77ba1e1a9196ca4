/**
 * The mark for open watches. etcd checks a watch only when it is created, so it outlives the access of its client until
 * its member restarts. The mark says that such watches may exist. It is a key, so it survives a killed command, and
 * every computer sees it.
 */
import { settle, type MemberClient } from "../client";
import { hasDefinition, quotedCommand } from "../common/advice";
import type { Diagnostic } from "../common/errors";
import type { Progress } from "../common/print";
import { isAuthEnabled } from "./users";

/** The key of the mark. It is outside the prefix of `verify`, to which users without the role root can have access. */
export const WATCH_MARK = "/cdktf-etcd/open-watches";
const key = Buffer.from(WATCH_MARK);

export interface WatchMark {
  /** Revision of its last write, which each later change of access raises. */
  readonly revision: string;
  /** Whether authentication is off, so that no watch has more access than a new one would. */
  readonly isObsolete: boolean;
}

/** With `--endpoints`, the definition in this folder may be that of a different cluster. */
const inProject = (): string => (hasDefinition() ? "" : " in the cluster's project");

/**
 * Returns the warning for a cluster that has the mark.
 *
 * @param needsDowntime whether `roll` only restarts a member with `--allow-downtime`
 */
export function openWatchesWarning(needsDowntime = false): Diagnostic {
  const roll = quotedCommand(needsDowntime ? "roll --allow-downtime" : "roll");
  const byHand = ` Without a project, restart the members one at a time, then run ${quotedCommand(`etcdctl del ${WATCH_MARK}`)}.`;
  return {
    message: "open watches may still have access that was taken away",
    remedy: `To end them, run ${roll}${inProject()}.${hasDefinition() ? "" : byHand}`,
  };
}

/** Leaves the mark, and runs a change that takes read access away. A full database does not prevent the change. */
export async function withWatchMark(
  member: MemberClient,
  change: () => Promise<unknown>,
  onLine: Progress["onLine"],
): Promise<void> {
  const write = () => settle(member.call(({ kv }, call) => kv.put({ key }, call)));

  const written = await write();
  if (!written.ok) {
    onLine(
      `warning: cannot record that open watches must end: ${written.problem.message}\n` +
        `  they keep their access until you run ${quotedCommand("roll --all")}${inProject()}`,
    );
  }

  await change();
  // A run on a different computer may have dealt with the first mark before the change took effect.
  if (written.ok) await write();
}

/**
 * Reads the mark; undefined if there is none. The read is linearizable, so the member has applied all earlier changes.
 *
 * @throws EndpointProblem
 */
export async function readWatchMark(member: MemberClient): Promise<WatchMark | undefined> {
  const { kvs } = await member.call(({ kv }, call) => kv.range({ key, keys_only: true }, call));
  if (kvs[0] === undefined) return undefined;
  return { revision: kvs[0].mod_revision, isObsolete: !(await isAuthEnabled(member)) };
}

/**
 * Deletes the mark, unless a later change has written it again.
 *
 * @throws EndpointProblem
 */
export async function deleteWatchMark(member: MemberClient, { revision }: WatchMark): Promise<void> {
  const transaction = {
    compare: [{ key, target: "Mod" as const, result: "Equal" as const, mod_revision: revision }],
    success: [{ request_delete_range: { key } }],
    failure: [],
  };
  await member.call(({ kv }, call) => kv.txn(transaction, call));
}
