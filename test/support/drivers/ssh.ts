import { TIMEOUT } from "../lab/ssh/expectations";
import { OPERATOR_ADDRESS, type SshLab } from "../lab/ssh/ssh-lab";
import { indexOf, isRenamed, type Driver, type Member } from "./driver";
import { systemdDriver } from "./systemd";

export const machineName = (member: Member): string => `etcd0${indexOf(member) + 1}`;

/** @param booted names of the lab's machines */
export function sshDriver(lab: SshLab, booted: readonly string[] = []): Driver {
  const machines = new Set(booted);
  const nameOf = (member: Member): string => `${machineName(member)}${isRenamed(member) ? "-new" : ""}`;
  return {
    ...systemdDriver(
      (member) => lab.machine(machineName(member)),
      () => [...machines].map((name) => lab.machine(name)),
    ),
    target: "ssh",
    folder: lab.folder,
    tls: lab.tls,
    wrap: (words) => lab.host.namespace.command(words, lab.folder),
    timeout: TIMEOUT,
    nameOf,
    async define({ members, settings = {}, etcd, auth, clients }) {
      const missing = members.map(machineName).filter((name) => !machines.has(name));
      await lab.add(...missing);
      for (const name of missing) machines.add(name);
      const placed = members.map((one) => ({ name: nameOf(one), address: lab.address(machineName(one)) }));
      await lab.define({ members: placed, settings, etcd, auth, clients });
    },
    start: (words) => lab.start(words),
    fingerprint: () => lab.fingerprint([...machines].filter((name) => lab.machine(name).isOn)),
    async setReachable(isReachable) {
      const rules = isReachable ? [] : [`ip saddr ${OPERATOR_ADDRESS} reject`];
      for (const name of machines) await lab.firewall(name, ...rules);
    },
  };
}
