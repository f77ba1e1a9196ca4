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
 * Returns a line of advice that names the members that have data, damaged or not, or whose machines cannot be reached.
 * Empty if there are no such members.
 */
export function remainingData(state: ClusterState): string[] {
  const names = state.actual
    .filter(({ name, data }) => data === "kept" || isUnreachable(name, state))
    .map(({ name }) => name);
  if (names.length === 0) return [];
  return [`${joinAnd(names.toSorted())} may still have data that is newer than any backup`];
}
