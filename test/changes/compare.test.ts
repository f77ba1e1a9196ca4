/** Every edit and every failure as a row: which steps lead to the wanted members? */
import { expect, test } from "vitest";
import type { ActualMember, ClusterState } from "../../lib/changes/cluster-state";
import { planSteps, describeStep } from "../../lib/changes/compare";
import { checkGuards } from "../../lib/changes/guards";
import type { MemberStatus } from "../../lib/verification";

const url = (port: number): string => `https://127.0.0.1:${port}`;
const PORTS: Readonly<Record<string, number>> = { a: 1, b: 2, c: 3, d: 4, e: 5 };

const wanted = (names: string, settings: Readonly<Record<string, string>> = {}): ClusterState["wanted"] =>
  Array.from(names, (name) => ({ name, peerUrl: url(PORTS[name]!), settings }));

const member = (name: string, changes: Partial<ActualMember> = {}): ActualMember => ({
  name,
  isRunning: true,
  data: "kept",
  settings: {},
  ...changes,
});

const listed = (
  names: string,
  changes: Partial<ClusterState["listed"][number]> = {},
): ClusterState["listed"] =>
  Array.from(names, (name) => ({
    id: name,
    name,
    peerUrls: [url(PORTS[name]!)],
    clientUrls: [url(100 + PORTS[name]!)],
    isLearner: false,
    ...changes,
  }));

/** The statuses of members that follow `a`. */
const following = (names: string): MemberStatus[] =>
  Array.from(names, (memberId) => ({ memberId, leaderId: "a" }) as MemberStatus);

const stopped = { isRunning: false };
const lost = { isRunning: false, data: "lost" } as const;
const fresh = { isRunning: false, data: "none" } as const;

/** Three healthy members, of which `a` is the leader. */
const HEALTHY: ClusterState = {
  wanted: wanted("abc"),
  actual: [member("a"), member("b"), member("c")],
  listed: listed("abc"),
  hasQuorum: true,
  leaderId: "a",
  learners: [],
};

test.each<[title: string, changes: Partial<ClusterState>, steps: string[]]>([
  ["nothing has changed", {}, []],
  [
    "the leader is corrupt, and members are added",
    { wanted: wanted("abcde"), corruption: { memberIds: ["a"], alarms: ["b"] } },
    [
      "a: replace, its data is corrupt",
      "alarm CORRUPT: disarm, a majority has the same data",
      "d: add, new member",
      "e: add, new member",
    ],
  ],
  [
    "the cluster is new",
    { actual: [], listed: [], hasQuorum: false, leaderId: undefined },
    ["a: create, new cluster", "b: create, new cluster", "c: create, new cluster"],
  ],
  [
    "listed members have no data, so they must not start under their IDs",
    {
      actual: [member("a"), member("b", fresh)],
      listed: listed("abc", { clientUrls: [] }),
      hasQuorum: false,
      leaderId: undefined,
    },
    ["b: replace, has no data", "c: replace, has no data"],
  ],
  [
    "a setting was changed",
    { wanted: wanted("abc", { "etcd.settings.snapshotCount": "5000" }) },
    [
      "b: restart, snapshotCount default → 5000",
      "c: restart, snapshotCount default → 5000",
      "a: restart, snapshotCount default → 5000 (leader, last)",
    ],
  ],
  [
    "a setting of a single member was changed",
    { wanted: wanted("a", { x: "1" }), actual: [member("a")], listed: listed("a") },
    ["a: restart, x default → 1 (the cluster is down during the restart)"],
  ],
  [
    "the second of two new members has added itself first",
    {
      wanted: wanted("abcde"),
      actual: Array.from("abcde", (name) => member(name)),
      listed: [...listed("abc"), ...listed("e", { isLearner: true })],
    },
    ["e: add, still a learner", "d: add, new member"],
  ],
  [
    "one of two members that leave is down",
    { wanted: wanted("a"), actual: [member("a"), member("b"), member("c", stopped)] },
    ["c: remove, not in the definition", "b: remove, not in the definition"],
  ],
  [
    "a member leaves that has added itself, but has never started",
    {
      actual: [...HEALTHY.actual, member("d", { ...stopped, peerUrl: url(4) })],
      listed: [...listed("abc"), ...listed("d", { name: "" })],
    },
    [`${url(4)}: remove, not in the definition`],
  ],
  [
    "a member is down",
    { actual: [member("a"), member("b", stopped), member("c")] },
    ["b: start, not running"],
  ],
  [
    "a member has lost its data, another one is down, and a setting was changed",
    {
      wanted: wanted("abcde", { x: "1" }),
      actual: [member("a"), member("b", lost), member("c", stopped), member("d"), member("e")],
      listed: listed("abcde"),
    },
    [
      "c: start, not running",
      "b: replace, has lost its data",
      "d: restart, x default → 1",
      "e: restart, x default → 1",
      "a: restart, x default → 1 (leader, last)",
    ],
  ],
  [
    "a setting was changed in a cluster of two",
    { wanted: wanted("ab", { x: "1" }), actual: [member("a"), member("b")], listed: listed("ab") },
    [
      "b: restart, x default → 1 (the cluster is down during the restart)",
      "a: restart, x default → 1 (the cluster is down during the restart)",
    ],
  ],
  [
    "a setting was changed, and one of three members leaves",
    { wanted: wanted("ab", { x: "1" }) },
    [
      "b: restart, x default → 1",
      "a: restart, x default → 1 (leader, last)",
      "c: remove, not in the definition",
    ],
  ],
  [
    "a setting was changed, and one of three members leaves that is down",
    { wanted: wanted("ab", { x: "1" }), actual: [member("a"), member("b"), member("c", stopped)] },
    [
      "c: remove, not in the definition",
      "b: restart, x default → 1 (the cluster is down during the restart)",
      "a: restart, x default → 1 (the cluster is down during the restart)",
    ],
  ],
  [
    "a setting was changed, and two members get a third",
    { wanted: wanted("abc", { x: "1" }), actual: [member("a"), member("b")], listed: listed("ab") },
    ["c: add, new member", "b: restart, x default → 1", "a: restart, x default → 1 (leader, last)"],
  ],
  ["two members were added", { wanted: wanted("abcde") }, ["d: add, new member", "e: add, new member"]],
  [
    "an interrupted run has added a member, but not started it",
    { wanted: wanted("abcd"), listed: [...listed("abc"), ...listed("d", { name: "", isLearner: true })] },
    ["d: add, has not started yet"],
  ],
  [
    "an interrupted run has not promoted a learner",
    {
      wanted: wanted("abcd"),
      actual: [...HEALTHY.actual, member("d")],
      listed: [...listed("abc"), ...listed("d", { isLearner: true })],
    },
    ["d: add, still a learner"],
  ],
  [
    "an interrupted run has started a learner, and the definition has a different member instead",
    {
      wanted: wanted("abce"),
      actual: [...HEALTHY.actual, member("d")],
      listed: [...listed("abc"), ...listed("d", { isLearner: true })],
    },
    ["d: remove, not in the definition", "e: add, new member"],
  ],
  [
    "one of two members that leave runs although its files were deleted",
    { wanted: wanted("a"), actual: [member("a"), member("b"), member("c", { data: "lost" })] },
    ["c: remove, not in the definition", "b: remove, not in the definition"],
  ],
  [
    "an interrupted run has added a member, and the definition was changed back",
    { listed: [...listed("abc"), ...listed("d", { name: "", isLearner: true })] },
    ["https://127.0.0.1:4: remove, not in the definition"],
  ],
  [
    "two members were asked to restart",
    { restart: new Set(["a", "c"]) },
    ["c: restart, as requested", "a: restart, as requested (leader, last)"],
  ],
  [
    "members run although their files were deleted, and another one has lost its data",
    { actual: [member("a", { data: "lost" }), member("b", { data: "lost" }), member("c", lost)] },
    ["c: replace, has lost its data", "b: replace, has lost its data", "a: replace, has lost its data"],
  ],
  [
    "the first of them was replaced: it joins before the next one leaves",
    {
      actual: [member("a", { data: "lost" }), member("b", { data: "lost" }), member("c", lost)],
      listed: listed("ab"),
    },
    ["c: add, new member", "b: replace, has lost its data", "a: replace, has lost its data"],
  ],
  [
    "the CAs were replaced",
    { wanted: wanted("abc", { ca: "2" }), actual: HEALTHY.actual, mustRestartTogether: true },
    ["b", "c", "a"].map(
      (name) => `${name}: restart, ca default → 2 (the cluster is down during the restart)`,
    ),
  ],
  [
    "the leader and a member in the middle were removed",
    {
      wanted: wanted("bde"),
      actual: Array.from("abcde", (name) => member(name)),
      listed: listed("abcde"),
    },
    ["c: remove, not in the definition", "a: remove, not in the definition"],
  ],
  [
    "a member has a new name, which makes it a new member",
    { wanted: [...wanted("ab"), { name: "new", peerUrl: url(4), settings: {} }] },
    ["new: add, new member", "c: remove, not in the definition"],
  ],
  [
    "a member is frozen, and has a new name",
    { wanted: wanted("abd"), statuses: following("ab") },
    ["c: remove, not in the definition", "d: add, new member"],
  ],
  [
    "a learner and a member on another machine were added by hand",
    {
      actual: [...HEALTHY.actual, member("d")],
      listed: [...listed("abc"), ...listed("d", { isLearner: true }), ...listed("e")],
      learners: ["d"],
    },
    [],
  ],
  [
    "everything is stopped",
    { actual: Array.from("abc", (name) => member(name, stopped)), hasQuorum: false, leaderId: undefined },
    ["a: start, not running", "b: start, not running", "c: start, not running"],
  ],
  [
    "everything is stopped, and members were removed: they are needed for the quorum until then",
    {
      wanted: wanted("a"),
      actual: Array.from("abc", (name) => member(name, stopped)),
      hasQuorum: false,
      leaderId: undefined,
    },
    [
      "a: start, not running",
      "b: start, not in the definition, but needed for the quorum until it is removed",
      "c: start, not in the definition, but needed for the quorum until it is removed",
    ],
  ],
])("%s", (_title, changes, steps) => {
  expect(planSteps({ ...HEALTHY, ...changes }).map(describeStep)).toEqual(steps);
});

test("compare: names the new release of a stopped member", () => {
  const actual = [member("a", { ...stopped, settings: { "etcd.release": "3.5.36" } })];
  const steps = planSteps({
    ...HEALTHY,
    wanted: wanted("a", { "etcd.release": "3.6.17" }),
    actual,
    listed: listed("a"),
  });
  expect(steps.map(describeStep)).toEqual(["a: start, not running, etcd.release 3.5.36 → 3.6.17"]);
});

test.each([true, false])("guards: allow the undo of an unfinished upgrade (quorum: %s)", (hasQuorum) => {
  const actual = ["3.6.17", "3.5.36", "3.5.36"].map((dataRelease, index) =>
    member("abc"[index]!, { dataRelease }),
  );
  const state = { ...HEALTHY, wanted: wanted("abc", { "etcd.release": "3.5.36" }), actual, hasQuorum };
  expect(() => checkGuards({ state, steps: planSteps(state), allowDowntime: false })).not.toThrow();
});
