import { SecurityGroup as AwsSecurityGroup } from "@cdktf/provider-aws/lib/security-group";
import { VpcSecurityGroupEgressRule } from "@cdktf/provider-aws/lib/vpc-security-group-egress-rule";
import { VpcSecurityGroupIngressRule } from "@cdktf/provider-aws/lib/vpc-security-group-ingress-rule";
import { Token, type Precondition } from "cdktf";
import { Construct } from "constructs";
import { createHash } from "node:crypto";
import { CLIENT_PORT, PEER_PORT, type AwsCluster } from "../../cluster/cluster";
import { LARGEST_PRIVATE_NETWORK } from "../../cluster/ipv4";
import { UsageError } from "../../common/errors";
import type { Peer } from "../client-peer";
import { addLocal, resolveTokens } from "../hcl-string";
import { tagsFor } from "../tags";
import type { Network } from "./network";

export const HTTPS_PORT = 443;

/** Private IPv4 ranges that VPCs use. https://docs.aws.amazon.com/vpc/latest/userguide/vpc-cidr-blocks.html */
const PRIVATE_RANGES = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"];

const NO_CLIENTS =
  "a cluster in an existing VPC has no clients by default. Call allowFrom, or set aws.clientAccess";

/**
 * The members' security group and its rules. Inbound, it allows members, clients and metrics scrapers. Outbound, it
 * allows members and S3, plus VPC endpoints and the internet where needed.
 * @see https://docs.aws.amazon.com/vpc/latest/userguide/vpc-security-groups.html#security-group-basics
 */
export class SecurityGroup extends Construct {
  readonly id: string;
  /** Rules for outbound connections. */
  readonly outbound: VpcSecurityGroupEgressRule[] = [];
  /** IPv4 ranges that may connect to etcd's client port, including ranges from {@link addClient}. */
  readonly clientCidrs: string[] = [];
  /**
   * Construct IDs of the default ingress rules, which allow every address of a new VPC to connect as a client.
   * Undefined once clients are configured explicitly.
   */
  private defaultRules: string[] | undefined;
  private readonly metricsPort: number | undefined;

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
    const metricsUrl = cluster.members[0]?.metricsUrl;
    this.metricsPort = metricsUrl === undefined ? undefined : portOf(metricsUrl);
    const members: Peer = { referencedSecurityGroupId: group.id };

    // A member that has lost its data connects to the client port of the others.
    this.addIngressRule("clients_members", CLIENT_PORT, "members as clients of each other", members);
    this.addIngressRule("peers", PEER_PORT, "etcd peers", members);

    const { cidrs, securityGroupIds, isDefault } = cluster.aws.clientAccess;
    const rules = cidrs.flatMap((cidrIpv4) => this.addClientRules({ cidrIpv4 }));
    this.defaultRules = isDefault ? rules : undefined;
    this.node.addValidation({ validate: () => (this.defaultRules?.length === 0 ? [NO_CLIENTS] : []) });
    for (const referencedSecurityGroupId of securityGroupIds) {
      this.addClientRules({ referencedSecurityGroupId });
    }

    const scrapers = cluster.aws.metricsAccess;
    for (const cidrIpv4 of scrapers.cidrs) this.addScraper({ cidrIpv4 });
    for (const id of scrapers.securityGroupIds) this.addScraper({ referencedSecurityGroupId: id });

    // Amazon's DNS, NTP and instance metadata need no rules, because security groups do not filter them.
    this.addEgressRule("to_members", CLIENT_PORT, "members as clients of each other", members);
    this.addEgressRule("to_peers", PEER_PORT, "etcd peers", members);
    this.addEgressRule("to_s3", HTTPS_PORT, "the bucket of the cluster, in S3", {
      prefixListId: network.s3PrefixListId,
    });

    // Names of AWS services can resolve to endpoints in this VPC or a connected one. Then the prefix list does not
    // contain them.
    if (cluster.aws.network.vpcId !== undefined) {
      for (const cidrIpv4 of PRIVATE_RANGES) {
        const ruleId = `to_${this.nameOf(cidrIpv4)}`;
        this.addEgressRule(ruleId, HTTPS_PORT, "VPC endpoints of AWS services", { cidrIpv4 });
      }
    }

    for (const [port, description] of portsToAnywhere(cluster)) {
      this.addEgressRule(`to_anywhere_${port}`, port, description, { cidrIpv4: "0.0.0.0/0" });
    }
  }

  addEgressRule(id: string, port: number, description: string, to: Peer): void {
    this.outbound.push(
      new VpcSecurityGroupEgressRule(this, id, { ...this.rule(id, port, description), ...to }),
    );
  }

  /**
   * Opens etcd's client port, and the metrics port if there is one, to `client`, e.g. a CIDR range. Also removes the
   * default ingress rules, which allow the whole VPC.
   */
  addClient(client: Peer): void {
    for (const id of this.defaultRules ?? []) this.node.tryRemoveChild(id);
    if (this.defaultRules !== undefined) this.clientCidrs.length = 0;
    this.defaultRules = undefined;
    this.addClientRules(client);
  }

  /**
   * Opens the metrics port to a scraper.
   *
   * @throws {UsageError} if the members have no metrics port
   */
  addScraper(scraper: Peer): void {
    if (this.metricsPort === undefined) {
      throw new UsageError("allowMetricsFrom: requires etcd.metricsPort", { remedy: "set it, e.g. to 2381" });
    }
    const id = this.addIngressRuleOnce("metrics", this.metricsPort, scraper);
    // If the scraper's range is the whole VPC, its rule must stay when the first client is named.
    this.defaultRules = this.defaultRules?.filter((other) => other !== id);
  }

  /** Opens the client port, and the metrics port if there is one. Returns the construct IDs of the rules. */
  private addClientRules(client: Peer): string[] {
    if ("cidrIpv4" in client && !this.node.tryFindChild(`clients_${this.nameOf(client.cidrIpv4)}`)) {
      this.clientCidrs.push(client.cidrIpv4);
    }
    const id = this.addIngressRuleOnce("clients", CLIENT_PORT, client);
    return this.metricsPort === undefined
      ? [id]
      : [id, this.addIngressRuleOnce("metrics", this.metricsPort, client)];
  }

  /** Adds an inbound rule unless it already exists, and returns its construct ID. */
  private addIngressRuleOnce(use: "clients" | "metrics", port: number, from: Peer): string {
    const id = `${use}_${this.nameOf(Object.values(from)[0]!)}`;
    // EC2 rejects duplicate rules.
    if (this.node.tryFindChild(id)) return id;
    const rule = this.addIngressRule(id, port, `etcd ${use}`, from);
    if ("cidrIpv4" in from && Token.isUnresolved(from.cidrIpv4)) {
      rule.lifecycle = { precondition: [rangeWidthCondition(addLocal(rule, "range", from.cidrIpv4), use)] };
    }
    return id;
  }

  /** Converts an ingress rule's source to a stable name for its construct ID, e.g. `10.0.0.0/16` to `10-0-0-0-16`. */
  private nameOf(source: string): string {
    // A list index would not be stable. Terraform would create a renamed rule again, which EC2 rejects as a duplicate.
    if (!Token.isUnresolved(source)) return source.replace(/[./]/g, "-");
    const expression = resolveTokens(this, source, true);
    if (expression === resolveTokens(this, this.id)) return "members";
    return createHash("sha256").update(expression).digest("hex").slice(0, 8);
  }

  private addIngressRule(
    id: string,
    port: number,
    description: string,
    from: Peer,
  ): VpcSecurityGroupIngressRule {
    return new VpcSecurityGroupIngressRule(this, id, { ...this.rule(id, port, description), ...from });
  }

  private rule(id: string, port: number, description: string) {
    return { ...tcpRule(this.cluster, id, port, description), securityGroupId: this.id };
  }
}

/**
 * Returns a Terraform precondition that rejects an ingress rule whose CIDR range is wider than a /8.
 *
 * @param cidr Terraform expression for a range that is not known during synthesis
 */
function rangeWidthCondition(cidr: string, use: "clients" | "metrics"): Precondition {
  const [port, users] = use === "clients" ? ["client", "clients"] : ["metrics", "scrapers"];
  return {
    condition: `\${tonumber(split("/", ${cidr})[1]) >= ${LARGEST_PRIVATE_NETWORK}}`,
    errorMessage: `This range is wider than a /${LARGEST_PRIVATE_NETWORK}, and opens the ${port} port to the internet. Allow the ${users}' ranges instead.`,
  };
}

/** Returns the protocol, port range, description and tags of a security group rule for one TCP port. */
export function tcpRule(cluster: AwsCluster, id: string, port: number, description: string) {
  return {
    ipProtocol: "tcp",
    fromPort: port,
    toPort: port,
    description,
    tags: tagsFor(cluster, `${cluster.name}-${id}`),
  };
}

/** Returns the ports that need an egress rule to `0.0.0.0/0`, each with the description for its rule. */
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
