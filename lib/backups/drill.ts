import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { withTimeout } from "../client";
import { compareReleases, minorVersion } from "../cluster/etcd-release";
import { ExternalError } from "../common/errors";
import { pause } from "../common/poll";
import { signalGroup, spawnWithWatchdog } from "../common/watchdog";
import {
  createDataDir,
  DamagedSnapshotError,
  errorIn,
  isNewerThanTools,
  restoreFlags,
  TOOL_TIMEOUT_MS,
  withTemporaryFolder,
  type Snapshot,
  type Workspace,
} from "./snapshot-file";

/**
 * Unix socket names for the temporary etcd that tests a backup. etcd requires the form `host:port` even for sockets,
 * and uses it as a file name in its working directory.
 */
const SOCKETS = { client: "localhost:1", peer: "localhost:2", metrics: "localhost:3" };
const MEMBER = { name: "drill", peerUrl: `unix://${SOCKETS.peer}` };
const MEMBER_FLAGS = restoreFlags(MEMBER, [MEMBER], { token: "drill", bumpRevision: 0 });
const SERVER_FLAGS = [
  "--data-dir=data",
  `--listen-peer-urls=unix://${SOCKETS.peer}`,
  `--listen-client-urls=unix://${SOCKETS.client}`,
  `--advertise-client-urls=unix://${SOCKETS.client}`,
  `--listen-metrics-urls=unix://${SOCKETS.metrics}`,
  // Leases are extended by this time, so none expires before the keys are counted.
  "--election-timeout=50000",
  "--log-level=error",
];
/** Maximum length of a socket path on macOS. Linux allows 4 bytes more. */
const MAX_SOCKET_PATH_BYTES = 103;
const POLL_MS = 50;

/**
 * Test-restores a snapshot into a temporary etcd, and returns the revision and key count that etcd loaded. Throws if
 * they do not match the snapshot's.
 *
 * The temporary etcd listens only on Unix sockets in a private folder. The numbers come from its metrics, which need no
 * login even if authentication is enabled.
 *
 * @throws {ExternalError} if the cluster's release cannot load the snapshot
 */
export async function drill(
  snapshot: Snapshot,
  workspace: Workspace,
): Promise<{ revision: number; keys: number }> {
  const { label, file, version = "3.4.0" } = snapshot;
  const { release } = workspace.tools;
  if (isNewerThanTools(version, workspace.tools)) {
    const minor = minorVersion(version);
    throw new ExternalError(`${label} is from etcd ${minor}, which is newer than the cluster's ${release}`, {
      remedy: `set etcd.release to a ${minor} release`,
    });
  }

  workspace.onStep?.(`loading ${label} into a temporary etcd`);
  const metrics = await withTemporaryFolder(async (folder) => {
    await createDataDir(label, [file, `--data-dir=${join(folder, "data")}`, ...MEMBER_FLAGS], workspace);
    return metricsAfterStart(label, { ...workspace, folder });
  });

  const value = (name: string): number =>
    Number(new RegExp(`^etcd_debugging_mvcc_${name} (.*)`, "m").exec(metrics)?.[1]);
  const revision = value("current_revision");
  const keys = value("keys_total");
  // etcdutl reports the last change in the file. A new cluster has none, and a compaction may have removed it.
  const expected = Math.max(snapshot.revision, 1, value("compact_revision"));
  // Before 3.6, etcdutl also counts old revisions and internal entries.
  const hasAllKeys = compareReleases(release, "3.6.0") < 0 ? keys <= snapshot.keys : keys === snapshot.keys;
  if (revision === expected && hasAllKeys) return { revision, keys };

  throw new DamagedSnapshotError(
    label,
    `etcd loaded ${keys} keys at revision ${revision}, expected ${snapshot.keys} at revision ${expected}`,
  );
}

async function metricsAfterStart(label: string, { tools, folder, signal }: Workspace): Promise<string> {
  const socket = join(folder, SOCKETS.metrics);
  const isTooLong = Buffer.byteLength(socket) > MAX_SOCKET_PATH_BYTES;
  if (isTooLong && process.platform !== "linux") {
    throw new ExternalError(`the path ${socket} is too long for a socket`, {
      remedy: "set TMPDIR to a shorter path",
    });
  }

  const etcd = spawnWithWatchdog([tools.etcd, ...MEMBER_FLAGS, ...SERVER_FLAGS], {
    cwd: folder,
    // ETCD_* variables of the shell would change the settings.
    env: { PATH: process.env["PATH"] },
  });
  const log = text(etcd.stderr!);
  await once(etcd, "spawn");

  const stop = withTimeout(signal, TOOL_TIMEOUT_MS);
  const descriptor = openSync(folder, "r");
  const socketPath = isTooLong ? `/proc/self/fd/${descriptor}/${SOCKETS.metrics}` : socket;
  try {
    while (etcd.exitCode === null && etcd.signalCode === null && (await pause(POLL_MS, stop))) {
      const request = get({ socketPath, path: "/metrics", agent: false, signal: stop });
      const metrics = await once(request, "response")
        .then(([response]) => text(response as IncomingMessage))
        .catch(() => undefined);
      if (metrics !== undefined) return metrics;
    }
  } finally {
    closeSync(descriptor);
    signalGroup(etcd, "SIGKILL");
    await log;
  }

  signal.throwIfAborted();
  if (stop.aborted) {
    throw new ExternalError(`cannot load ${label}: timed out after ${TOOL_TIMEOUT_MS / 1000} s`);
  }
  const reason = errorIn(await log) ?? (await log).trim().slice(0, 300);
  throw new ExternalError(`etcd ${tools.release} does not start with ${label}: ${reason}`, {
    remedy: "set etcd.release to the release that saved it, or use a different backup",
  });
}
