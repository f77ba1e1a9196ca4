import type { AwsState } from "../../aws/aws-state";
import { shell } from "../../network/namespace-shell";
import type { NetworkNamespace } from "../../network/network-namespace";
import { NameServer } from "./name-server";
import { nameServerConfig } from "./name-server-config";
import { packetFilter, parseRefusals, REFUSALS, RESOLVER_ADDRESS, type Refusal } from "./packet-filter";
import { connect, disconnect, existingPorts, createCable, portOf, removeCable } from "./router-ports";
import { vpcPlan, type PlannedInterface, type VpcPlan } from "./vpc-plan";

/**
 * Kernel settings for a router that answers ARP requests for other machines, and drops packets with a wrong source
 * address, as a VPC does by default
 * (https://docs.aws.amazon.com/vpc/latest/userguide/work-with-nat-instances.html#EIP_Disable_SrcDestCheck). Packets to
 * unknown addresses are routed to loopback, where the packet filter records them. Connection tracking is as loose as
 * possible, because a machine that has lost power reuses connections that the router still knows.
 */
const PREPARE = `
mkdir -p /run/netns
mount -t tmpfs -o mode=0755 tmpfs /run/netns
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1
ip route replace default dev lo table 100
ip rule add not iif lo priority 40000 lookup 100
nft "$1"
sysctl -qw net.netfilter.nf_conntrack_tcp_be_liberal=1
`;

/**
 * Drops all packets between pairs of addresses, including those of open connections. In a separate table, so that
 * changes of the VPC do not end partitions.
 */
const PARTITIONS = `
table ip partitions {
  set cut-off {
    type ipv4_addr . ipv4_addr
  }
  chain forward {
    type filter hook forward priority filter - 1; policy accept;
    ip saddr . ip daddr @cut-off drop
  }
}
`;

/** The router's own addresses, and routes for unused addresses of the VPC. */
const ROUTE = `
operator=$1 cidr=$2
shift 2
for address in "$operator" "$@"; do ip address replace "$address/32" dev lo; done
ip route replace "$cidr" dev lo src "$operator"
`;

/**
 * The emulator's VPC as a router in a network namespace, with subnets, route tables, security groups, DHCP and
 * private DNS names. Machines are other network namespaces, which {@link VpcNetwork.plugIn} connects to it.
 *
 * @example
 * const network = await VpcNetwork.create(namespace);
 * await network.update(await project.readBack());
 * await network.plugIn("etcd-0");
 */
export class VpcNetwork {
  private readonly nameServer: NameServer;
  private readonly unplugged = new Set<string>();
  private currentPlan: VpcPlan | undefined;
  /** Dropped packets that earlier versions of the packet filter have recorded. */
  private previousRefusals: readonly Refusal[] = [];

  private constructor(private readonly namespace: NetworkNamespace) {
    this.nameServer = new NameServer(namespace);
  }

  /**
   * Exits with its namespace. Create it before the machines' namespaces, whose names would otherwise be visible on the
   * host.
   */
  static async create(namespace: NetworkNamespace): Promise<VpcNetwork> {
    await shell(namespace, PREPARE, PARTITIONS);
    return new VpcNetwork(namespace);
  }

  /**
   * The current plan of the router.
   * @throws Error if no VPC exists yet
   */
  get plan(): VpcPlan {
    if (this.currentPlan === undefined) throw new Error("no VPC exists yet: deploy, then update the network");
    return this.currentPlan;
  }

  /** Updates the network from the state of AWS. Cables and partitions are kept. */
  async update(state: AwsState): Promise<void> {
    const plan = vpcPlan(state);
    await this.removeCablesBut(plan?.interfaces ?? []);
    if (plan === undefined) return;
    if (this.currentPlan !== undefined && this.currentPlan.cidr !== plan.cidr)
      throw new Error(`the VPC was ${this.currentPlan.cidr} and is ${plan.cidr} now: create a new network`);
    const { operatorAddress, cidr, resolverAddress } = plan;
    await shell(this.namespace, ROUTE, operatorAddress, cidr, resolverAddress, RESOLVER_ADDRESS);
    const refusals = await this.refusals();
    await shell(this.namespace, 'nft "$1"', packetFilter(plan));
    this.previousRefusals = refusals;
    this.currentPlan = plan;
    await this.nameServer.serve(nameServerConfig(plan));
  }

  /**
   * Creates the NIC of a machine, with the MAC address of its interface, and connects it unless its cable is
   * unplugged. Call it at each power-on.
   */
  async plugIn(machine: string): Promise<void> {
    const networkInterface = this.interfaceOf(machine);
    await createCable(this.namespace, networkInterface, machine);
    if (!this.unplugged.has(machine))
      await connect(this.namespace, networkInterface, this.plan.operatorAddress);
  }

  /** Disconnects the machine until it is plugged in again, even after a power-on. */
  async pullCable(machine: string): Promise<void> {
    const port = portOf(this.interfaceOf(machine));
    this.unplugged.add(machine);
    if ((await existingPorts(this.namespace)).includes(port)) await disconnect(this.namespace, port);
  }

  async plugCable(machine: string): Promise<void> {
    // After a power cut, the kernel removes the port in the background, so it must not be touched without need.
    if (!this.unplugged.delete(machine)) return;
    const networkInterface = this.interfaceOf(machine);
    if ((await existingPorts(this.namespace)).includes(portOf(networkInterface)))
      await connect(this.namespace, networkInterface, this.plan.operatorAddress);
  }

  /** Drops all packets between two machines, in both directions, including those of open connections. */
  async cutOff(machine: string, other: string): Promise<void> {
    const [one, two] = [this.interfaceOf(machine).address, this.interfaceOf(other).address];
    const pairs = `{ ${one} . ${two}, ${two} . ${one} }`;
    await shell(this.namespace, 'nft "$1"', `add element ip partitions cut-off ${pairs}`);
  }

  /** Ends all partitions. */
  async endPartitions(): Promise<void> {
    await shell(this.namespace, 'nft "$1"', "flush set ip partitions cut-off");
  }

  /** Packets that were dropped because of route tables or security groups, since the network was created. */
  async refusals(): Promise<Refusal[]> {
    const current = parseRefusals(await shell(this.namespace, "nft --json list sets"));
    const all = [...this.previousRefusals, ...current].map(
      (refusal) => [JSON.stringify(refusal), refusal] as const,
    );
    return [...new Map(all).values()];
  }

  /** One line about dropped packets. */
  describe({ reason, source, destination, port }: Refusal): string {
    const nameOf = (address: string): string =>
      this.plan.interfaces.find((one) => one.address === address)?.machine ?? address;
    return `${nameOf(source)} -> ${nameOf(destination)}, port ${port}: ${REFUSALS[reason]}`;
  }

  private interfaceOf(machine: string): PlannedInterface {
    const { interfaces } = this.plan;
    const found = interfaces.find((one) => one.machine === machine);
    if (found !== undefined) return found;
    const names = interfaces.flatMap((one) => one.machine ?? []).join(", ");
    throw new Error(
      `no instance of the member ${machine} has an interface; members with interfaces: ${names || "none"}`,
    );
  }

  private async removeCablesBut(interfaces: readonly PlannedInterface[]): Promise<void> {
    const expected = interfaces.map(portOf);
    const ports = await existingPorts(this.namespace);
    for (const port of ports.filter((one) => !expected.includes(one)))
      await removeCable(this.namespace, port);
  }
}
