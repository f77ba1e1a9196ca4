/** Checks the addresses and ports of the machines. */
import { isIP } from "node:net";
import { movedPeerError } from "../../changes/guards";
import { votersOf, type ClusterState } from "../../changes/cluster-state";
import { addressOf } from "../../client";
import { memberAddress, urlHost, urlOf } from "../../cluster/addresses";
import { quorum, type SshCluster } from "../../cluster/cluster";
import { quotedCommand } from "../../common/advice";
import { UsageError } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { isLoopback } from "../../verification/addresses";
import type { Fleet } from "./fleet";
import type { Call, Facts, Host, Problem } from "./host";

const words = (text = ""): string[] => text.split(/\s+/).filter((word) => word !== "");

/** Leaves out all other words, and addresses on which a member cannot listen. */
const ipAddressesIn = (texts: readonly string[]): string[] =>
  texts.flatMap((text) => {
    const parsed = memberAddress.safeParse(text);
    return parsed.success && isIP(text) !== 0 ? parsed.data : [];
  });

const addressesOf = ({ members }: SshCluster): string[] => [
  ...new Set(members.flatMap(({ address, clientAddress = address }) => [address, clientAddress])),
];

export const lookUp = (cluster: SshCluster): Call => ["look_up", ...addressesOf(cluster)];

function lookedUp(cluster: SshCluster, facts: Facts, address: string): string[] {
  if (isIP(address) !== 0) return [address];
  return words(facts[`resolved${addressesOf(cluster).indexOf(address)}`]).filter((word) => isIP(word) !== 0);
}

/** The machine's own IP addresses for the member's `address` and `clientAddress`. */
export function resolveOwn(cluster: SshCluster, { machine }: Host, facts: Facts): Map<string, string[]> {
  // The kernel writes IPv6 addresses without colons.
  const own = ipAddressesIn(words(facts["addresses"]).map((word) => word.replace(/\w{4}(?=\w)/g, "$&:")));
  return new Map(
    [machine.address, machine.clientAddress ?? machine.address].map((address) => {
      const found = ipAddressesIn(lookedUp(cluster, facts, address)).filter((one) => own.includes(one));
      return [address, [...new Set(found)].sort()];
    }),
  );
}

const installedUrl = (fleet: Fleet, host: Host, variable: string): string | undefined => {
  const url = fleet.installedOn(host).variables.get(variable) ?? "";
  return URL.canParse(url) ? url : undefined;
};
const PEER_URL = "ETCD_INITIAL_ADVERTISE_PEER_URLS";

export function* addressProblems(fleet: Fleet, host: Host, facts: Facts, isNew: boolean): Iterable<Problem> {
  const { cluster } = fleet;
  const { address: peerAddress, sshHost = peerAddress } = host.machine;
  for (const [address, own] of host.resolved) {
    const key = address === peerAddress ? "address" : "clientAddress";
    const found = lookedUp(cluster, facts, address);
    const loopback = found.find(isLoopback);
    if (loopback === address) {
      yield {
        message: `${address} is a loopback address`,
        remedy: `set ${key} to one that the others can reach`,
      };
    } else if (loopback !== undefined) {
      yield {
        message: `${address} resolves to the loopback address ${loopback} on this machine`,
        remedy: `remove the name from that line of /etc/hosts, or set ${key} to an IP address`,
      };
    } else if (found.length === 0) {
      yield {
        message: `cannot resolve ${address}`,
        remedy: "add it to DNS, or to /etc/hosts on all machines",
      };
    } else if (own.length === 0) {
      yield {
        message: `${address}${found[0] === address ? "" : ` (${found[0]})`} is not an address of this machine`,
        remedy: `set ${key} to one that \`ip address\` shows there${key === "address" ? `, and sshHost to ${sshHost}` : ""}`,
      };
    }
  }
  const own = [...host.resolved.values()].flat();
  for (const { name, address } of cluster.members.filter((member) => member.address !== peerAddress)) {
    const route = facts[`route${addressesOf(cluster).indexOf(address)}`] ?? "";
    const [source] = ipAddressesIn(words(/ src (\S+)/.exec(route)?.[1]));
    if (lookedUp(cluster, facts, address).length === 0) {
      yield {
        message: `cannot resolve ${address}, the address of ${name}`,
        remedy: "add it to DNS, or to /etc/hosts on all machines",
        isWarning: !isNew,
      };
    }
    // See `checkCertSAN` in https://github.com/etcd-io/etcd/blob/release-3.6/client/pkg/transport/listener_tls.go.
    else if (isNew && cluster.tls !== undefined && own.length > 0 && source && !own.includes(source)) {
      yield {
        message: `connects to ${name} from ${source}, which etcd rejects unless the peer certificate names it`,
        remedy: `set address to ${source}, or give the route to ${address} the source ${own[0]}`,
        isWarning: true,
      };
    }
  }
}

/** It would count as a new machine, and its data would be set aside while the quorum still depends on it. */
export function refuseOtherAddress(fleet: Fleet): void {
  const { members } = fleet.record;
  for (const host of fleet.wanted.filter((one) => fleet.installedOn(one).data === "kept")) {
    const url = installedUrl(fleet, host, PEER_URL);
    if (url === undefined || addressOf(url).host === host.machine.address) continue;
    if (members.length === 0 || members.some(({ peerUrls }) => peerUrls.includes(url))) {
      throw new UsageError(
        `${host.label} has the data of the member at ${addressOf(url).host}, whose address cannot be changed`,
        {
          remedy: [
            `undo the change; or remove the member, run ${quotedCommand("up")}, and add it with the new address`,
            `if the others have no quorum, run ${quotedCommand("restore")}, and then the undo that it prints, which has the present data`,
          ].join("\n"),
        },
      );
    }
  }
}

/** Where the definition, or for a former machine the record, expects its member. */
export const clientUrlOf = ({ tls, ports }: SshCluster, { machine }: Host): string =>
  urlOf(tls === undefined ? "http" : "https", machine.clientAddress ?? machine.address, ports.client);

/** A member that runs at a different client URL would count as failed. */
export function refuseMovedClients(fleet: Fleet): void {
  const { running } = fleet;
  const moved = running.flatMap((host) => {
    const wanted = clientUrlOf(fleet.cluster, host);
    const [old, now] = [
      addressOf(installedUrl(fleet, host, "ETCD_ADVERTISE_CLIENT_URLS") ?? wanted),
      addressOf(wanted),
    ];
    if (old.host === now.host && old.port === now.port) return [];
    return { host, old, key: old.port === now.port ? "clientAddress" : "etcd.clientPort" };
  });
  if (moved[0] === undefined) return;
  const { host, old, key } = moved[0];
  const stops = moved.map((one) => `\`${one.host.connection.command} sudo systemctl stop etcd\``);
  throw new UsageError(
    `${key} cannot be changed while ${host.label} runs: its clients use ${urlHost(old.host)}:${old.port}`,
    {
      remedy:
        running.length - moved.length >= quorum(votersOf(fleet.record.members).length)
          ? `the others are a quorum: run ${joinAnd(stops)}, then the same command again`
          : `undo the change, or accept an outage: run ${quotedCommand("down")}, then ${quotedCommand("up")}`,
    },
  );
}

/** The members would not be recognized in the member list, so the guards could miss this. */
export function refuseMovedPeers(fleet: Fleet, { listed }: ClusterState): void {
  const old = fleet.own
    .flatMap((host) => installedUrl(fleet, host, PEER_URL) ?? [])
    .filter((url) => listed.some(({ peerUrls }) => peerUrls.includes(url)))
    .find((url) => addressOf(url).port !== fleet.cluster.ports.peer);
  if (old !== undefined) throw movedPeerError(old);
}
