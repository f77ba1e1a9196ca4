/** What the plan says about the data of a member that joins. Not for AWS, where an `add` moves no data. */
import { joinAnd } from "../common/messages";
import { findByName, type ClusterState } from "./cluster-state";
import type { Step } from "./compare";

/** Returns the end of a step's line in the plan: a note if it is an `add` that moves data aside, otherwise "". */
export const movedDataNote = (step: Step, state: ClusterState): string =>
  movesData(step, state) ? "; its existing data is moved aside" : "";

function movesData({ kind, member }: Step, { actual, listed }: ClusterState): boolean {
  const { data, databaseBytes = 0 } = findByName(actual, member) ?? {};
  // A database without a log still has keys.
  const hasData = data === "kept" || databaseBytes > 0;
  return kind === "add" && hasData && findByName(listed, member) === undefined;
}

/**
 * Returns the plan's warning about members that the others may have removed with `--force-new-cluster`. Their data is
 * moved aside when they join again. Empty if there are none.
 *
 * @param forced names of the members on whose machines the flag was found. @default - none
 */
export function newerDataWarning(
  steps: readonly Step[],
  state: ClusterState,
  forced: readonly string[] = [],
): string[] {
  const { wanted, actual, listed, hasQuorum } = state;
  const unknown = wanted
    .filter(({ peerUrl }) => !listed.some(({ peerUrls }) => peerUrls.includes(peerUrl)))
    .filter(({ name }) => steps.some((step) => step.member === name && movesData(step, state)));
  // Without a quorum, the member list is not known.
  const mayBeRemoved = (name: string): boolean =>
    forced.some((other) => other !== name) && (!hasQuorum || findByName(listed, name) === undefined);
  const names = actual
    .filter(({ name, data }) => findByName(unknown, name) ?? (data === "kept" && mayBeRemoved(name)))
    .map(({ name }) => name);
  if (names.length === 0) return [];

  const cause = forced.length > 0 ? `found --force-new-cluster on ${joinAnd(forced)}, so ` : "";
  return [
    `warning: ${cause}the data of ${joinAnd(names)} may be newer than the cluster's`,
    "  a member's data is moved aside when it joins again: first see docs/recovery.md#data-of-an-unknown-member",
  ];
}
