/** What can happen to the machines, between runs or during one. */
import fc from "fast-check";
import type { Host, Network } from "./cluster";
import { answerOf } from "./requests";

const FAULTS = {
  crash: (host) => (host.process = undefined),
  freeze: ({ process }) => process && Object.assign(process, { isFrozen: true, lastAnswer: undefined }),
  "hang the disk": ({ name, process }, network) =>
    process && Object.assign(process, { lastAnswer: answerOf(network, name), isFrozen: true }),
  thaw: ({ process }) => process && (process.isFrozen = false),
  "delete the data while it runs": (host) => (host.disk = undefined),
  "lose the data": (host) => (host.process = host.disk = undefined),
  "lose the folder": (host) => {
    host.process = host.disk = host.folder = undefined;
    host.wasReady = false;
  },
  "damage the data": (host) => {
    host.process = undefined;
    if (host.disk !== undefined) host.disk.isDamaged = true;
  },
  // Only a majority can show which data is correct.
  "corrupt the data": ({ process }, network) => {
    const { cluster, id = "" } = process?.data ?? {};
    if (cluster === undefined || cluster.voters.length < 3 || cluster.alarms.length > 0) return;
    if (!cluster.entries.every((one) => network.isConnected(one) && !one.isLearner && one.hasJoined)) return;
    process!.data.isCorrupt = true;
    cluster.alarms = [id];
  },
  down: (_, network) => network.hosts.forEach((host) => (host.process = undefined)),
} satisfies Record<string, (host: Host, network: Network) => unknown>;

export type FaultKind = keyof typeof FAULTS;

export interface Fault {
  readonly fault: FaultKind;
  /** Index among the machines that have files or a process. */
  readonly machine: number;
}

export const faultOf = (kinds: readonly FaultKind[]): fc.Arbitrary<Fault> =>
  fc.record({ fault: fc.constantFrom(...kinds), machine: fc.nat(5) }, { noNullPrototype: true });

export const ALL_FAULTS = Object.keys(FAULTS) as FaultKind[];

/** @returns a line for the trace */
export function inject({ fault, machine }: Fault, network: Network): string {
  const hosts = [...network.hosts.values()].filter(({ process, disk }) => (process ?? disk) !== undefined);
  const host = hosts[machine % hosts.length];
  if (host === undefined) return `${fault}: no member`;
  FAULTS[fault](host, network);
  return fault === "down" ? fault : `${host.name}: ${fault}`;
}
