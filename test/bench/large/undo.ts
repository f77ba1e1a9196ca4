import { createReadStream, createWriteStream, existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { parseBackupName, type BackupFacts } from "../../../lib/backups/backup";
import { pkiLayout } from "../../../lib/cluster/pki-layout";
import { backupsDirOf } from "../../../lib/project/folders";
import { freePorts } from "../../support/free-ports";
import type { WriteCheck } from "../../support/load/write-check";
import type { AcknowledgedWrite } from "../../support/load/write-program";
import type { LargeCluster } from "./cluster";
import { log, runTool, TIMEOUT_MS } from "./programs";

const CHUNK_BYTES = 2 ** 20;

/** @returns its name */
export function newestBackup({ project }: LargeCluster, kind: BackupFacts["kind"]): string | undefined {
  const folder = backupsDirOf(project.stateDir);
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return names.sort().findLast((name) => parseBackupName(name)?.kind === kind);
}

/**
 * Loads the undo that a restore has printed into a separate etcd, and checks that it has these writes.
 *
 * @returns the result, and the time of `etcdutl snapshot restore`
 */
export async function checkUndo(
  cluster: LargeCluster,
  output: string,
  writes: readonly AcknowledgedWrite[],
): Promise<WriteCheck & { readonly restoreMs?: number }> {
  const { project, load, tls } = cluster;
  const name = [...output.matchAll(/to undo this.* --from (\S+)/g)].at(-1)?.[1];
  const newest = newestBackup(cluster, "before-restore");
  if (name === undefined || name !== newest) {
    return {
      lost: writes,
      problems: [`the printed undo is ${name ?? "missing"}, the newest is ${newest ?? "missing"}`],
    };
  }

  log(`checking ${writes.length} replaced writes in ${name}`);
  const [file, dataDir] = [join(project.folder, "undo.db"), join(project.folder, "undo")];
  await pipeline(
    createReadStream(join(backupsDirOf(project.stateDir), name), { highWaterMark: CHUNK_BYTES }),
    createGunzip({ chunkSize: CHUNK_BYTES }),
    createWriteStream(file),
  );
  const { tookMs } = await runTool(
    project,
    project.etcd.etcdutl!,
    "snapshot",
    "restore",
    file,
    `--data-dir=${dataDir}`,
  );
  rmSync(file);

  const [clientPort, peerPort] = await freePorts(2);
  const clientUrl = `https://127.0.0.1:${clientPort}`;
  // The undo has authentication, so the reader needs the operator's certificate.
  const { certFile, keyFile } = pkiLayout({ name: project.name, target: "local" }).server("etcd-0");
  const flags = [
    `--data-dir=${dataDir}`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
    `--cert-file=${certFile}`,
    `--key-file=${keyFile}`,
    `--trusted-ca-file=${tls.caFile}`,
    "--client-cert-auth",
  ];
  const etcd = project.startProgram([project.etcd.etcd, ...flags], { timeoutMs: TIMEOUT_MS });
  try {
    const exited = etcd.result.then(({ stderr }) => ({ lost: writes, problems: [`etcd exited: ${stderr}`] }));
    const check = await Promise.race([load.check(writes, { endpoints: [clientUrl], tls }), exited]);
    return { ...check, restoreMs: tookMs };
  } finally {
    etcd.child.kill("SIGKILL");
    await etcd.result;
    rmSync(dataDir, { recursive: true });
  }
}
