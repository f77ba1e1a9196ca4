import type { Construct } from "constructs";
import { awsId, clientCidr } from "../cluster/aws-value-types";
import { isWiderThanPrivate } from "../cluster/ipv4";
import { isRecord, schemaIssues } from "../cluster/schema-issues";
import { UsageError } from "../common/errors";
import { quote } from "../common/messages";
import { resolveTokens } from "./hcl-string";

/**
 * A source of traffic to allow: a security group or prefix list (as a resource, data source or ID), or an IPv4 range.
 * If the kind cannot be inferred, e.g. for a Terraform variable, pass `{ securityGroupId }`, `{ prefixListId }` or
 * `{ cidr }`.
 */
export type ClientPeer =
  | string
  | { readonly id: string; readonly terraformResourceType: string }
  | { readonly securityGroupId: string }
  | { readonly prefixListId: string }
  | { readonly cidr: string };

/** Source or destination of a security group rule. */
export type Peer =
  | { readonly cidrIpv4: string }
  | { readonly referencedSecurityGroupId: string }
  | { readonly prefixListId: string };

/** The kinds of traffic sources that `EtcdCluster.allowFrom` accepts: security group, prefix list and IPv4 range. */
const KINDS = [
  {
    key: "securityGroupId",
    attribute: "referencedSecurityGroupId",
    type: awsId("sg", "a security group ID"),
    // Each pattern recognizes its kind from a literal value, such as `sg-0123`, or from a Terraform reference.
    pattern: /^sg-|security_group(\.[\w-]+\.|_)id\}$/,
  },
  {
    key: "prefixListId",
    attribute: "prefixListId",
    type: awsId("pl", "a prefix list ID"),
    pattern: /^pl-|prefix_list(\.[\w-]+\.|_)id\}$/,
  },
  { key: "cidr", attribute: "cidrIpv4", type: clientCidr, pattern: /^\d|\/\d+$|cidr_block\}$/ },
] as const;

/** Text for error messages, by port: the method that opens the port, and the advice if a CIDR range is too wide. */
const PORTS = {
  client: {
    method: "allowFrom",
    remedy: "allow the clients' ranges, or list it in aws.clientAccess.cidrs and confirm with openToEveryone",
  },
  metrics: { method: "allowMetricsFrom", remedy: "allow the scrapers' ranges" },
} as const;

/**
 * Validates the argument of `allowFrom` or `allowMetricsFrom`, and returns it as a security group rule's source.
 *
 * @throws {UsageError} if the peer is invalid, or wider than a /8
 */
export function peerOf(scope: Construct, peer: unknown, port: keyof typeof PORTS): Peer {
  const { method, remedy } = PORTS[port];
  const given = isRecord(peer) && "terraformResourceType" in peer ? peer["id"] : peer;
  const expression = typeof given === "string" ? resolveTokens(scope, given) : "";
  const kind = KINDS.find(({ key, pattern }) => (isRecord(given) ? key in given : pattern.test(expression)));
  if (kind === undefined) {
    throw new UsageError(
      `${method}: must be a security group, a prefix list or an IPv4 range, got ${expression || quote(given)}`,
      { remedy: "if it is one, pass { securityGroupId: … }, { prefixListId: … } or { cidr: … }" },
    );
  }
  const input = isRecord(given) ? given[kind.key] : given;
  const [issue] = schemaIssues(kind.type, input);
  if (issue !== undefined) throw new UsageError(`${method}: ${issue.message}`, { remedy: issue.remedy });
  const value = kind.type.parse(input);
  if (isWiderThanPrivate(value)) {
    throw new UsageError(`${method}: opens the ${port} port to the internet, got "${value}"`, { remedy });
  }
  return { [kind.attribute]: value } as Peer;
}
