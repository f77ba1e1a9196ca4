/** The programs with which backups are checked and restored on this machine. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { compareReleases, minorVersion } from "../cluster/etcd-release";
import { printNotice } from "../common/print";
import type { EtcdBinary, FoundEtcd } from "./etcd-source";
import { resolveEtcd, resolveProgram, type ResolveEtcdOptions } from "./resolve-etcd";

/** The local etcd and etcdutl binaries with which a cluster's backups are checked and restored. */
export interface EtcdTools extends EtcdBinary {
  /** Path of etcdutl. For etcd before 3.6, this may be the path of etcdctl instead. */
  readonly etcdutl: string;
}

type Source = Pick<ResolveEtcdOptions, "release" | "sha256" | "downloadBaseUrl" | "withoutPackage">;

/**
 * Finds local etcd and etcdutl binaries for handling the backups of a remote cluster. Uses any installed etcd of the
 * cluster's minor version, or else downloads the cluster's release.
 */
export async function findTools(
  source: Source & { readonly release: string },
  signal: AbortSignal,
): Promise<EtcdTools> {
  const exact = { ...source, signal, isForBackups: true };
  const members = { release: minorVersion(source.release), etcd: undefined };
  const found = await resolveEtcd({ members, offline: true, signal })
    // If the definition sets a checksum, the cache has the programs only under that checksum.
    .catch(() => resolveEtcd({ ...exact, offline: true }))
    .catch(() => resolveEtcd({ ...exact, onProgress: printNotice }));
  return withEtcdutl(found, source, signal);
}

/**
 * Finds or downloads `etcdutl` for the given etcd binary, and returns the paths of both. Before etcd 3.6, `etcdctl` may
 * be used in place of `etcdutl`.
 */
export async function withEtcdutl(
  found: FoundEtcd,
  source: Source,
  signal: AbortSignal,
): Promise<EtcdTools & FoundEtcd> {
  const members = { release: minorVersion(found.release), etcd: found.etcd };
  // Packages of distributions have no etcdutl. Before 3.6, etcdctl has the same snapshot commands.
  const useEtcdctl =
    compareReleases(found.release, "3.6.0") < 0 && !existsSync(join(dirname(found.etcd), "etcdutl"));
  const options = { ...source, members, signal, onProgress: printNotice };
  return { ...found, etcdutl: (await resolveProgram(useEtcdctl ? "etcdctl" : "etcdutl", options)).file };
}
