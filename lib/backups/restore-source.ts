/** Finds and fetches the backup or file that a restore is asked for. */
import { rmSync, statSync } from "node:fs";
import { basename } from "node:path";
import { compareReleases } from "../cluster/etcd-release";
import { UsageError } from "../common/errors";
import { backupName, parseBackupName, type Restore } from "./backup";
import { findRepetition, findWrongBackup, mistakeError, type Mistake } from "./repeat";
import { hasMixedData } from "./restore-record";
import type { Source } from "./restore-context";
import { selectBackup, type BackupQuery } from "./select";
import { unpack, type Snapshot } from "./snapshot-file";
import { backupTime, fetchSnapshot, type BackupContext } from "./take";
import type { completeUndo, UndoContext } from "./undo";

export interface RestoreRequest extends BackupQuery {
  /** Paths of local snapshot or database files to restore from. The file with the highest revision is used. */
  readonly files?: readonly [string, ...string[]] | undefined;
  /** Whether to restore from scratch, even if a restore of this backup is half done or finished (`--start-over`). */
  readonly startOver?: boolean | undefined;
}

/** The file operations that open a backup, grouped so that simulation tests can replace them. */
export const SOURCE_IO = { fetchSnapshot, unpack, rmSync };
type Context = UndoContext & { readonly io: typeof SOURCE_IO };
type FileContext = BackupContext & { readonly io: typeof SOURCE_IO };

/** The first release whose etcdutl has `--bump-revision`. */
const OLDEST_RELEASE = "3.5.10";

/**
 * Fetches the requested backup.
 *
 * @param beforeRefusal updates the last restore's record, whose undo the refusal names
 * @throws {UsageError} if the request is probably a mistake
 */
export async function openSource(
  request: RestoreRequest,
  last: Restore | undefined,
  context: Context,
  beforeRefusal?: typeof completeUndo,
): Promise<Source> {
  const { files, name, at, startOver } = request;
  const { io, tools } = context;
  if (compareReleases(tools.release, OLDEST_RELEASE) < 0) {
    throw new UsageError(
      `etcd ${tools.release} cannot raise the revision in a restore, so clients would miss changes`,
      { remedy: `set etcd.release to ${OLDEST_RELEASE} or newer` },
    );
  }

  const refuse = async (mistake: Mistake | undefined): Promise<void> => {
    if (mistake === undefined || last === undefined) return;
    throw mistakeError(mistake, (await beforeRefusal?.(last, context)) ?? last, context);
  };

  let source: Source;
  if (files !== undefined) {
    source = await openFiles(files, context);
  } else {
    const mayRepeat = last !== undefined && (name ?? at) === undefined;
    const query = mayRepeat && hasMixedData(last) ? { name: backupName(last.backup) } : request;
    const facts = await selectBackup(context.store, query);
    if (mayRepeat && !hasMixedData(last)) await refuse(findRepetition(facts, last, context));
    source = { facts, snapshot: await io.fetchSnapshot(facts, context) };
  }

  const mistake = last === undefined || startOver === true ? undefined : findWrongBackup(source.facts, last);
  if (mistake !== undefined) io.rmSync(source.snapshot.file);
  await refuse(mistake);
  return source;
}

/** Fetches the requested backup, without the rules against repeating a restore. */
export async function fetchSource(request: RestoreRequest, context: BackupContext): Promise<Source> {
  if (request.files !== undefined) return openFiles(request.files, { ...context, io: SOURCE_IO });

  const facts = await selectBackup(context.store, request);
  return { facts, snapshot: await fetchSnapshot(facts, context) };
}

async function openFiles(files: readonly [string, ...string[]], context: FileContext): Promise<Source> {
  const snapshot = await unpackLatest(files, context);
  const { label: file, revision, keys, version = "unknown" } = snapshot;
  const origin = parseBackupName(basename(file)) ?? {
    time: backupTime(statSync(file).mtime),
    member: "unknown",
    release: version,
  };
  return { snapshot, facts: { ...origin, kind: "imported", revision, keys } };
}

/**
 * Unpacks snapshot or database files, and returns the one with the highest revision. Throws if any file is damaged,
 * because that file may be the newest.
 *
 * In a tie, the last file wins, as it is assumed to come from the member that stopped last. It may have newer leases or
 * users, which do not raise the revision.
 */
async function unpackLatest(
  [first, ...others]: readonly [string, ...string[]],
  context: FileContext,
): Promise<Snapshot> {
  const { io, onLine } = context;
  let latest = await io.unpack(first, first, context);
  for (const file of others) {
    const next = await io.unpack(file, file, context);
    const [skipped, kept] = next.revision < latest.revision ? [next, latest] : [latest, next];
    onLine(`skipping ${skipped.label}: revision ${skipped.revision}`);
    io.rmSync(skipped.file);
    latest = kept;
  }
  return latest;
}
