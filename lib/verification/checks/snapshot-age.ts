import { untilAborted } from "../../client";
import { reasonOf } from "../../messages";
import { failed, passed, skipped, warned, type Check, type CheckContext, type Finding } from "../check";
import type { SnapshotFolder } from "../options";
import { humanizeBytes, humanizeDuration } from "../printers/text";
import {
  findLatestSnapshot,
  inspectSnapshot,
  type SnapshotFile,
  type SnapshotState,
} from "../probes/snapshot-files";
import { checkBackups } from "./backups";

/** Why an existing backup may not be found. */
const RECOGNIZED =
  "Snapshots must be directly in this folder, as saved or compressed with gzip; to check others, extract the latest one.";

const saveSnapshot =
  "Save a snapshot of a healthy member with `etcdctl snapshot save`, and check why regular snapshots stopped.";

export const snapshotAge: Check = {
  id: "snapshot-age",
  title: "latest snapshot",
  skip: ({ snapshots, backups }) =>
    (snapshots ?? backups) === undefined ? "no snapshot folder given" : undefined,
  run: async (context) =>
    context.snapshots === undefined ? checkBackups(context) : [await check(context, context.snapshots)],
};

async function check(
  { callTimeoutMs, signal }: CheckContext,
  { folder, maxAgeMs }: SnapshotFolder,
): Promise<Finding> {
  const deadline = AbortSignal.timeout(callTimeoutMs);
  const stop = signal === undefined ? deadline : AbortSignal.any([deadline, signal]);
  try {
    // Reading from a network file system may hang.
    const newest = await untilAborted(findLatestSnapshot(folder, stop), stop);
    if (newest === undefined)
      return failed(`no etcd snapshot found in ${folder}`, `${saveSnapshot} ${RECOGNIZED}`);
    const state = await inspectSnapshot(newest, { timeoutMs: callTimeoutMs, signal });
    return checkSnapshot(newest, state, { now: Date.now(), maxAgeMs });
  } catch (error) {
    if (stop.aborted)
      return skipped(`reading the snapshots in ${folder} took longer than ${callTimeoutMs} ms`);
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT")
      return failed(`cannot read the snapshots in ${folder}: ${reasonOf(error)}`, saveSnapshot);
    return /^\w+:\/\//.test(folder)
      ? failed(
          `${folder} is a URL, not a file or folder`,
          "Download the latest snapshot, and check the file. Keep its modification time, from which its age is calculated.",
        )
      : failed(`${folder} does not exist`, `Correct the path. If there are no snapshots: ${saveSnapshot}`);
  }
}

/** Checks the state and the age of the latest snapshot. */
function checkSnapshot(
  { name, sizeBytes, modifiedAt }: SnapshotFile,
  state: SnapshotState,
  { now, maxAgeMs }: { readonly now: number; readonly maxAgeMs: number },
): Finding {
  const ageMs = Math.max(0, now - modifiedAt.getTime());
  const details = `${name}, ${humanizeBytes(sizeBytes)}, ${humanizeDuration(ageMs)} old`;
  if (state === "broken") {
    return failed(`the latest snapshot is damaged or incomplete (${details})`, saveSnapshot);
  }
  if (ageMs > maxAgeMs) {
    return failed(
      `the latest snapshot is older than ${humanizeDuration(maxAgeMs)} (${details})`,
      saveSnapshot,
    );
  }
  if (state === "no-checksum") {
    return warned(
      `the latest snapshot has no checksum: it is a copy of a database file (${details})`,
      "Use `etcdctl snapshot save`. A copy of a database file in use may be inconsistent, and restoring it requires `--skip-hash-check`.",
    );
  }
  return passed(state === "whole" ? details : `${details}, checksum not verified in time`);
}
