import { shell } from "../../network/namespace-shell";
import type { NetworkNamespace } from "../../network/network-namespace";
import { rangeOf } from "./addresses";
import type { PlannedInterface } from "./vpc-plan";

/** MTU of all network interfaces: https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/network_mtu.html */
export const MTU_BYTES = 9001;

/** Name of the first interface on Nitro-based instances. */
export const NIC = "ens5";

export const PORT_PREFIX = "vpc-";

/** The router's end of an interface's cable. Linux allows names of up to 15 characters. */
export function portOf({ address }: { readonly address: string }): string {
  return `${PORT_PREFIX}${rangeOf(address).first.toString(16).padStart(8, "0")}`;
}

/**
 * Creates a cable for a machine, without connecting it. The router answers ARP requests for all other addresses in the
 * subnet, so that it also gets packets to neighbors, as in a VPC. It answers immediately, because the kernel waits up
 * to 0.8 s by default.
 */
const CREATE = `
port=$1 machine=$2 mac=$3 gateway=$4
ip link delete "$port" 2>/dev/null || true
ip link add "$port" mtu ${MTU_BYTES} type veth peer name ${NIC} address "$mac" mtu ${MTU_BYTES} netns "$machine"
ip link set "$port" alias "$machine"
ip address add "$gateway" dev "$port" noprefixroute
echo 0 >"/proc/sys/net/ipv4/neigh/$port/proxy_delay"
echo 1 >"/proc/sys/net/ipv4/conf/$port/proxy_arp"
`;

/** Adds the route again, because the kernel removes routes of interfaces that are down. */
const CONNECT = `
port=$1 address=$2 operator=$3
ip link set "$port" up
ip route replace "$address/32" dev "$port" src "$operator"
`;

/** Replaces a port that an earlier machine of this name has left. */
export async function createCable(
  namespace: NetworkNamespace,
  networkInterface: PlannedInterface,
  machine: string,
): Promise<void> {
  const { macAddress, subnet } = networkInterface;
  const gateway = `${subnet.gateway}/${rangeOf(subnet.cidr).prefixLength}`;
  await shell(namespace, CREATE, portOf(networkInterface), machine, macAddress, gateway);
}

export async function connect(
  namespace: NetworkNamespace,
  networkInterface: PlannedInterface,
  operatorAddress: string,
): Promise<void> {
  await shell(namespace, CONNECT, portOf(networkInterface), networkInterface.address, operatorAddress);
}

/** The machine's NIC loses its carrier. */
export async function disconnect(namespace: NetworkNamespace, port: string): Promise<void> {
  await shell(namespace, 'ip link set "$1" down', port);
}

/** Removes the cable, if it exists. */
export async function removeCable(namespace: NetworkNamespace, port: string): Promise<void> {
  await shell(namespace, 'ip link delete "$1" 2>/dev/null || true', port);
}

/** Names of the existing ports. */
export async function existingPorts(namespace: NetworkNamespace): Promise<string[]> {
  const links = JSON.parse(await shell(namespace, "ip -json link show")) as { ifname: string }[];
  return links.map(({ ifname }) => ifname).filter((name) => name.startsWith(PORT_PREFIX));
}
