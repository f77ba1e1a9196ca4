import { existsSync } from "node:fs";
import { link, mkdir, mkdtemp, readdir, rm, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { resolveEtcd } from "../../binaries/resolve-etcd";
import { hasV2Result, type V2StoreCheck } from "../../changes/v2-data";
import { minorVersion, PINNED_RELEASES } from "../../cluster/etcd-release";
import { ExternalError } from "../../common/errors";
import { findOnPath, runProgram } from "../../common/run-program";
import { memberFolder, type MemberFolder } from "./process/member-folder";

/** @param etcd the binary that the members run */
export function v2StoreCheck(stateDir: string, etcd: string | undefined, signal: AbortSignal): V2StoreCheck {
  return async (memberName) => {
    for await (const etcdutl of etcdutlCandidates(etcd, signal)) {
      const output = await checkV2Store(etcdutl, memberFolder(stateDir, memberName), signal);
      if (hasV2Result(output)) return output;
    }
    return undefined;
  };
}

/** Searches next to the members' etcd and in PATH, and then downloads the latest 3.5 release. */
async function* etcdutlCandidates(etcd: string | undefined, signal: AbortSignal): AsyncGenerator<string> {
  const siblings = etcd === undefined ? [] : findOnPath(join(dirname(etcd), "etcdutl"));
  yield* new Set([...siblings, ...findOnPath("etcdutl")]);
  const release = PINNED_RELEASES.find((pinned) => minorVersion(pinned) === "3.5");
  const found = await resolveEtcd({ release, signal }).catch((error: unknown) => {
    if (signal.aborted || !(error instanceof ExternalError)) throw error;
    return undefined;
  });
  const etcdutl = found && join(dirname(found.etcd), "etcdutl");
  if (etcdutl !== undefined && existsSync(etcdutl)) yield etcdutl;
}

async function checkV2Store(etcdutl: string, folder: MemberFolder, signal: AbortSignal): Promise<string> {
  // etcdutl renames incomplete snapshots, and deletes the file of a running defragmentation. Therefore, it gets its own
  // folder with links to the snapshots. It only reads the log.
  const view = await mkdtemp(join(folder.path, "v2-check-"));
  try {
    const snapshots = join(folder.dataDir, "member", "snap");
    await mkdir(join(view, "member", "snap"), { recursive: true });
    await symlink(join(folder.dataDir, "member", "wal"), join(view, "member", "wal"));
    for (const name of (await readdir(snapshots)).filter((file) => file.endsWith(".snap"))) {
      // etcd can delete old snapshots at any time.
      await link(join(snapshots, name), join(view, "member", "snap", name)).catch(() => undefined);
    }
    const { stdout, stderr } = await runProgram(etcdutl, ["check", "v2store", "--data-dir", view], {
      signal,
    });
    return stdout + stderr;
  } finally {
    await rm(view, { recursive: true, force: true });
  }
}
