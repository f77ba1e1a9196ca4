import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { EtcdTools } from "../backups/snapshot-file";
import type { Cluster } from "../cluster/cluster";
import { compareReleases, minorVersion } from "../cluster/etcd-release";
import { printNotice } from "../print";
import type { FoundEtcd } from "../targets/local/binary/etcd-source";
import { resolveEtcd, resolveProgram } from "../targets/local/binary/resolve-etcd";
import { stateDirOf } from "../targets/local/cluster-record";
import { currentEtcd } from "../targets/local/current-etcd";
import { findEtcd } from "../targets/local/find-etcd";

/** Finds or downloads etcd and etcdutl for this machine, with the minor version that the restored members run. */
export async function findTools(cluster: Cluster, signal: AbortSignal): Promise<EtcdTools & FoundEtcd> {
  const { release, sha256, downloadBaseUrl } = cluster.etcd;
  const source = { release, sha256, downloadBaseUrl, signal, onProgress: printNotice };
  let found: FoundEtcd;
  if (cluster.target === "local") {
    const current = currentEtcd(cluster, stateDirOf(cluster.name));
    // A restore replaces the data, so the release that wrote it does not limit the one in the definition.
    const isKept = release === undefined || release === current?.release;
    found = await findEtcd(cluster, { ...source, current: isKept ? current : undefined });
  } else {
    const members = { release: minorVersion(cluster.etcd.release), etcd: undefined };
    found = await resolveEtcd({ members, offline: true, signal }).catch(() => resolveEtcd(source));
  }
  const members = { release: minorVersion(found.release), etcd: found.etcd };
  // Packages of distributions have no etcdutl. Before 3.6, etcdctl has the same snapshot commands.
  const useEtcdctl =
    compareReleases(found.release, "3.6.0") < 0 && !existsSync(join(dirname(found.etcd), "etcdutl"));
  const program = useEtcdctl ? "etcdctl" : "etcdutl";
  return { ...found, etcdutl: (await resolveProgram(program, { ...source, members })).file };
}
