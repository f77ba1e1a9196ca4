/** Warnings about a deploy that does not verify the cluster, or may be unable to. */
import { networkInterfaces } from "node:os";
import type { Cluster, ClusterIdentity } from "../cluster/cluster";
import { contains, parseCidr, parseIpv4 } from "../cluster/ipv4";
import type { ClusterOutputs } from "../cluster/outputs";
import { labelOf } from "../cluster/traits";
import { joinAnd } from "../common/messages";
import { findOnPath } from "../common/run-program";

/** Prefix length of the largest possible VPC (/16). */
const MIN_PREFIX_LENGTH = 16;

function isInClientRange({ aws }: ClusterOutputs): boolean {
  const ranges = (aws?.clientCidrs ?? [])
    .map((cidr) => parseCidr(cidr))
    // Ranges wider than a VPC, e.g. 10.0.0.0/8, also match home networks and CI runners, so they do not show that this
    // machine can reach the members.
    .flatMap((range) => (range.ok && range.value.prefixLength >= MIN_PREFIX_LENGTH ? range.value : []));
  return Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses.map(({ address }) => parseIpv4(address)))
    .some((address) => address.ok && ranges.some((range) => contains(range, address.value)));
}

export const uncheckedWarning = (cluster: ClusterIdentity): string =>
  `cluster ${labelOf(cluster)} is not verified, because postDeployCheck is false`;

/** Returns the advice to apply `auth` and `clients` with `roll`, after a deploy that connects to no member. */
export function authReminder(
  { auth, clients }: Pick<Cluster, "auth" | "clients">,
  rollCommand: string,
): string {
  const how = `with \`${rollCommand}\` on a machine that can connect to the members`;
  if (clients !== undefined) return `apply auth and clients ${how}`;
  return `if authentication is still ${auth === true ? "off, enable" : "on, disable"} it ${how}`;
}

/** Returns a warning if this computer probably cannot reach the members on AWS to verify them after a deploy. */
export function accessWarning(outputs: ClusterOutputs): string | undefined {
  if (isInClientRange(outputs)) return undefined;
  const { name, aws } = outputs;
  if (aws?.sessionManager !== true) {
    return `a deploy from this machine cannot verify ${name}, unless it has a route to the members: this machine is not in an allowed range (/16 or smaller). Set aws.sessionManager: true, or deploy from the VPC`;
  }
  const missing = ["aws", "session-manager-plugin"].filter((program) => findOnPath(program).length === 0);
  if (missing.length === 0) return undefined;
  return `${joinAnd(missing)} not found in PATH: without a route to the members, a deploy from this machine fails to verify ${name}. Install the AWS CLI and its Session Manager plugin: see docs/aws.md#your-machine of cdktf-etcd`;
}
