import { expect } from "vitest";
import type { Measurement, Scenario } from "../scenario";
import { now } from "../support/protocol";
import type { RemoteRegistration } from "../support/reports";
import { expectWithin } from "../support/time-limits";
import { expectReportedInTime, ttlSeconds, Workload } from "../support/workload";

/** All faults of registrations in a healthy cluster. They run at the same time, because each takes a whole TTL. */
export const registrations: Scenario = {
  title: "a process ends, or its entry is deleted",
  run: async (testbed) => {
    const workload = await Workload.start(testbed, "registrations");
    const [killed, terminated, frozen] = await Promise.all([
      workload.registerInOwnProcess("killed"),
      workload.registerInOwnProcess("terminated", 1),
      workload.registerInOwnProcess("frozen", 2),
    ]);
    const [revoked, deleted, another] = workload.registrations as [
      RemoteRegistration,
      RemoteRegistration,
      RemoteRegistration,
    ];
    const suspended = await workload.watch(workload.startClient(), `${workload.name} suspended`);

    const began = now();
    suspended.client.freeze();
    frozen.client.freeze();
    void killed.client.stop("SIGKILL");
    const ending = terminated.client.stop("SIGTERM");
    await Promise.all([
      testbed.etcdctl("lease", "revoke", await leaseOf(testbed, revoked.key)),
      testbed.etcdctl("del", deleted.key),
    ]);
    const tampered = now();

    const withdrawn = await workload.waitForEvent("delete", terminated.key, began);
    expect(await ending).toBe("SIGTERM");
    expectWithin(1000, withdrawn.reportedAt - began, "report of the withdrawal");

    const rows: Measurement[] = [
      {
        what: "a process is stopped (SIGTERM)",
        lagMs: withdrawn.reportedAt - withdrawn.etcdAt,
        knownMs: withdrawn.reportedAt - began,
      },
    ];
    for (const [what, one] of [
      ["the lease is revoked", revoked],
      ["the key is deleted", deleted],
    ] as const) {
      const gone = await workload.waitForEvent("delete", one.key, began);
      const back = await workload.waitForEvent("put", one.key, gone.etcdAt);
      // At the latest, the next renewal of the lease notices it.
      expectWithin((ttlSeconds * 1000) / 3 + 1500, back.reportedAt - tampered, "report that it is back");
      rows.push({ what, goneMs: back.etcdAt - gone.etcdAt, lagMs: back.reportedAt - back.etcdAt });
    }

    const expired = await workload.waitForEvent("delete", killed.key, began);
    expectReportedInTime(expired, began);
    rows.unshift({
      what: "a process is killed (SIGKILL)",
      lagMs: expired.reportedAt - expired.etcdAt,
      knownMs: expired.reportedAt - began,
    });

    const lapsed = await workload.waitForEvent("delete", frozen.key, began);
    const thawed = now();
    frozen.client.thaw();
    suspended.client.thaw();
    const again = await workload.waitForEvent("put", frozen.key, thawed);
    rows.push({
      what: "a process is suspended for longer than its TTL",
      knownMs: lapsed.reportedAt - began,
      backMs: again.reportedAt - thawed,
    });
    // It reports the missed changes now.
    workload.watchers.push(suspended);
    const { lists, staleMs } = await workload.check({
      mayBeDeleted: [revoked, deleted],
      mayLag: [suspended],
    });
    rows.push({ what: "a watcher is suspended for the same time", lists, staleMs });
    expect(workload.history.filter(({ key }) => key === another.key)).toEqual([]);
    await workload.stop();
    return rows;
  },
};

async function leaseOf(
  testbed: { etcdctl(...args: string[]): Promise<string> },
  key: string,
): Promise<string> {
  // JSON.parse would round the ID.
  const [, id = "0"] = /"lease":(\d+)/.exec(await testbed.etcdctl("get", key, "-w", "json")) ?? [];
  return BigInt(id).toString(16);
}
