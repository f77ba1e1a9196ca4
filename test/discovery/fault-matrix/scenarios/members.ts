import type { RawMember } from "../../../support/raw-cluster";
import type { Scenario } from "../scenario";
import { now } from "../support/protocol";
import type { Testbed } from "../support/testbed";
import { expectWithin } from "../support/time-limits";
import { expectReportedInTime, waitForLeaseExpiry, Workload } from "../support/workload";

interface MemberFault {
  readonly what: string;
  readonly begin: (testbed: Testbed, member: RawMember) => Promise<void> | void;
  /** Whether the fault lasts longer than the TTL, so that leases can expire. */
  readonly outlastsTtl: boolean;
}

const faults: readonly MemberFault[] = [
  { what: "frozen", begin: (_, member) => member.freeze(), outlastsTtl: true },
  { what: "killed and started again", begin: (_, member) => member.kill(), outlastsTtl: false },
  {
    what: "cut off from its peers",
    begin: (testbed, member) => testbed.cutOffFromPeers(member),
    outlastsTtl: true,
  },
  {
    what: "cut off from its clients",
    begin: (testbed, member) => testbed.cutOffFromClients(member),
    outlastsTtl: true,
  },
];

/** Maximum time until entries are back that etcd itself has deleted. */
const maxGapMs = 1500;

async function run(
  { what, begin, outlastsTtl }: MemberFault,
  testbed: Testbed,
  index: number,
): ReturnType<Scenario["run"]> {
  const member = testbed.members[index]!;
  // The first member is the leader, the others are followers.
  await testbed.makeLeader(testbed.members[index === 0 ? 0 : index === 1 ? 2 : 1]!);
  const workload = await Workload.start(testbed, `${what.replaceAll(" ", "-")}-${index + 1}`);
  const killed = outlastsTtl ? await workload.registerInOwnProcess("killed", index) : undefined;
  await begin(testbed, member);
  const began = now();
  void killed?.client.stop("SIGKILL");
  await workload.makeChanges(index);
  const writtenMs = now() - began;
  let knownMs: number | undefined;
  if (killed !== undefined) {
    const expired = await workload.waitForEvent("delete", killed.key, began);
    // A new leader gives every lease its full TTL again after the election, so there is no fixed limit.
    if (index > 0) expectReportedInTime(expired, began);
    knownMs = expired.reportedAt - began;
    await waitForLeaseExpiry(began);
  }
  await testbed.repair();
  await workload.makeChanges(index);
  // A leader that resumes may revoke all leases, although its successor has renewed them
  // (https://github.com/etcd-io/etcd/issues/15247). Since 3.4.31 and 3.5.13 it first checks whether it is still the
  // leader, but not always: `isActive` in server/etcdserver/server.go.
  const mayBeDeleted = index === 0 && what === "frozen";
  const outcome = await workload.check({ mayBeDeleted: mayBeDeleted ? workload.registrations : [] });
  const goneMs = workload.longestGapMs();
  if (goneMs !== undefined) expectWithin(maxGapMs, goneMs, "back");
  await workload.stop();
  const who = index === 0 ? "the leader" : `${member.name}, a follower,`;
  return [{ what: `${who} is ${what}`, ...outcome, knownMs, writtenMs, goneMs }];
}

export const members: readonly Scenario[] = faults.flatMap((fault) =>
  [0, 1, 2].map((index): Scenario => ({
    title: `etcd-${index + 1} is ${fault.what}`,
    run: (testbed) => run(fault, testbed, index),
  })),
);
