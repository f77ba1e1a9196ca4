import { expect } from "vitest";
import type { Scenario } from "../scenario";
import { now } from "../support/protocol";
import { Workload } from "../support/workload";

/**
 * Watchers connect to another member before the compaction. Therefore one watcher is suspended, too, and another one
 * only has the endpoint of the frozen member.
 */
export const compaction: Scenario = {
  title: "the history is compacted while a watch is interrupted",
  run: async (testbed) => {
    const [first, second, third] = testbed.members;
    await testbed.makeLeader(first!);
    const workload = await Workload.start(testbed, "compaction");
    const suspended = await workload.watch(workload.startClient(), `${workload.name} suspended`, 2);
    const limited = await workload.watch(workload.startClient(), `${workload.name} limited`, 0, [
      third!.endpoint,
    ]);
    suspended.client.freeze();
    third!.freeze();
    await workload.makeChanges(0);
    await workload.makeChanges(1);
    const { revision } = testbed.recorder.history.at(-1)!;
    await testbed.etcdctl("compact", String(revision), `--endpoints=${second!.endpoint}`);
    const began = now();
    suspended.client.thaw();
    await workload.makeChanges();
    const writtenMs = now() - began;
    await workload.catchUp([suspended]);
    const ended = now();
    await testbed.repair();
    workload.watchers.push(suspended, limited);
    const backMs = (await workload.waitForWatchers({ isStale: false })) - ended;
    const outcome = await workload.check({ mayLag: [suspended, limited] });
    expect(outcome.lists).toBeGreaterThan(0);
    await workload.stop();
    return [{ what: "the history is compacted while a watch is interrupted", ...outcome, writtenMs, backMs }];
  },
};
