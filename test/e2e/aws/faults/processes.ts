/** Processes and machines that are killed or hang. */
import { expect } from "vitest";
import { HANG_MS } from "../../../support/timeouts";
import type { Fault } from "./fault";

export const etcdKilled: Fault = {
  title: "the leader's etcd process is killed (kill -9)",
  async run({ lab, leader, causeFault, note }) {
    const machine = lab.machine(await leader());
    const restarts = () =>
      machine.run(["systemctl", "show", "etcd.service", "--property=NRestarts", "--value"]);
    const before = await restarts();
    await causeFault(() => machine.run(["systemctl", "kill", "--signal=KILL", "etcd.service"]));
    // `verify` could start after etcd is back, so check systemd's restart counter.
    await expect.poll(restarts, { timeout: HANG_MS }).not.toBe(before);
    note(`${machine.name}: systemd restarted etcd`);
  },
};

export const leaderFrozen: Fault = {
  title: "the leader's machine freezes, then resumes",
  async run({ lab, leader, causeFault, waitForReport, repair }) {
    const name = await leader();
    await causeFault(() => lab.machine(name).freeze());
    await waitForReport(name, /connects, but no response/);
    await repair(() => lab.machine(name).thaw());
  },
};
