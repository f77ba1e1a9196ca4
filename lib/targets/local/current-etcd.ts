import { statSync } from "node:fs";
import type { EtcdBinary } from "../../binaries/etcd-source";
import type { LocalCluster } from "../../cluster/cluster";
import { compareReleases } from "../../cluster/etcd-release";
import { readLocalRecord } from "../../project/local-record";
import { dataReleaseOf, hasData, memberFolder, type MemberFolder } from "./process/member-folder";
import { readRecord, readRecords } from "./process/record";

/** The etcd binary and release that the members of an existing local cluster run, or ran last. */
export interface CurrentEtcd {
  /** The oldest etcd release that a member runs. If all are stopped, the oldest that one of them ran last. */
  readonly release: string;
  /** Path of the etcd binary that has {@link release}. The file may no longer exist. */
  readonly etcd: string;
  /** Whether the etcd binary on disk is still the one that a running member started with. False if none is running. */
  readonly isUnchanged: boolean;
  /** The oldest etcd release among all members, including stopped ones. It determines the cluster version. */
  readonly dataRelease: string;
  readonly running: "all" | "some" | "none";
}

interface LastRun extends EtcdBinary {
  /** Start time of the process in ISO 8601; undefined if it is not running. */
  readonly startedAt?: string | undefined;
}

/** Returns the etcd binary and release that local members run, or ran last; undefined if unknown or never started. */
export function currentEtcd(cluster: LocalCluster, stateDir: string): CurrentEtcd | undefined {
  // The definition may have new names for all members.
  const { members = [] } = readLocalRecord(stateDir) ?? {};
  const names = members.length > 0 ? members.map(({ name }) => name) : [...readRecords(stateDir).keys()];
  const runs = [...new Set([...names, ...cluster.members.map(({ name }) => name)])].map((name) =>
    lastRunOf(memberFolder(stateDir, name)),
  );

  const known = runs.filter((run) => run !== undefined).sort((a, b) => compareReleases(a.release, b.release));
  const [oldest] = known;
  if (oldest === undefined) return undefined;

  const running = known.filter((run) => run.startedAt !== undefined);
  const { release, etcd, startedAt } = running[0] ?? oldest;
  return {
    release,
    etcd,
    isUnchanged: startedAt !== undefined && changedAtMs(etcd) < Date.parse(startedAt),
    dataRelease: oldest.release,
    running: shareOf(running.length, runs.length),
  };
}

function shareOf(count: number, total: number): CurrentEtcd["running"] {
  if (count === 0) return "none";
  return count === total ? "all" : "some";
}

/** Returns when a file last changed (its ctime); Infinity if it does not exist. */
const changedAtMs = (file: string): number => statSync(file, { throwIfNoEntry: false })?.ctimeMs ?? Infinity;

export function lastRunOf(folder: MemberFolder): LastRun | undefined {
  const state = readRecord(folder);
  if (state.kind === "running") return state.record;
  if (!hasData(folder)) return undefined;
  // A run that was killed during the start has only recorded the process.
  const last = state.kind === "stale" ? state.record : dataReleaseOf(folder);
  return last && { release: last.release, etcd: last.etcd };
}
