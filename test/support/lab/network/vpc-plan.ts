/** Configuration of the VPC's router, derived from the state of AWS. */
import { formatIpv4 } from "../../../../lib/cluster/ipv4";
import type { AwsInstance, AwsRouteTable, AwsSecurityGroupRule, AwsState } from "../../aws/aws-state";
import { rangeOf } from "./addresses";

export interface VpcPlan {
  readonly region: string;
  readonly cidr: string;
  /** Address of the operator, in the VPC but outside of its subnets. */
  readonly operatorAddress: string;
  /** https://docs.aws.amazon.com/vpc/latest/userguide/AmazonDNS-concepts.html#AmazonDNS */
  readonly resolverAddress: string;
  /** Addresses of S3. The first one of the first range is the address that its host names resolve to. */
  readonly s3: { readonly address: string; readonly cidrs: readonly string[] };
  readonly subnets: readonly PlannedSubnet[];
  readonly interfaces: readonly PlannedInterface[];
  readonly rules: readonly PlannedRule[];
}

export interface PlannedSubnet {
  readonly id: string;
  readonly cidr: string;
  /** The router's address in the subnet. */
  readonly gateway: string;
  readonly hasRouteToS3: boolean;
}

export interface PlannedInterface {
  /** Name of the member; `null` for interfaces without an instance. */
  readonly machine: string | null;
  readonly address: string;
  readonly macAddress: string;
  readonly subnet: PlannedSubnet;
}

/** A rule of a security group, with the current addresses at both ends. */
export interface PlannedRule {
  readonly direction: "ingress" | "egress";
  /** Addresses of the interfaces in the group. */
  readonly members: readonly string[];
  readonly peers: readonly string[];
  /** TCP port. */
  readonly port: number;
}

/** Not the tag `etcd-member`, which the instance of an exchanged member no longer has. */
export function memberOf({ id, tags }: AwsInstance): string {
  const [name, cluster] = [tags["Name"], tags["etcd-cluster"]];
  if (name === undefined || cluster === undefined) throw new Error(`${id} is not an instance of a cluster`);
  return name.slice(cluster.length + 1);
}

/** Returns the plan for the VPC with interfaces; `undefined` if there is none yet. */
export function vpcPlan(state: AwsState): VpcPlan | undefined {
  const vpcId = state.subnets.find(({ id }) =>
    state.interfaces.some(({ subnetId }) => subnetId === id),
  )?.vpcId;
  const cidr = state.vpcs.find(({ id }) => id === vpcId)?.cidr;
  if (cidr === undefined) return undefined;
  const range = rangeOf(cidr);
  const s3 = state.prefixLists.find(({ name }) => /\.s3$/.test(name))!;
  const subnets = state.subnets
    .filter((subnet) => subnet.vpcId === vpcId)
    .map((subnet) => ({
      id: subnet.id,
      cidr: subnet.cidr,
      gateway: formatIpv4(rangeOf(subnet.cidr).first + 1),
      hasRouteToS3: hasRoute(subnet.id, s3.id, state),
    }));
  return {
    region: s3.name.split(".")[2]!,
    cidr,
    // The last address is the broadcast address.
    operatorAddress: formatIpv4(range.last - 1),
    resolverAddress: formatIpv4(range.first + 2),
    s3: { address: formatIpv4(rangeOf(s3.cidrs[0]!).first + 1), cidrs: s3.cidrs },
    subnets,
    interfaces: state.interfaces.map(({ id, instanceId, privateIp, macAddress, subnetId }) => {
      const instance = state.instances.find((one) => one.id === instanceId && one.interfaceIds[0] === id);
      const machine = instance === undefined ? null : memberOf(instance);
      return { machine, address: privateIp, macAddress, subnet: subnets.find((one) => one.id === subnetId)! };
    }),
    rules: rulesOf(state),
  };
}

/** Whether the subnet's route table has a route to a prefix list, through a gateway endpoint. */
function hasRoute(subnetId: string, prefixListId: string, { routeTables }: AwsState): boolean {
  const table: AwsRouteTable | undefined = routeTables.find(({ subnetIds }) => subnetIds.includes(subnetId));
  return table?.routes.some(({ destination }) => destination === prefixListId) === true;
}

/** The rules of all security groups with interfaces. */
function rulesOf({ securityGroups, interfaces, prefixLists }: AwsState): PlannedRule[] {
  const addressesIn = (groupId: string): string[] =>
    interfaces
      .filter(({ securityGroupIds }) => securityGroupIds.includes(groupId))
      .map(({ privateIp }) => privateIp);
  const peersOf = ({ cidr, securityGroupId, prefixListId }: AwsSecurityGroupRule): readonly string[] => {
    if (cidr !== null) return [cidr];
    if (securityGroupId !== null) return addressesIn(securityGroupId);
    return prefixLists.find(({ id }) => id === prefixListId)?.cidrs ?? [];
  };
  return securityGroups.flatMap(({ id, name, rules }) => {
    const members = addressesIn(id);
    if (members.length === 0) return [];
    return rules.flatMap((rule) => {
      const { direction, protocol, fromPort: port } = rule;
      if (protocol !== "tcp" || port === null || port !== rule.toPort)
        throw new Error(`the lab only supports rules for one TCP port: ${name}, ${rule.id}`);
      const peers = peersOf(rule);
      return peers.length === 0 ? [] : [{ direction, members, peers, port }];
    });
  });
}
