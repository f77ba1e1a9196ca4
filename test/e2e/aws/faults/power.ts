/** Power failures and reboots. */
import { expect } from "vitest";
import { HANG_MS } from "../../../support/timeouts";
import type { Fault } from "./fault";

const OFF = /no connection within/;

export const rebooted: Fault = {
  title: "the leader's machine reboots (systemctl reboot)",
  async run({ lab, leader, causeFault, note }) {
    const machine = lab.machine(await leader());
    const bootId = () => machine.run(["cat", "/proc/sys/kernel/random/boot_id"]);
    const before = await bootId();
    await causeFault(() => machine.exec(["systemctl", "reboot"]));
    // `verify` could start after the machine is back, so check its boot ID.
    await expect.poll(() => bootId().catch(() => before), { timeout: HANG_MS }).not.toBe(before);
    note(`${machine.name}: rebooted`);
  },
};

export const powerCut: Fault = {
  title: "one machine loses power, then boots again",
  async run({ lab, followers, causeFault, waitForReport, repair }) {
    const [name = ""] = await followers();
    await causeFault(() => lab.machine(name).cutPower());
    await waitForReport(name, OFF);
    await repair(() => lab.machine(name).powerOn());
  },
};

export const twoOfThreeLost: Fault = {
  title: "two of three machines lose power, then boot again",
  async run({ lab, leader, followers, causeFault, waitForReport, repair }) {
    const remaining = await leader();
    const names = await followers();
    await causeFault(() => Promise.all(names.map((name) => lab.machine(name).cutPower())));
    for (const name of names) await waitForReport(name, OFF, { broken: names });
    await waitForReport(remaining, /no leader|no quorum/);
    await repair(() => Promise.all(names.map((name) => lab.machine(name).powerOn())));
  },
};

export const allOff: Fault = {
  title: "all machines are shut down, then started again",
  async run({ lab, causeFault, waitForReport, repair }) {
    await causeFault(() => Promise.all(lab.machines.map((machine) => machine.powerOff())));
    const broken = lab.machines.map(({ name }) => name);
    for (const name of broken) await waitForReport(name, OFF, { broken });
    await repair(() => Promise.all(lab.machines.map((machine) => machine.powerOn())));
  },
};
