import type { FoundEtcd } from "../../binaries/etcd-source";
import { resolveEtcd, type ResolveEtcdOptions } from "../../binaries/resolve-etcd";
import { withEtcdutl, type EtcdTools } from "../../binaries/tools";
import { releaseRefusal } from "../../changes/releases";
import type { LocalCluster } from "../../cluster/cluster";
import { minorVersion } from "../../cluster/etcd-release";
import { isKnownTo, releasesThatKnow, SETTING_KEYS } from "../../cluster/settings";
import { UsageError } from "../../common/errors";
import { printNotice } from "../../common/print";
import { stateDirOf } from "../../project/folders";
import { currentEtcd, type CurrentEtcd } from "./current-etcd";

interface FindEtcdOptions extends Pick<ResolveEtcdOptions, "offline" | "signal" | "onProgress"> {
  /**
   * The etcd binary and release that the members run, or ran last.
   *
   * @default - none, e.g. for a new cluster, or for a restore with a different release
   */
  readonly current?: CurrentEtcd | undefined;
}

/**
 * Finds or downloads the etcd binary for a local cluster. Unless the definition sets `etcd.release` or
 * `local.etcdPath`, an existing cluster stays on its minor version, even if a different version is installed.
 *
 * @throws ExternalError if it is not found
 * @throws UsageError if it is not compatible with the members' data or settings
 */
export async function findEtcd(cluster: LocalCluster, options: FindEtcdOptions): Promise<FoundEtcd> {
  const { current, ...search } = options;
  const { release, sha256, downloadBaseUrl } = cluster.etcd;
  // A refusal should come before the download.
  if (release !== undefined) checkReleaseChange(current, release);

  const found = await resolveEtcd({
    release,
    sha256,
    downloadBaseUrl,
    path: cluster.local.etcdPath,
    members: current && {
      // All members must run the same release. If none is running, they can be upgraded to a newer patch release.
      release: current.running === "some" ? current.release : minorVersion(current.release),
      etcd: release === undefined || release === current.release ? current.etcd : undefined,
      knownRelease: current.isUnchanged ? current.release : undefined,
    },
    ...search,
  });

  checkReleaseChange(current, found.release);
  // Validating the definition is not enough, because an unpinned release is only known once the binary has been found.
  checkSettings(cluster, found.release);
  return found;
}

/** Finds or downloads the etcd and etcdutl binaries for backing up and restoring a local cluster. */
export async function findLocalTools(
  cluster: LocalCluster,
  signal: AbortSignal,
): Promise<EtcdTools & FoundEtcd> {
  const current = currentEtcd(cluster, stateDirOf(cluster.name));
  // A restore replaces the data, so the release that wrote it does not limit the one in the definition.
  const keepsRelease = [undefined, current?.release].includes(cluster.etcd.release);
  const found = await findEtcd(cluster, {
    current: keepsRelease ? current : undefined,
    signal,
    onProgress: printNotice,
  });
  return withEtcdutl(found, cluster.etcd, signal);
}

/**
 * Checks that the members can be upgraded or downgraded from their current etcd release to `release`.
 *
 * @throws UsageError if the members cannot switch directly to `release`
 */
function checkReleaseChange(current: CurrentEtcd | undefined, release: string): void {
  const refusal = current && releaseRefusal(current.dataRelease, release, current.running !== "none");
  if (refusal !== undefined) throw refusal;
}

/** Throws if `etcd.settings` in the cluster definition has a key that this etcd release does not support. */
function checkSettings(cluster: LocalCluster, release: string): void {
  const unknown = SETTING_KEYS.filter(
    (key) => cluster.etcd.settings[key] !== undefined && !isKnownTo(key, release),
  );
  if (unknown.length === 0) return;
  throw new UsageError(
    unknown
      .map(
        (key) => `etcd.settings.${key} is not supported by etcd ${release}, only by ${releasesThatKnow(key)}`,
      )
      .join("\n"),
    { remedy: "remove it, or set etcd.release to a release that supports it" },
  );
}
