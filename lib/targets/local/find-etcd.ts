import type { LocalCluster } from "../../cluster/cluster";
import {
  canDowngrade,
  minorVersion,
  PINNED_RELEASES,
  releaseChangeProblem,
} from "../../cluster/etcd-release";
import { isKnownTo, releasesThatKnow, SETTING_KEYS } from "../../cluster/settings";
import { UsageError } from "../../errors";
import type { FoundEtcd } from "./binary/etcd-source";
import { resolveEtcd } from "./binary/resolve-etcd";
import type { CurrentEtcd } from "./current-etcd";
import { memberFolder } from "./process/member-folder";
import type { PreflightMember } from "./process/preflight";
import { checkV2Data, type V2CheckOptions } from "./v2-data";

interface FindEtcdOptions {
  /** The etcd that the members run, or ran last. @default - the cluster is new */
  readonly current?: CurrentEtcd | undefined;
  /** Do not download anything. @default false */
  readonly offline?: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Prints progress messages. @default - none */
  readonly onProgress?: ((line: string) => void) | undefined;
}

/**
 * Finds the etcd for the members of a local cluster. Without `etcd.release` and `local.etcdPath`, an existing cluster
 * keeps its release, even if another one is installed.
 *
 * @throws ExternalError if it is not found
 * @throws UsageError if it is not compatible with the members' data or settings
 */
export async function findEtcd(cluster: LocalCluster, options: FindEtcdOptions): Promise<FoundEtcd> {
  const { current, offline, signal, onProgress } = options;
  const { release, sha256, downloadBaseUrl } = cluster.etcd;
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
    offline,
    preferMaintained: true,
    signal,
    ...(onProgress === undefined ? {} : { onProgress }),
  });
  checkReleaseChange(current, found.release);
  checkSettings(cluster, found.release);
  return found;
}

/** @throws ExternalError if the members have data of the v2 API, and `release` does not support it */
export async function checkForV2Data(
  cluster: LocalCluster,
  stateDir: string,
  options: Omit<V2CheckOptions, "folders">,
): Promise<void> {
  const folders = new Map(cluster.members.map(({ name }) => [name, memberFolder(stateDir, name)]));
  await checkV2Data({ ...options, folders });
}

/** The URLs on which the members listen. */
export function preflightMembersOf(cluster: LocalCluster): PreflightMember[] {
  return cluster.members.map(({ name, clientUrl, peerUrl, metricsUrl }) => ({
    memberName: name,
    listenUrls: [clientUrl, peerUrl, ...(metricsUrl === undefined ? [] : [metricsUrl])],
  }));
}

/** @throws UsageError if the members cannot change to this release next */
export function checkReleaseChange(
  current: Pick<CurrentEtcd, "dataRelease" | "running"> | undefined,
  release: string,
): void {
  if (current === undefined) return;
  const { dataRelease, running } = current;
  if (canDowngrade(dataRelease, release)) {
    if (running !== "none") return;
    throw new UsageError(`only a running cluster can return from etcd ${dataRelease} to ${release}`, {
      remedy: `set etcd.release to ${dataRelease}, run \`cdktf-etcd up\`, and then change the release`,
    });
  }
  const problem = releaseChangeProblem(dataRelease, release);
  const previous = PINNED_RELEASES.find((one) => canDowngrade(dataRelease, one));
  if (previous !== undefined && canDowngrade(previous, release))
    throw new UsageError(`the cluster cannot return from etcd ${dataRelease} to ${release} directly`, {
      remedy: `return in steps: set etcd.release to ${previous}, run \`cdktf-etcd up\`, and then set it to ${release}`,
    });
  if (problem !== undefined) throw new UsageError(problem.message, { remedy: problem.remedy });
}

/** If no release is pinned, the definition can only be checked against the etcd that was found. */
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
