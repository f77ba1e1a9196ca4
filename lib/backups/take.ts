import { rmSync, writeFileSync } from "node:fs";
import { compareData } from "../changes/corruption";
import { rootRoleRemedy } from "../changes/membership";
import {
  isAboutUser,
  isOutOfReach,
  readRevision,
  settle,
  type ClusterClient,
  type MemberClient,
} from "../client";
import { getStatus, listMembers } from "../client/member-status";
import { MAX_INSPECTED_KEYS } from "../cluster/bucket";
import { quotedCommand } from "../common/advice";
import { CdktfEtcdError, ExternalError } from "../common/errors";
import { withHeartbeat } from "../common/heartbeat";
import { humanizeBytes } from "../common/messages";
import { printNotice } from "../common/print";
import type { ClusterConnection } from "../verification";
import {
  backupName,
  MAX_REVISION,
  type Backup,
  type BackupFacts,
  type BackupKind,
  type BackupStore,
} from "./backup";
import { whileCompressing, type Compression } from "./compress";
import { saveSnapshotOf } from "./save-snapshot";
import {
  checkSnapshot,
  DamagedSnapshotError,
  temporaryFile,
  unpack,
  withTemporaryFolder,
  type Snapshot,
  type Workspace,
} from "./snapshot-file";

interface StoreContext extends Workspace {
  readonly store: BackupStore;
}

/** The facts of a backup that are not read from its snapshot. */
type GivenFacts = Omit<BackupFacts, "revision" | "keys">;

export interface BackupContext extends StoreContext {
  /** Calls `use` with an etcd client for the cluster's current members. */
  readonly withClient: <T>(
    use: (client: ClusterClient, connection: ClusterConnection) => Promise<T>,
  ) => Promise<T>;
}

/** A member that can send a snapshot. */
export interface SourceMember {
  readonly client: MemberClient;
  readonly name: string;
  readonly release: string;
  readonly revision: number;
  /** Size of the member's database, and so of its snapshot. */
  readonly sizeBytes: number;
  /** Whether the member served a linearizable read, which proves that it has every acknowledged write. */
  readonly hasQuorum: boolean;
  /** Whether the member's data may be corrupt, judging by CORRUPT alarms and by comparing the members' data hashes. */
  readonly isSuspect?: boolean;
  /** Hash of the member's data, equal for members with the same data; `undefined` if unknown. */
  readonly hash?: number | undefined;
}

export class AccessDeniedError extends ExternalError {}

export const PROBE_KEY = Buffer.from("health");

/**
 * Returns the members that respond, sorted so that the best source for a backup comes first. It prefers members with no
 * sign of corruption, then members with a quorum, then the highest revision.
 *
 * @throws {EndpointProblem} if no member responds
 * @throws {AccessDeniedError}
 */
export async function sourceMembers({ all }: ClusterClient): Promise<[SourceMember, ...SourceMember[]]> {
  const answers = await Promise.all(all.map((member) => settle(describeMember(member))));
  const found = answers.flatMap((answer) => (answer.ok ? [answer.value] : []));

  // This compares data hashes to detect corruption. Large databases are hashed only during a CORRUPT alarm.
  const { members, sound, differ, alarms } = await compareData(
    found.map(({ client }) => client),
    { onNotice: printNotice },
  );
  const [best, ...others] = found
    .map((source) => ({
      ...source,
      isSuspect: (differ || alarms.length > 0) && !sound.some(({ client }) => client === source.client),
      hash: members.find(({ client }) => client === source.client)?.hash,
    }))
    .sort(
      (a, b) =>
        Number(a.isSuspect) - Number(b.isSuspect) ||
        Number(b.hasQuorum) - Number(a.hasQuorum) ||
        b.revision - a.revision,
    );
  if (best !== undefined) return [best, ...others];

  const problems = answers.flatMap((answer) => (answer.ok ? [] : [answer.problem]));
  const denied = problems.find(({ kind }) => isAboutUser(kind));
  if (denied !== undefined) throw new AccessDeniedError(denied.message, { remedy: rootRoleRemedy() });
  // The problem of a running member says more, e.g. whether a retry may help.
  throw (problems.find(({ kind }) => kind !== "refused" && !isOutOfReach(kind)) ?? problems[0]) as Error;
}

async function describeMember(client: MemberClient): Promise<SourceMember> {
  const [read, status, members] = await Promise.all([
    settle(readRevision(client, PROBE_KEY)),
    getStatus(client),
    listMembers(client),
  ]);
  if (!read.ok && isAboutUser(read.problem.kind)) throw read.problem;

  // The name and the release become part of a file name.
  const safe = (text: string | undefined, pattern: RegExp): string =>
    pattern.exec(text ?? "")?.[0] ?? "unknown";
  return {
    client,
    name: safe(members.find(({ id }) => id === status.memberId)?.name, /^[\w.-]{1,63}$/),
    release: safe(status.version, /^\d+\.\d+\.\d+/),
    revision: Number(status.revision),
    sizeBytes: status.dbSizeBytes,
    hasQuorum: read.ok,
  };
}

export const backupTime = (date = new Date(Date.now())): string => `${date.toISOString().slice(0, 19)}Z`;

/**
 * Downloads a member's snapshot, verifies it, and adds it to the backup store.
 *
 * @param wantedKind the backup's label, e.g. `regular`. If the member's data may be corrupt (`isSuspect`), any label
 * except `before-restore` is replaced with `suspect`.
 */
export async function takeBackup(
  { client, name, release, isSuspect = false }: SourceMember,
  wantedKind: BackupKind,
  context: StoreContext,
): Promise<Backup> {
  const kind = isSuspect && wantedKind !== "before-restore" ? "suspect" : wantedKind;
  const file = temporaryFile(context);
  const time = backupTime();
  try {
    writeFileSync(file, "", { mode: 0o600 });
    return await whileCompressing(file, context.signal, async ({ signal, finish }) => {
      await saveSnapshotOf(client, file, { ...context, signal });
      const snapshot = await checkSnapshot(file, `the snapshot of ${name}`, { ...context, signal });
      return addToStore(snapshot, { kind, time, member: name, release }, finish, context);
    });
  } finally {
    rmSync(file, { force: true });
  }
}

/**
 * Takes a backup before members are stopped.
 *
 * @throws {ExternalError} if this fails
 */
export async function backUpFirst(
  client: ClusterClient,
  kind: BackupKind,
  context: Omit<StoreContext, "folder">,
): Promise<Backup> {
  try {
    const [member] = await sourceMembers(client);
    const backup = await withTemporaryFolder((folder) =>
      withHeartbeat({ ...context, folder }, (workspace) =>
        takeBackup(member, member.hasQuorum ? kind : "no-quorum", workspace),
      ),
    );
    context.onLine(savedMessage(backup, context.store));
    return backup;
  } catch (cause) {
    if (!(cause instanceof CdktfEtcdError)) throw cause;
    throw new ExternalError(`cannot take a backup, so no member was stopped: ${cause.message}`, {
      remedy: cause.remedy ?? `see ${quotedCommand("verify")}`,
      cause,
    });
  }
}

export const savedMessage = (backup: Backup, { location }: BackupStore): string =>
  `saved ${backupName(backup)} (${humanizeBytes(backup.sizeBytes)}) in ${location}`;

/**
 * Compresses a snapshot, and adds it to the backup store.
 *
 * @throws {DamagedSnapshotError} if the revision has more than the 15 digits that backup file names allow
 */
export function storeSnapshot(snapshot: Snapshot, facts: GivenFacts, context: StoreContext): Promise<Backup> {
  return whileCompressing(snapshot.file, context.signal, ({ finish }) =>
    addToStore(snapshot, facts, finish, context),
  );
}

/**
 * Checks and compresses a snapshot at the same time, and adds it to the backup store if the check has passed.
 *
 * @param file a downloaded snapshot, or a plain database without a checksum
 * @param factsOf is called after the check, and returns `undefined` if the snapshot is not to be stored
 * @throws {DamagedSnapshotError}
 */
export function checkAndStore(
  file: string,
  label: string,
  factsOf: (snapshot: Snapshot) => GivenFacts | undefined,
  context: StoreContext,
): Promise<Backup | undefined> {
  return whileCompressing(file, context.signal, async ({ signal, finish }) => {
    const snapshot = await checkSnapshot(file, label, { ...context, signal });
    const facts = factsOf(snapshot);
    return facts === undefined ? undefined : addToStore(snapshot, facts, finish, context);
  });
}

/** Waits for the compression of a checked snapshot, and adds the result to the backup store. */
async function addToStore(
  { label, revision, keys }: Snapshot,
  facts: GivenFacts,
  finish: Compression["finish"],
  { store, onStep }: StoreContext,
): Promise<Backup> {
  if (revision > MAX_REVISION) throw new DamagedSnapshotError(label, `revision ${revision} is too high`);

  onStep?.(`compressing ${label}`);
  const compressed = await finish();
  onStep?.(`storing ${label}`);
  return store.add(compressed, { ...facts, revision, keys });
}

/** Downloads and checks a backup. */
export async function fetchSnapshot(backup: Backup, context: StoreContext): Promise<Snapshot> {
  const file = temporaryFile(context);
  context.onStep?.(`downloading ${backupName(backup)}`);
  await context.store.download(backup, file);
  const snapshot = await unpack(file, backupName(backup), context);
  rmSync(file);

  // The name may have the revision of a read before the snapshot, whose last change a compaction can remove.
  if (snapshot.revision >= backup.revision || backup.keys > MAX_INSPECTED_KEYS) return snapshot;
  throw new DamagedSnapshotError(snapshot.label, `it contains revision ${snapshot.revision}`);
}
