import { SecurityGroup as AwsSecurityGroup } from "@cdktf/provider-aws/lib/security-group";
import { VpcSecurityGroupEgressRule } from "@cdktf/provider-aws/lib/vpc-security-group-egress-rule";
import { VpcSecurityGroupIngressRule } from "@cdktf/provider-aws/lib/vpc-security-group-ingress-rule";
import { Token } from "cdktf";
import { Construct } from "constructs";
import type { AwsCluster } from "../cluster/cluster";
import { CLIENT_PORT, PEER_PORT } from "../cluster/members";
import type { Network } from "./network";
import { tagsFor } from "./tags";

export const HTTPS_PORT = 443;

/** https://docs.aws.amazon.com/vpc/latest/userguide/vpc-cidr-blocks.html */
const PRIVATE_RANGES = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"];

/** Source or destination of a rule. */
type Peer =
  | { readonly cidrIpv4: string }
  | { readonly referencedSecurityGroupId: string }
  | { readonly prefixListId: string };

/**
 * Allows clients in the definition and other members to connect to the members. Outbound, members can connect to each
 * other and S3, in an existing VPC to interface endpoints, and to other addresses only if the definition requires it.
 * Security groups do not filter Amazon's DNS, NTP and instance metadata.
 * @see https://docs.aws.amazon.com/vpc/latest/userguide/vpc-security-groups.html#security-group-basics
 */
export class SecurityGroup extends Construct {
  readonly id: string;
  /** Rules for outbound connections. */
  readonly outbound: VpcSecurityGroupEgressRule[] = [];

  constructor(
    scope: Construct,
    id: string,
    private readonly cluster: AwsCluster,
    network: Network,
  ) {
    super(scope, id);
    const name = `etcd-${cluster.name}`;
    const group = new AwsSecurityGroup(this, "members", {
      name,
      description: `members of the etcd cluster ${cluster.name}`,
      vpcId: network.vpcId,
      tags: tagsFor(cluster, name),
    });
    this.id = group.id;
    const members: Peer = { referencedSecurityGroupId: group.id };

    this.allowClients("clients", CLIENT_PORT, "etcd clients");
    const metricsUrl = cluster.members[0]?.metricsUrl;
    if (metricsUrl !== undefined) this.allowClients("metrics", portOf(metricsUrl), "etcd metrics");
    // A member that has lost its data connects to the client port of the others.
    this.allowIn("clients_members", CLIENT_PORT, "members as clients of each other", members);
    this.allowIn("peers", PEER_PORT, "etcd peers", members);

    this.allowOut("to_members", CLIENT_PORT, "members as clients of each other", members);
    this.allowOut("to_peers", PEER_PORT, "etcd peers", members);
    this.allowOut("to_s3", HTTPS_PORT, "the bucket of the cluster, in S3", {
      prefixListId: network.s3PrefixListId,
    });
    // Names of AWS services can resolve to endpoints in this VPC or a connected one. Then the prefix list does not
    // contain them.
    if (cluster.aws.network.vpcId !== undefined)
      for (const cidrIpv4 of PRIVATE_RANGES)
        this.allowOut(`to_${cidrIpv4.replace(/[./]/g, "-")}`, HTTPS_PORT, "VPC endpoints of AWS services", {
          cidrIpv4,
        });
    for (const [port, description] of portsToAnywhere(cluster))
      this.allowOut(`to_anywhere_${port}`, port, description, { cidrIpv4: "0.0.0.0/0" });
  }

  allowOut(id: string, port: number, description: string, to: Peer): void {
    this.outbound.push(
      new VpcSecurityGroupEgressRule(this, id, { ...this.rule(id, port, description), ...to }),
    );
  }

  /**
   * The IDs do not contain list indexes: if a rule moved in the list, AWS would reject it as a duplicate of the old
   * one.
   */
  private allowClients(id: string, port: number, description: string): void {
    const { cidrs, securityGroupIds } = this.cluster.aws.clientAccess;
    for (const cidrIpv4 of cidrs) {
      this.allowIn(`${id}_${cidrIpv4.replace(/[./]/g, "-")}`, port, description, { cidrIpv4 });
    }
    for (const [index, referencedSecurityGroupId] of securityGroupIds.entries()) {
      // The ID of a group in the same app is not known yet.
      const source = Token.isUnresolved(referencedSecurityGroupId)
        ? `group_${index}`
        : referencedSecurityGroupId;
      this.allowIn(`${id}_${source}`, port, description, { referencedSecurityGroupId });
    }
  }

  private allowIn(id: string, port: number, description: string, from: Peer): void {
    new VpcSecurityGroupIngressRule(this, id, { ...this.rule(id, port, description), ...from });
  }

  private rule(id: string, port: number, description: string) {
    return { ...tcpRule(this.cluster, id, port, description), securityGroupId: this.id };
  }
}

/** Properties that all rules share. */
export function tcpRule(cluster: AwsCluster, id: string, port: number, description: string) {
  return {
    ipProtocol: "tcp",
    fromPort: port,
    toPort: port,
    description,
    tags: tagsFor(cluster, `${cluster.name}-${id}`),
  };
}

/** Outbound ports to any address, with a description. */
function portsToAnywhere({ aws, etcd }: AwsCluster): Map<number, string> {
  const { vpcId, internet } = aws.network;
  const reasons = new Map<number, string>();
  const add = (port: number, reason: string): void => {
    const known = reasons.get(port);
    reasons.set(port, known === undefined ? reason : `${known}, ${reason}`);
  };
  if (etcd.source === "download") add(portOf(etcd.downloadBaseUrl), "download of the etcd release");
  if (internet !== "none") add(HTTPS_PORT, "updates of the operating system, APIs of AWS");
  // An existing VPC can have endpoints for Session Manager or a route to the internet.
  if (aws.sessionManager && vpcId !== undefined) add(HTTPS_PORT, "AWS Session Manager");
  return reasons;
}

function portOf(url: string): number {
  const { port, protocol } = new URL(url);
  if (port !== "") return Number(port);
  return protocol === "https:" ? HTTPS_PORT : 80;
}
