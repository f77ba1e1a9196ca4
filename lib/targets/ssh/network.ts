/** Checks the addresses and ports of the machines. */
import { isIP } from "node:net";
import { votersOf, type ClusterState } from "../../changes/cluster-state";
import { movedPeerError } from "../../changes/guards";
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

/** Returns the strings that are IP addresses a member may use. This excludes e.g. link-local IPv6 addresses. */
const ipAddressesIn = (texts: readonly string[]): string[] =>
  texts.flatMap((text) => {
    const parsed = memberAddress.safeParse(text);
    return parsed.success && isIP(text) !== 0 ? parsed.data : [];
  });

const addressesOf = ({ members }: SshCluster): string[] => [
  ...new Set(members.flatMap(({ address, clientAddress = address }) => [address, clientAddress])),
];

export const portsOf = ({ members, ports }: SshCluster): (string | number)[] => [
  ports.client,
  ports.peer,
  ...(members[0]!.metricsUrl?.split(":").slice(-1) ?? []),
];

export const lookUp = (cluster: SshCluster): Call => ["look_up", ...addressesOf(cluster)];

function lookedUp(cluster: SshCluster, facts: Facts, address: string): string[] {
  if (isIP(address) !== 0) return [address];
  return words(facts[`resolved${addressesOf(cluster).indexOf(address)}`]).filter((word) => isIP(word) !== 0);
}

/**
 * Returns the IP addresses that a member's configured addresses resolve to, e.g. `etcd-1.internal` to `["10.0.0.11"]`.
 * Leaves out IP addresses that do not belong to the member's machine.
 */
export function resolveOwn(cluster: SshCluster, { machine }: Host, facts: Facts): Map<string, string[]> {
  // The kernel writes IPv6 addresses without colons.
  const ownIps = ipAddressesIn(words(facts["addresses"]).map((word) => word.replace(/\w{4}(?=\w)/g, "$&:")));
  return new Map(
    [machine.address, machine.clientAddress ?? machine.address].map((address) => {
      const found = ipAddressesIn(lookedUp(cluster, facts, address)).filter((ip) => ownIps.includes(ip));
      return [address, [...new Set(found)].sort()];
    }),
  );
}

const installedUrl = (fleet: Fleet, host: Host, variable: string): string | undefined => {
  const url = fleet.installedOn(host).variables.get(variable) ?? "";
  return URL.canParse(url) ? url : undefined;
};
const PEER_URL = "ETCD_INITIAL_ADVERTISE_PEER_URLS";

/** Checks that the member can listen on its addresses. */
export function* addressProblems({ cluster }: Fleet, host: Host, facts: Facts): Iterable<Problem> {
  const { address: peerAddress, sshHost = peerAddress } = host.machine;
  for (const [address, ownIps] of host.resolved) {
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
    } else if (ownIps.length === 0) {
      const resolved = found[0] === address ? "" : ` (${found[0]})`;
      const andSshHost = key === "address" ? `, and sshHost to ${sshHost}` : "";
      yield {
        message: `${address}${resolved} is not an address of this machine`,
        remedy: `set ${key} to one that \`ip address\` shows there${andSshHost}`,
      };
    }
  }
}

/**
 * Reports problems that keep a machine from connecting to its peers:
 * - it cannot resolve a peer's host name
 * - as a new member with TLS, it would connect from a source IP other than its member address, which peers may reject
 */
export function* routeProblems(
  { cluster }: Fleet,
  host: Host,
  facts: Facts,
  isNew: boolean,
): Iterable<Problem> {
  const ownIps = [...host.resolved.values()].flat();
  const others = cluster.members.filter(({ address }) => address !== host.machine.address);

  for (const { name, address } of others) {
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
    else if (isNew && cluster.tls !== undefined && ownIps.length > 0 && source && !ownIps.includes(source)) {
      yield {
        message: `connects to ${name} from ${source}, which etcd rejects unless the peer certificate names it`,
        remedy: `set address to ${source}, or give the route to ${address} the source ${ownIps[0]}`,
        isWarning: true,
      };
    }
  }
}

/** Throws if the user has changed the address of an existing member in `cluster.yaml`. */
export function refuseOtherAddress(fleet: Fleet): void {
  const { members } = fleet.record;
  for (const host of fleet.wanted.filter((machine) => fleet.installedOn(machine).data === "kept")) {
    const url = installedUrl(fleet, host, PEER_URL);
    if (url === undefined || addressOf(url).host === host.machine.address) continue;

    if (members.length === 0 || members.some(({ peerUrls }) => peerUrls.includes(url))) {
      // Otherwise, `up` would treat the machine as new, and move aside data that the quorum needs.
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

/** Returns the client URL of the member on the given machine, e.g. `https://10.0.0.5:2379`. */
export const clientUrlOf = ({ tls, ports }: SshCluster, { machine }: Host): string =>
  urlOf(tls === undefined ? "http" : "https", machine.clientAddress ?? machine.address, ports.client);

/**
 * Throws if the definition changes the client address or port of a running member. The member does not listen there
 * yet, so `up` would wrongly treat it as failed.
 */
export function refuseMovedClients(fleet: Fleet): void {
  const { running } = fleet;
  const moved = running.flatMap((host) => {
    const wanted = clientUrlOf(fleet.cluster, host);
    const old = addressOf(installedUrl(fleet, host, "ETCD_ADVERTISE_CLIENT_URLS") ?? wanted);
    const now = addressOf(wanted);
    if (old.host === now.host && old.port === now.port) return [];
    return { host, old, key: old.port === now.port ? "clientAddress" : "etcd.clientPort" };
  });
  if (moved[0] === undefined) return;

  const { host, old, key } = moved[0];
  const stops = moved.map((member) => `\`${member.host.connection.command} sudo systemctl stop etcd\``);
  const keepsQuorum = running.length - moved.length >= quorum(votersOf(fleet.record.members).length);
  throw new UsageError(
    `${key} cannot be changed while ${host.label} runs: its clients use ${urlHost(old.host)}:${old.port}`,
    {
      remedy: keepsQuorum
        ? `the others are a quorum: run ${joinAnd(stops)}, then the same command again`
        : `undo the change, or accept an outage: run ${quotedCommand("down")}, then ${quotedCommand("up")}`,
    },
  );
}

/** Throws if the definition changes the peer port of an existing cluster. */
export function refuseMovedPeers(fleet: Fleet, { listed }: ClusterState): void {
  // SSH clusters need their own check, because machines are matched to etcd's member list by address and port.
  const old = fleet.own
    .flatMap((host) => installedUrl(fleet, host, PEER_URL) ?? [])
    .filter((url) => listed.some(({ peerUrls }) => peerUrls.includes(url)))
    .find((url) => addressOf(url).port !== fleet.cluster.ports.peer);
  if (old !== undefined) throw movedPeerError(old);
}
