/** What advice to restore must consider: a restore replaces the data that the members still have. */
import { joinAnd } from "../common/messages";
import { isUnreachable, type ClusterState } from "./cluster-state";

/** Whether the members have never formed a cluster, so that there is nothing to restore. */
export function hasNeverRun({ listed, actual }: ClusterState): boolean {
  // Until etcd reports the members' IDs, their names serve as IDs.
  const hasIds = listed.some(({ id, name }) => id !== name);
  const mayHaveServed = actual.some(({ wasReady, data }) => wasReady !== false || data === "lost");
  return listed.length === 0 || (!hasIds && !mayHaveServed);
}

/**
 * Returns lines of advice that name the members that have data, damaged or not, or whose machines cannot be reached,
 * and the old data directories of the others. Empty if there are none.
 */
export function remainingData(state: ClusterState): string[] {
  return [...presentData(state), ...oldData(state)];
}

function presentData(state: ClusterState): string[] {
  const names = state.actual
    .filter(({ name, data }) => data === "kept" || isUnreachable(name, state))
    .map(({ name }) => name);
  if (names.length === 0) return [];
  return [`${joinAnd(names.toSorted())} may still have data that is newer than any backup`];
}

function oldData({ actual }: ClusterState): string[] {
  const folders = actual
    .filter(({ data, oldDataDir }) => data !== "kept" && oldDataDir !== undefined)
    .map(({ name, oldDataDir }) => `  ${name}: ${oldDataDir}`);
  if (folders.length === 0) return [];
  return [
    "these folders have data that may be newer or older than a backup; to restore it, see docs/recovery.md#a-missing-disk",
    ...folders,
  ];
}
