/** Checks of members and leaders with many cases. The fault matrix would need a cluster for each of them. */
import { describe, expect, test } from "vitest";
import type { MemberFacts, ListedMember } from "../../../lib/client/member-status";
import { oneLeader } from "../../../lib/verification/checks/leader";
import { learners, noAlarms } from "../../../lib/verification/checks/member-answers";
import { compareMembership } from "../../../lib/verification/checks/membership";
import {
  factsOf,
  describeFindings,
  withMemberList,
  listOf,
  run,
  withStatus,
  withoutResponse,
  threeMembers,
} from "../support/facts";

type Three = [MemberFacts, MemberFacts, MemberFacts];
const [first, second, third] = factsOf() as Three;
const all = [first, second, third];

/** The third member was removed at log index 10, and has not applied later entries. */
function withThirdRemoved(thirdKnows: boolean): MemberFacts[] {
  const left = listOf(threeMembers).slice(0, 2);
  const others = [first, second].map((facts) =>
    withMemberList(withStatus(facts, { raftAppliedIndex: 20n }), left),
  );
  return [...others, thirdKnows ? withMemberList(third, left) : third];
}

describe("membership, with a definition", () => {
  const findingsFor = (facts: readonly MemberFacts[]): string[] =>
    describeFindings(compareMembership(facts, threeMembers));
  const lagging = withMemberList(
    withStatus(second, { raftAppliedIndex: 5n }),
    listOf(threeMembers).slice(0, 2),
  );
  const foreign = factsOf(threeMembers.map((one, index) => ({ ...one, name: `x-${index}`, peerUrls: [] })));

  test.each<[string, MemberFacts[], string[]]>([
    ["all member lists are equal", all, ["passed: 3 members"]],
    [
      "some members do not respond",
      [first, withoutResponse(second), withoutResponse(third)],
      ["passed: 3 members"],
    ],
    ["no member responds", all.map(withoutResponse), ["skipped: no member returned its member list"]],
    [
      "a removed member still responds",
      withThirdRemoved(false),
      ["failed etcd-3: responds as member a2, which was removed (according to etcd-1 and etcd-2)"],
    ],
    [
      "a removed member still responds, and knows that it was removed",
      withThirdRemoved(true),
      [expect.stringContaining("(according to its own member list)") as string],
    ],
    [
      "a member list lacks the newest member",
      [first, lagging, third],
      ["failed etcd-3: etcd-3 is not in the member list (according to etcd-2)"],
    ],
    [
      "all endpoints belong to another cluster",
      foreign,
      ["failed: the endpoints belong to another cluster, with the members x-0, x-1 and x-2"],
    ],
  ])("%s", (_what, facts, expected) => {
    expect(findingsFor(facts)).toEqual(expected);
  });
});

test("membership: does not advise changing a member's peer URLs, because the definition may be outdated", () => {
  const members = threeMembers.with(2, { ...threeMembers[2]!, peerUrls: ["https://10.0.0.9:2380"] });
  expect(compareMembership(all, members)).toMatchObject([
    { outcome: "failed", remedy: "The definition may be out of date: get the latest one, or correct it." },
  ]);
});

describe("membership, without a definition", () => {
  const checked = (count: number): MemberFacts[] =>
    factsOf(threeMembers.map((member, index) => ({ ...member, isChecked: index < count })));
  /** All member lists contain a fourth member that has never started. */
  const withFourth = (more: Partial<ListedMember>): MemberFacts[] => {
    const fourth = {
      id: "a3",
      name: "",
      peerUrls: ["http://10.0.0.4:2380"],
      clientUrls: [],
      isLearner: false,
    };
    return all.map((facts) => withMemberList(facts, [...listOf(threeMembers), { ...fourth, ...more }]));
  };
  const atAlias = withoutResponse({
    ...third,
    endpoint: { ...third.endpoint, url: "http://etcd-3.internal:2379" },
  });
  const withOtherPeerUrls = listOf(threeMembers.slice(0, 2)).map((member, index) => ({
    ...member,
    peerUrls: [`p${index}`],
  }));
  const pair = factsOf(threeMembers.slice(0, 2));

  test.each<[string, MemberFacts[], string]>([
    ["all member lists are equal", all, "passed: 3 members"],
    ["a single member", factsOf(threeMembers.slice(0, 1)), "passed: 1 member"],
    [
      "two members were not checked",
      checked(1),
      "warned: etcd-2 and etcd-3 are in the member list, but were not checked",
    ],
    ["one member was not checked", checked(2), "warned: etcd-3 is in the member list, but was not checked"],
    ["a member does not respond", [first, second, withoutResponse(third)], "passed: 3 members"],
    ["a member does not respond at an alias", [first, second, atAlias], "passed: 3 members"],
    [
      "two members respond at none of the endpoints",
      [first, atAlias],
      "warned: etcd-2 and etcd-3 are in the member list, but responded at none of the endpoints",
    ],
    [
      "a member has never started",
      withFourth({}),
      "failed: a member that has never started is in the member list (a3, http://10.0.0.4:2380)",
    ],
    [
      "a learner has never started",
      withFourth({ isLearner: true }),
      "warned: a learner that has never started is in the member list (a3, http://10.0.0.4:2380)",
    ],
    [
      "the member lists differ",
      [pair[0]!, withMemberList(pair[1]!, withOtherPeerUrls)],
      "failed: the member lists differ (etcd-1: etcd-1=https://10.0.0.1:2380,etcd-2=https://10.0.0.2:2380; etcd-2: etcd-1=p0,etcd-2=p1)",
    ],
  ])("%s", (_what, facts, expected) => {
    expect(describeFindings(compareMembership(facts))).toEqual([expected]);
  });

  test("the remedy for members that were not checked has the endpoints of all members", () => {
    expect(compareMembership(checked(1))[0]?.remedy).toBe(
      "Check all members: --endpoints https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379.",
    );
  });
});

test.each<[string, MemberFacts[], string]>([
  ["all members report the same leader", all, "passed: etcd-1 (a0)"],
  [
    "the leader does not respond",
    [withoutResponse(first), second, third],
    "passed: etcd-1 (a0), which does not respond",
  ],
  ["the leader was not checked", [second, third], "passed: etcd-1 (a0), which was not checked"],
  [
    "the members report two leaders",
    [first, second, withStatus(third, { leaderId: "a1" })],
    "failed: the members report 2 different leaders (etcd-1 and etcd-2: etcd-1 (a0); etcd-3: etcd-2 (a1))",
  ],
  [
    "a member has no leader",
    [first, second, withStatus(third, { leaderId: undefined })],
    "failed etcd-3: has no leader",
  ],
  [
    "a member belongs to another cluster",
    [first, second, withStatus(third, { clusterId: "c2", leaderId: "b0" })],
    "skipped: the endpoints belong to different clusters",
  ],
])("one-leader: %s", async (_what, facts, expected) => {
  expect(await run(oneLeader, facts)).toEqual([expected]);
});

test.each<[string, MemberFacts, string]>([
  ["no alarm", first, "passed: none"],
  [
    "an alarm of a member",
    withStatus(first, { alarms: [{ memberId: "a0", type: "CORRUPT" }] }),
    "failed etcd-1: raised the alarm CORRUPT",
  ],
  [
    "an alarm of the whole cluster",
    withStatus(first, { alarms: [{ memberId: "0", type: "CORRUPT" }] }),
    "failed: etcd raised the alarm CORRUPT",
  ],
  [
    "another error",
    withStatus(first, { errors: ["etcdserver: the disk is broken "] }),
    "failed etcd-1: reports an error: etcdserver: the disk is broken",
  ],
  // one-leader reports it.
  ["no leader", withStatus(first, { errors: ["etcdserver: no leader"] }), "passed: none"],
])("no-alarms: %s", async (_what, facts, expected) => {
  expect(await run(noAlarms, [facts])).toEqual([expected]);
});

test("learners: skipped without a member list", async () => {
  const facts = all.map((one) => ({ ...one, memberList: withoutResponse(one).memberList }));
  expect(await run(learners, facts)).toEqual(["skipped: no member returned its member list"]);
});
