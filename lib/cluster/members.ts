import { joinAnd } from "../common/messages";
import { failureTolerance, type AwsCluster, type AwsSubnet, type Cluster, type Member } from "./cluster";
import type { ParsedAws, ParsedDefinition } from "./definition";
import { contains, formatCidr, formatIpv4, parseIpv4, subRange, validRange, type Ipv4Range } from "./ipv4";

const DEFAULT_VPC_CIDR = "10.40.0.0/16";
// https://docs.aws.amazon.com/vpc/latest/userguide/subnet-sizing.html
const SMALLEST_SUBNET_PREFIX = 28;

const DEFAULT_ZONES = ["a", "b", "c"];

/**
 * Letters of the default availability zones in regions where new AWS accounts lack zone a, b or c. Because an account
 * may lack these zones too, the Terraform plan checks them: see `lib/constructs/plan-checks/zone-checks.ts`.
 * @see https://github.com/aws-cloudformation/cfn-lint/pull/1447 (`aws ec2 describe-availability-zones` in each region)
 * @see https://github.com/eksctl-io/eksctl/pull/3920 (cn-north-1)
 */
const OTHER_ZONES: Readonly<Record<string, readonly string[]>> = {
  "ap-northeast-1": ["a", "c", "d"],
  "ca-central-1": ["a", "b", "d"],
  "cn-north-1": ["a", "b", "d"],
};

/** Offset of the first default member address in a subnet, as in `10.40.0.10`: easy to recognize, and not reserved. */
const FIRST_HOST = 10;
/**
 * Offset at which the members' default IP addresses start in a /27 or /28 subnet, e.g. 10.0.0.4 in 10.0.0.0/28. It is
 * the lowest offset that AWS allows, because a /28 has only 11 usable addresses.
 */
const FIRST_HOST_OF_A_SMALL_SUBNET = 4;

interface NamedMember {
  readonly name: string;
  readonly address: string | undefined;
}

/** Returns the members' names and addresses. If the definition has only a count, the names are `etcd-0`, `etcd-1`, … */
export function namedMembers({ members }: Pick<ParsedDefinition, "members">): NamedMember[] {
  if (typeof members !== "number") return members.map(({ name, address }) => ({ name, address }));
  return Array.from({ length: members }, (_, index) => ({ name: `etcd-${index}`, address: undefined }));
}

/** Returns the CIDR of the VPC to create; undefined if the cluster uses an existing VPC. */
export function newVpcCidr(aws: ParsedAws): string | undefined {
  return aws.network.vpcId === undefined ? (aws.network.cidr ?? DEFAULT_VPC_CIDR) : undefined;
}

/**
 * Whether AWS Session Manager is enabled for the members. The default is true for a new VPC, because the post-deploy
 * health check has no other route into that VPC.
 */
export const usesSessionManager = ({ sessionManager, network }: ParsedAws): boolean =>
  sessionManager ?? network.vpcId === undefined;

/**
 * CIDR of the subnet for the NAT gateway of a new VPC: the last /28, which is the smallest subnet that AWS allows.
 *
 * @param vpcCidr a valid range
 */
export function natSubnetCidr(vpcCidr: string): string {
  const vpc = validRange(vpcCidr);
  const subnets = 2 ** (SMALLEST_SUBNET_PREFIX - vpc.prefixLength);
  return formatCidr(subRange(vpc, SMALLEST_SUBNET_PREFIX, subnets - 1));
}

/**
 * Returns the members' subnets from `aws.network.subnets`. If that is not set, returns three default subnets in
 * different availability zones for a new VPC, and none for an existing VPC.
 */
export function awsSubnets(aws: ParsedAws): AwsSubnet[] {
  const given = aws.network.subnets;
  if (given !== undefined) {
    return given.map(({ id, cidr, availabilityZone }) => ({ id, cidr, availabilityZone }));
  }
  const cidr = newVpcCidr(aws);
  if (cidr === undefined) return [];
  const vpc = validRange(cidr);
  const prefixLength = vpc.prefixLength <= 20 ? 24 : SMALLEST_SUBNET_PREFIX;
  return (OTHER_ZONES[aws.region] ?? DEFAULT_ZONES).map((zone, index) => ({
    id: undefined,
    cidr: formatCidr(subRange(vpc, prefixLength, index)),
    availabilityZone: `${aws.region}${zone}`,
  }));
}

interface PlacedMember extends NamedMember {
  readonly subnet: AwsSubnet;
  readonly range: Ipv4Range;
  readonly resolvedAddress: string;
}

/**
 * Assigns a subnet and an IP address to each member on AWS. Members without a configured address are spread over the
 * subnets round-robin.
 */
export function placedMembers(definition: ParsedDefinition, aws: ParsedAws): PlacedMember[] {
  const subnets = awsSubnets(aws);
  return namedMembers(definition).flatMap((member, index) => {
    const inTurn = subnets[index % Math.max(1, subnets.length)];
    const subnet = subnets.find((candidate) => isInSubnet(member.address, candidate)) ?? inTurn;
    // The default subnets of a VPC that is too small are invalid.
    if (subnet === undefined) return [];

    const range = validRange(subnet.cidr);
    const firstHost = isSmall(range) ? FIRST_HOST_OF_A_SMALL_SUBNET : FIRST_HOST;
    const counted = range.first + firstHost + Math.floor(index / subnets.length);
    return [{ ...member, subnet, range, resolvedAddress: member.address ?? formatIpv4(counted) }];
  });
}

function isInSubnet(text: string | undefined, { cidr }: AwsSubnet): boolean {
  const address = parseIpv4(text ?? "");
  return address.ok && contains(validRange(cidr), address.value);
}

function isSmall({ prefixLength }: Ipv4Range): boolean {
  return prefixLength > 26;
}

/**
 * Returns the IP addresses to reserve for etcd members in a subnet, so that AWS does not assign them to anything else.
 * `range` is a small CIDR for current and future members, e.g. `10.40.0.8/29`. `others` lists member addresses outside
 * that CIDR.
 */
export function memberAddresses(
  { members }: AwsCluster,
  { cidr }: AwsSubnet,
): { range: string; others: string[] } {
  const subnet = validRange(cidr);
  // .8 to .15, or .4 to .7. AWS uses none of them itself.
  const defaults = subRange(subnet, isSmall(subnet) ? 30 : 29, 1);
  const others = members.filter((member) => {
    const address = parseIpv4(member.address);
    return member.subnet.cidr === cidr && address.ok && !contains(defaults, address.value);
  });
  return { range: formatCidr(defaults), others: others.map(({ address }) => address) };
}

/** Where a member accepts connections. */
export interface Listener {
  readonly address: string;
  readonly clientAddress?: string | undefined;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly metricsPort: number | undefined;
}

/** Returns the address and ports of a local member: the ports in the definition plus `index * portStep`. */
export function localPorts(definition: ParsedDefinition, index: number): Listener {
  const { address, clientPort, peerPort, portStep } = definition.local;
  const step = index * portStep;
  const metricsPort = definition.etcd.metricsPort;
  return {
    address,
    clientPort: clientPort + step,
    peerPort: peerPort + step,
    metricsPort: metricsPort === undefined ? undefined : metricsPort + step,
  };
}

/** The name and index (0, 1, …) of a member of a local cluster. The index determines the member's port numbers. */
export type MemberIndex = Pick<Member, "name" | "index">;

/**
 * Returns each local member's index, which determines its ports. Members keep their index when others are added or
 * removed. A new name gets the lowest unused index.
 *
 * @param known the cluster's existing members, with their indexes
 */
export function localIndexes(names: readonly string[], known: readonly MemberIndex[]): number[] {
  const used = new Set(known.map(({ index }) => index));
  return names.map((name) => {
    const existing = known.find((member) => member.name === name);
    if (existing !== undefined) return existing.index;

    let free = 0;
    while (used.has(free)) free += 1;
    used.add(free);
    return free;
  });
}

/** Returns a warning if the number of members is even. */
export function evenCountWarning({ name, members: { length } }: Cluster): string | undefined {
  if (length % 2 === 1) return undefined;
  const risk =
    length === 2
      ? "if either fails, the quorum is lost"
      : `they tolerate no more failures than ${length - 1}`;
  return `${name} has ${length} members: ${risk}. Add a member when you can`;
}

/**
 * Returns a warning if the failure of one availability zone would lose the quorum. Clusters of one or two members get
 * no warning, because no choice of zones would help them.
 */
export function zoneWarning({ members }: AwsCluster): string | undefined {
  const zones = members.map(({ subnet }) => subnet.availabilityZone);
  const critical = zones.find(
    (zone) => zones.filter((other) => other === zone).length > failureTolerance(members.length),
  );
  if (critical === undefined || failureTolerance(members.length) === 0) return undefined;
  const names = members.flatMap(({ name }, index) => (zones[index] === critical ? [name] : []));
  const remedy = members.length === 4 ? "Use five members, and three zones" : "Use three zones";
  return `${joinAnd(names)} are in the same availability zone: if it fails, the quorum is lost. ${remedy} in aws.network.subnets`;
}
