import { expect } from "vitest";
import type { Period } from "../../support/check-changes";
import type { Scenario } from "../scenario";
import { now } from "../support/protocol";
import { reasonOf } from "../support/reports";
import { expectWithin } from "../support/time-limits";
import { waitForLeaseExpiry, Workload } from "../support/workload";

/** Two checks and the timeout of a call, plus 1 s. */
const staleWithinMs = 4000;

export const cluster: readonly Scenario[] = [
  {
    title: "the quorum is lost for longer than the TTL",
    run: async (testbed) => {
      const [first, , third] = testbed.members;
      await testbed.makeLeader(first!);
      const workload = await Workload.start(testbed, "no-quorum");
      first!.freeze();
      third!.freeze();
      const began = now();
      expectWithin(staleWithinMs, (await workload.waitForWatchers({ isStale: true })) - began, "stale");
      await waitForLeaseExpiry(began);
      for (const registration of workload.registrations)
        expect(reasonOf(registration)).toMatch(/ for 5 s: (?!this process)/);
      const ended = now();
      await testbed.repair();
      const leaderless = [{ from: began, to: now() }];
      const backMs =
        Math.max(await workload.waitUntilRegistered(), await workload.waitForWatchers({ isStale: false })) -
        ended;
      // No lease could be renewed.
      const outcome = await workload.check({ mayBeDeleted: workload.registrations, leaderless });
      const goneMs = workload.longestGapMs();
      await workload.stop();
      return [
        { what: "two of three members are frozen for longer than the TTL", ...outcome, backMs, goneMs },
      ];
    },
  },
  {
    title: "all members are killed and started again",
    run: async (testbed) => {
      const workload = await Workload.start(testbed, "all-killed");
      await Promise.all(testbed.members.map((member) => member.kill()));
      const began = now();
      for (const member of testbed.members) member.start();
      await workload.makeChanges();
      const writtenMs = now() - began;
      await testbed.repair();
      const outcome = await workload.check();
      await workload.stop();
      return [{ what: "all members are killed and started again", ...outcome, writtenMs }];
    },
  },
  {
    title: "members are restarted one after another while registrations change",
    run: async (testbed) => {
      const workload = await Workload.start(testbed, "rolling");
      const stopChurn = await workload.churn({ instances: 20, perSecond: 10 });
      const leaderless: Period[] = [];
      for (const member of testbed.members) {
        // After SIGTERM, etcd waits up to 7 s for its watchers, so only one member gets it.
        await member.kill(member === testbed.members[0] ? "SIGTERM" : "SIGKILL");
        const from = now();
        member.start();
        await Promise.any(testbed.members.map((each) => each.ready()));
        leaderless.push({ from, to: now() });
        await member.ready();
      }
      await stopChurn();
      const outcome = await workload.check({ leaderless });
      const count = workload.history.length;
      expect(count).toBeGreaterThan(20);
      await workload.stop();
      return [{ what: `a rolling restart with ${count} changes`, ...outcome }];
    },
  },
];
