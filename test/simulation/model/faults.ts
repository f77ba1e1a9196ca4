/** What can happen to the machines, between runs or during one. */
import fc from "fast-check";
import type { Authentication } from "../../../lib/backups/auth-buckets";
import { Cluster, type Host, type Network } from "./cluster";
import { answerOf } from "./requests";
import { enableAuth, toggleUser } from "./users";

type Faults = Record<string, (host: Host, network: Network) => unknown>;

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
} satisfies Faults;

/** An old disk takes the place of a member's disk. */
const OLD_LOGS = {
  "return a removed member's log": (host, { current }) => {
    if (current !== undefined) returnDisk(host, current, `former ${host.name}@${current.key}`);
  },
  "return a log from before a restore": returnOldCluster,
  // Its peers reject it, so etcd runs and waits.
  "boot with a log from before a restore": (host) => {
    if (!returnOldCluster(host)) return;
    const { settings } = host.folder!;
    host.process = { data: host.disk!, settings, startedAt: Date.now(), isFromBoot: true, isFrozen: false };
  },
} satisfies Faults;

/** These leave a running member running. */
const BLOCKERS = {
  "unmount the disk": (host) => (host.blocker = "its disk is not mounted"),
  "forbid the binary": (host) => (host.blocker = "its binary cannot run"),
} satisfies Faults;

/** An administrator changes the users, which only a cluster with a quorum acknowledges. */
const USER_CHANGES = {
  "change a user": (_, network) => changeUsers(network, toggleUser),
  "revoke a watch": ({ process }, network) =>
    changeUsers(network, (users) => {
      network.current!.watchMark = Date.now();
      // Learners refuse watches: `newStreamInterceptor` in etcd's v3rpc/interceptor.go.
      if (process !== undefined && network.current!.entry(process.data.id)?.isLearner === false) {
        process.hasOldWatch = true;
      }
      return users;
    }),
  "enable authentication": (_, network) => changeUsers(network, enableAuth),
} satisfies Faults;

function changeUsers(network: Network, change: (users: Authentication) => Authentication): void {
  network.pass(0);
  const { current } = network;
  if (current === undefined || !network.isServing(current) || !network.hasConnectedMajority(current)) return;
  current.users = change(current.users);
  network.pass(0);
}

/** @returns false if the machine has never been in a cluster, and so has no old disk */
function returnDisk(host: Host, cluster: Cluster, id: string): boolean {
  if (host.wasReady !== true) return false;
  host.process = undefined;
  host.disk = { cluster, id, revision: 0, version: 0, hasReturned: true };
  return true;
}

function returnOldCluster(host: Host): boolean {
  const cluster = new Cluster("before a restore", [host.name], "", 0);
  return returnDisk(host, cluster, cluster.entries[0]!.id);
}

export type FaultKind =
  keyof typeof FAULTS | keyof typeof OLD_LOGS | keyof typeof BLOCKERS | keyof typeof USER_CHANGES;

export interface Fault {
  readonly fault: FaultKind;
  /** Index among the machines that have files or a process. */
  readonly machine: number;
}

export const faultOf = (kinds: readonly FaultKind[]): fc.Arbitrary<Fault> =>
  fc.record({ fault: fc.constantFrom(...kinds), machine: fc.nat(5) }, { noNullPrototype: true });

/** The faults that do not block a member. */
export const ALL_FAULTS = Object.keys(FAULTS) as FaultKind[];
export const OLD_LOG_FAULTS = Object.keys(OLD_LOGS) as FaultKind[];
export const BLOCKER_FAULTS = Object.keys(BLOCKERS) as FaultKind[];

/** @returns a line for the trace */
export function inject({ fault, machine }: Fault, network: Network): string {
  const hosts = [...network.hosts.values()].filter(({ process, disk }) => (process ?? disk) !== undefined);
  const host = hosts[machine % hosts.length];
  if (host === undefined) return `${fault}: no member`;
  const faults: Faults = { ...FAULTS, ...OLD_LOGS, ...BLOCKERS, ...USER_CHANGES };
  faults[fault]!(host, network);
  return fault === "down" || fault in USER_CHANGES ? fault : `${host.name}: ${fault}`;
}
