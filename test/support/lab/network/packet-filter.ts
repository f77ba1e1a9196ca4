import type { PlannedRule, VpcPlan } from "./vpc-plan";

/** AWS services with link-local addresses: https://docs.aws.amazon.com/vpc/latest/userguide/subnet-sizing.html */
export const RESOLVER_ADDRESS = "169.254.169.253";
const METADATA_ADDRESS = "169.254.169.254";

/**
 * Why the router drops packets. The packet filter records their addresses in a set for each reason, because the kernel
 * only logs packets of the initial network namespace: https://docs.kernel.org/networking/nf_conntrack-sysctl.html
 * (nf_log_all_netns)
 */
export const REFUSALS = {
  "no-route": "the route table of the sender's subnet has no route",
  "refused-egress": "no security group rule allows it at the sender",
  "refused-ingress": "no security group rule allows it at the receiver",
} as const;

/** Packets from one address to another that the router has dropped. */
export interface Refusal {
  readonly reason: keyof typeof REFUSALS;
  readonly source: string;
  readonly destination: string;
  readonly port: number;
}

/**
 * nftables rules for the VPC's router: first route tables, then the sender's security groups, then the receiver's. They
 * replace the previous rules atomically.
 *
 * Packets between machines use the chain `forward`, packets to S3 and AWS services `input`, and packets from the
 * operator `output`. Packets to addresses without a running, connected machine are routed to loopback.
 */
export function packetFilter({ cidr, resolverAddress, rules, s3, subnets }: VpcPlan): string {
  const withS3 = subnets.filter(({ hasRouteToS3 }) => hasRouteToS3).map((subnet) => subnet.cidr);
  const allowed = (direction: PlannedRule["direction"], member: string, peer: string, verdict: string) =>
    rules
      .filter((rule) => rule.direction === direction)
      .map(
        ({ members, peers, port }) =>
          `ip ${member} ${set(members)} ip ${peer} ${set(peers)} tcp dport ${port} ${verdict}`,
      )
      .join("\n    ");
  return `table ip vpc
delete table ip vpc
table ip vpc {
  ${Object.keys(REFUSALS).map(refusing).join("\n  ")}
  chain by-route-table {
    ip daddr ${cidr} return
    ${withS3.length === 0 ? "" : `ip saddr ${set(withS3)} ip daddr ${set(s3.cidrs)} return`}
    goto no-route
  }
  chain known {
    oifname "lo" drop
    accept
  }
  chain out-of-sender {
    ${allowed("egress", "saddr", "daddr", "goto into-receiver")}
    goto refused-egress
  }
  chain into-receiver {
    oifname "lo" drop
    ip daddr ${s3.address} accept
    ${allowed("ingress", "daddr", "saddr", "accept")}
    goto refused-ingress
  }
  chain forward {
    type filter hook forward priority filter; policy drop;
    ip daddr 169.254.0.0/16 drop
    jump by-route-table
    ct state established,related goto known
    ct state invalid drop
    goto out-of-sender
  }
  # Security groups do not filter DHCP, DNS and metadata:
  # https://docs.aws.amazon.com/vpc/latest/userguide/vpc-security-groups.html#security-group-basics
  chain input {
    type filter hook input priority filter; policy drop;
    iifname "lo" accept
    udp sport 68 udp dport 67 accept
    fib daddr type { broadcast, multicast } drop
    ip daddr { ${resolverAddress}, ${RESOLVER_ADDRESS} } meta l4proto { tcp, udp } th dport 53 accept
    ip daddr ${METADATA_ADDRESS} tcp dport 80 accept
    jump by-route-table
    ct state established,related accept
    ct state invalid drop
    goto out-of-sender
  }
  # The operator can send anything. Other processes in this namespace do not use the VPC.
  chain output {
    type filter hook output priority filter; policy accept;
    oifname "lo" fib daddr type local accept
    ip daddr != ${cidr} accept
    udp sport 67 udp dport 68 accept
    ct state established,related goto known
    goto into-receiver
  }
}
`;
}

const set = (addresses: readonly string[]): string => `{ ${addresses.join(", ")} }`;

/** A chain that records packets and drops them. Replies are recorded as the original packet. */
function refusing(reason: string): string {
  return `set ${reason} {
    type ipv4_addr . ipv4_addr . inet_service
    flags dynamic
    size 4096
  }
  chain ${reason} {
    meta l4proto { tcp, udp } ct direction original add @${reason} { ip saddr . ip daddr . th dport }
    meta l4proto { tcp, udp } ct direction reply add @${reason} { ip daddr . ip saddr . th sport }
    drop
  }`;
}

/** Parses the output of `nft --json list sets`: https://manpages.debian.org/libnftables-json.5 */
export function parseRefusals(nftJson: string): Refusal[] {
  const { nftables } = JSON.parse(nftJson) as {
    nftables: { set?: { name: string; elem?: { concat: [string, string, number] }[] } }[];
  };
  return nftables.flatMap(({ set: recorded }) => {
    const reason = recorded?.name as Refusal["reason"];
    if (!Object.hasOwn(REFUSALS, reason)) return [];
    return (recorded?.elem ?? []).map(({ concat: [source, destination, port] }) => ({
      ...{ reason, source, destination, port },
    }));
  });
}
