import { expect, test } from "vitest";
import { placeholderMember, type ActualMember, type ClusterState } from "../../lib/changes/cluster-state";
import { describeStep, planSteps } from "../../lib/changes/compare";
import { movedDataNote, newerDataWarning } from "../../lib/changes/existing-data";

const peerUrlOf = (name: string): string => `https://${name}:2380`;
const A = placeholderMember("a", peerUrlOf("a"));
const B = placeholderMember("b", peerUrlOf("b"));
const MOVED = "; its existing data is moved aside";
const LINK = expect.stringContaining("docs/recovery.md#data-of-an-unknown-member") as string;

/** Returns the plan for the members "a" and "b". Only "a" is listed, unless `listed` is given. */
function planFor(b: Partial<ActualMember>, listed = [A], forced: string[] = []): string[] {
  const a: ActualMember = { name: "a", isRunning: true, data: "kept", settings: {} };
  const state: ClusterState = {
    wanted: ["a", "b"].map((name) => ({ name, peerUrl: peerUrlOf(name), settings: {} })),
    actual: [a, { ...a, name: "b", ...b }],
    listed,
    hasQuorum: true,
    learners: [],
  };
  const steps = planSteps(state);
  const lines = steps.map((step) => describeStep(step) + movedDataNote(step, state));
  return [...newerDataWarning(steps, state, forced), ...lines];
}

test.each<[string, Partial<ActualMember>]>([
  ["a log", {}],
  ["only a database", { data: "lost", databaseBytes: 20_480 }],
])("plan: warns before it adds an unknown member that has %s", (_, b) => {
  expect(planFor(b)).toEqual([
    "warning: the data of b may be newer than the cluster's",
    LINK,
    `b: add, new member${MOVED}`,
  ]);
});

test("plan: warns only once if it has also found --force-new-cluster", () => {
  expect(planFor({}, [A], ["a"])).toEqual([
    "warning: found --force-new-cluster on a, so the data of b may be newer than the cluster's",
    LINK,
    `b: add, new member${MOVED}`,
  ]);
});

test("plan: names the move without a warning if the peer URL is listed", () => {
  expect(planFor({}, [A, { ...B, name: "" }])).toEqual([`b: add, has not started yet${MOVED}`]);
});

test.each<[string, Partial<ActualMember>, (typeof A)[]]>([
  ["b: add, new member", { data: "none" }, [A]],
  ["b: add, still a learner", {}, [A, { ...B, isLearner: true }]],
  ["b: replace, has lost its data", { data: "lost", databaseBytes: 20_480 }, [A, B]],
])("plan: adds nothing to `%s`", (line, b, listed) => {
  expect(planFor(b, listed)).toEqual([line]);
});
