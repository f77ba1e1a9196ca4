/** Whether this machine has a way to members on AWS, as far as that is known before they exist. */
import { networkInterfaces } from "node:os";
import { contains, parseCidr, parseIpv4 } from "../cluster/ipv4";
import type { ClusterOutputs } from "../cluster/outputs";
import { joinAnd } from "../common/messages";
import { findOnPath } from "../common/run-program";

/**
 * Whether this machine has an address in a range of `aws.clientAccess`, or in the members' /16, which contains their
 * VPC: there, it may be in an allowed security group. A range like 0.0.0.0/0 says nothing about a route.
 */
export function isNearMembers({ aws, members }: ClusterOutputs): boolean {
  const ranges = [
    ...(aws?.clientCidrs ?? []),
    ...members.map(({ address }) => address.replace(/\d+\.\d+$/, "0.0/16")),
  ]
    .map((cidr) => parseCidr(cidr))
    .flatMap((range) => (range.ok && range.value.prefixLength >= 8 ? range.value : []));
  return Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses.map(({ address }) => parseIpv4(address)))
    .some((own) => own.ok && ranges.some((range) => contains(range, own.value)));
}

/** @returns undefined if the check at the end of a deploy is likely to reach the members */
export function accessWarning(outputs: ClusterOutputs): string | undefined {
  if (isNearMembers(outputs)) return undefined;
  const { name, aws } = outputs;
  if (aws?.sessionManager !== true)
    return `a deploy from this machine cannot verify ${name}, unless it has a route to the members: its address is not in aws.clientAccess. Set aws.sessionManager: true, or deploy from the VPC`;
  const missing = ["aws", "session-manager-plugin"].filter((program) => findOnPath(program).length === 0);
  if (missing.length === 0) return undefined;
  return `${joinAnd(missing)} not found in PATH: without a route to the members, a deploy from this machine fails to verify ${name}. Install the AWS CLI and its Session Manager plugin: see docs/access.md of cdktf-etcd`;
}
