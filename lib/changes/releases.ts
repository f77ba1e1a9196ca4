/** Changes from one minor version of etcd to another. */
import {
  canDowngrade,
  compareReleases,
  minorVersion,
  PINNED_RELEASES,
  releaseChangeProblem,
} from "../cluster/etcd-release";
import { quotedCommand } from "../common/advice";
import { UsageError } from "../common/errors";
import { isUnavailable, type ClusterState } from "./cluster-state";
import type { EtcdApi } from "./etcd-api";
import type { WaitOptions } from "./health";

/**
 * Returns the oldest etcd release that any member runs or last ran. Undefined if unknown, as in a new cluster. The
 * oldest release determines the format of the cluster's data.
 */
const dataReleaseIn = (state: ClusterState): string | undefined => dataReleasesIn(state)[0];

/** Returns the etcd release that each member with data runs or last ran, oldest first. */
export function dataReleasesIn({ actual, listed }: ClusterState): string[] {
  return actual
    .filter(({ name }) => listed.some((entry) => entry.name === name))
    .filter(({ data, isRunning }) => data === "kept" || isRunning)
    .flatMap(({ dataRelease }) => dataRelease ?? [])
    .sort(compareReleases);
}

export const wantedReleaseIn = ({ wanted }: ClusterState): string | undefined =>
  wanted[0]?.settings["etcd.release"];

/** Returns an error if a cluster whose data is from etcd `dataRelease` cannot switch directly to `release`. */
export function releaseRefusal(
  dataRelease: string,
  release: string,
  isRunning: boolean,
): UsageError | undefined {
  if (canDowngrade(dataRelease, release)) {
    if (isRunning) return undefined;
    return new UsageError(`only a running cluster can return from etcd ${dataRelease} to ${release}`, {
      remedy: `set etcd.release to ${dataRelease}, run ${quotedCommand("up")}, and then change the release`,
    });
  }

  const previous = PINNED_RELEASES.find((pinned) => canDowngrade(dataRelease, pinned));
  if (previous !== undefined && canDowngrade(previous, release)) {
    return new UsageError(`the cluster cannot return from etcd ${dataRelease} to ${release} directly`, {
      remedy: `return in steps: set etcd.release to ${previous}, run ${quotedCommand("up")}, and then set it to ${release}`,
    });
  }

  const problem = releaseChangeProblem(dataRelease, release);
  return problem && new UsageError(problem.message, { remedy: problem.remedy });
}

/** The preparation for an etcd upgrade or downgrade, which runs before the members restart with the new release. */
export interface ReleaseChange {
  /** Lines for the printed plan that describe how a version change is prepared: "prepare the data for etcd 3.5". */
  readonly summary: readonly string[];
  /** Whether to take a backup first, because the members change to a different minor version of etcd. */
  readonly needsBackup: boolean;
  run(etcd: EtcdApi, options: WaitOptions): Promise<void>;
}

/**
 * Detects an unfinished etcd downgrade that the definition no longer asks for, and returns its target, e.g. `3.5`.
 * Undefined if there is no such downgrade, or no quorum.
 */
export function abandonedDowngradeIn(state: ClusterState): string | undefined {
  const target = state.statuses?.find(({ downgradeTarget }) => downgradeTarget)?.downgradeTarget;
  const wanted = wantedReleaseIn(state);
  if (target === undefined || wanted === undefined || !state.hasQuorum) return undefined;
  return minorVersion(target) === minorVersion(wanted) ? undefined : minorVersion(target);
}

/** Whether the definition asks for a newer minor version of etcd than at least one member has. */
export function isUpgrade(state: ClusterState): boolean {
  const from = dataReleaseIn(state);
  const to = wantedReleaseIn(state);
  return from !== undefined && to !== undefined && compareReleases(minorVersion(to), minorVersion(from)) > 0;
}

/**
 * Plans the work before a change of etcd's minor version: taking a backup, and enabling or canceling an etcd downgrade.
 *
 * @returns undefined if there is nothing to do, the old or new release is unknown, or there is no quorum
 */
export function planReleaseChange(state: ClusterState): ReleaseChange | undefined {
  const from = dataReleaseIn(state);
  const to = wantedReleaseIn(state);
  if (from === undefined || to === undefined || !state.hasQuorum) return undefined;

  const version = minorVersion(to);
  const direction = compareReleases(version, minorVersion(from));
  // An interrupted downgrade may have stopped a member. etcd itself changes the format only while all members respond.
  const members = state.listed.filter(({ name }) => !isUnavailable(name, state));

  if (direction < 0) {
    return {
      summary: [`prepare the data for etcd ${version}`],
      needsBackup: true,
      run: (etcd, { onLine, timeoutMs }) => {
        onLine(`preparing the data for etcd ${version}`);
        return etcd.prepareDowngrade(members, version, timeoutMs);
      },
    };
  }

  const abandoned = abandonedDowngradeIn(state);
  if (direction === 0 && abandoned === undefined) return undefined;
  return {
    summary: abandoned === undefined ? [] : [`cancel the unfinished downgrade to etcd ${abandoned}`],
    needsBackup: direction > 0,
    // Members on 3.5 do not report a downgrade, so each upgrade cancels it.
    run: (etcd) => etcd.cancelDowngrade(members),
  };
}

/**
 * Returns the etcd release from which a pending minor version change starts: the oldest among the members, e.g.
 * `3.5.21` before an upgrade to 3.6. Undefined if a member already has the wanted minor version.
 */
export function otherMinorRelease(state: ClusterState): string | undefined {
  const wanted = minorVersion(wantedReleaseIn(state) ?? "");
  const releases = dataReleasesIn(state);
  return releases.some((release) => minorVersion(release) === wanted) ? undefined : releases[0];
}
