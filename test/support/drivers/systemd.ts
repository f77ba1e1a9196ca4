import { MACHINE } from "../../../lib/rendering/machine-layout";
import type { Machine } from "../lab/hypervisor/machine";
import type { Driver, Member } from "./driver";

/** The part of a driver that is the same for all machines that run etcd.service. */
export function systemdDriver(
  machineOf: (member: Member) => Machine,
  machines: () => readonly Machine[],
): Pick<Driver, "endpoints" | "countProcesses" | "damage" | "freeze"> {
  const run = async (member: Member, commands: string): Promise<void> => {
    await machineOf(member).run(["/bin/sh", "-euc", commands]);
  };
  return {
    endpoints: (members) => members.map((member) => `https://${machineOf(member).address}:2379`),
    async countProcesses() {
      const on = machines().filter(({ isOn }) => isOn);
      const found = await Promise.all(on.map((machine) => machine.exec(["pgrep", "-x", "etcd"])));
      return found.filter(({ exitCode }) => exitCode === 0).length;
    },
    damage: (member, commands) => run(member, `systemctl stop etcd; cd ${MACHINE.dataDir}; ${commands}`),
    freeze: (member) => run(member, "systemctl kill --signal=STOP etcd"),
  };
}
