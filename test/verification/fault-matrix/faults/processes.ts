import type { RawMember } from "../../../support/raw-cluster";
import type { Fault } from "../fault";
import type { ExpectedFinding } from "../support/findings";
import type { FaultSetup } from "../support/setup";

/** The setup restarts members that are killed or frozen. */
const undo = (): Promise<void> => Promise.resolve();

const refused = ({ name }: RawMember): ExpectedFinding => ({
  check: "member-answers",
  member: name,
  reason: /^connection refused$/,
  kind: "refused",
});

const frozen = ({ name }: RawMember): ExpectedFinding => ({
  check: "member-answers",
  member: name,
  reason: /^connects, but no response within 1.5 s$/,
  kind: "timed-out",
});

/** The findings for a member that runs without a quorum. */
export function noQuorum({ name }: RawMember): ExpectedFinding[] {
  return [
    { check: "one-leader", member: name, reason: /^has no leader$/ },
    { check: "write-read", member: name, reason: /^write failed: .*no (?:quorum|leader)/ },
  ];
}

async function split(setup: FaultSetup): Promise<{ leader: RawMember; followers: [RawMember, RawMember] }> {
  return { leader: await setup.leader(), followers: await setup.followers() };
}

export const processFaults: readonly Fault[] = [
  {
    title: "a follower is killed",
    inject: async (setup) => {
      const [victim] = await setup.followers();
      await victim.kill();
      return { expected: [refused(victim)], undo };
    },
  },
  {
    title: "the leader is killed",
    inject: async (setup) => {
      const { leader, followers } = await split(setup);
      await leader.kill();
      await setup.waitForLeader(followers);
      return { expected: [refused(leader)], undo };
    },
  },
  {
    title: "two of three are killed",
    inject: async (setup) => {
      const { leader, followers } = await split(setup);
      await Promise.all(followers.map((member) => member.kill()));
      await setup.waitForNoLeader(leader);
      return { expected: [...followers.map(refused), ...noQuorum(leader)], undo };
    },
  },
  {
    title: "all are killed",
    inject: async ({ cluster }) => {
      await Promise.all(cluster.members.map((member) => member.kill()));
      return { expected: cluster.members.map(refused), undo };
    },
  },
  {
    title: "all are killed, and one is started again",
    inject: async (setup) => {
      const [first, ...others] = setup.cluster.members;
      if (first === undefined) throw new Error("no members");
      await Promise.all(setup.cluster.members.map((member) => member.kill()));
      first.start();
      await setup.waitForPort(first);
      return {
        expected: [
          ...others.map(refused),
          {
            check: "member-answers",
            member: first.name,
            reason: /^connects, but no response within 1.5 s$/,
            kind: "timed-out",
          },
        ],
        undo,
      };
    },
  },
  {
    title: "a follower is frozen",
    inject: async (setup) => {
      const [victim] = await setup.followers();
      victim.freeze();
      return { expected: [frozen(victim)], undo };
    },
  },
  {
    title: "the leader is frozen",
    inject: async (setup) => {
      const { leader, followers } = await split(setup);
      leader.freeze();
      await setup.waitForLeader(followers);
      return { expected: [frozen(leader)], undo };
    },
  },
  {
    title: "two of three are frozen",
    inject: async (setup) => {
      const { leader, followers } = await split(setup);
      for (const member of followers) member.freeze();
      await setup.waitForNoLeader(leader);
      return { expected: [...followers.map(frozen), ...noQuorum(leader)], undo };
    },
  },
];
