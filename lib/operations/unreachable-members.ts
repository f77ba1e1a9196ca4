/** Members on AWS that this machine cannot reach: whether it should be able to, and how to find the cause. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isOutOfReach } from "../client";
import { contains, parseCidr, parseIpv4 } from "../cluster/ipv4";
import type { ClusterOutputs } from "../cluster/outputs";
import { consoleCommand } from "../targets/aws/machines";
import type { EndpointStatus } from "../verification";

/** The largest VPC is a /16. Wider ranges, e.g. 10.0.0.0/8, also contain addresses of home networks and CI runners. */
const MIN_PREFIX_LENGTH = 16;

/**
 * Whether this machine has a way to the members: through Session Manager, or because its address is in a network that
 * `aws.clientAccess` allows. If not, the members are unreachable by design.
 */
export async function hasAccess({ aws, members }: ClusterOutputs): Promise<boolean> {
  if (aws === undefined || aws.sessionManager === true) return true;
  const own = await sourceAddress(members[0]?.address ?? "");
  return (aws.clientCidrs ?? []).some((cidr) => {
    const range = parseCidr(cidr);
    return (
      range.ok &&
      range.value.prefixLength >= MIN_PREFIX_LENGTH &&
      own !== undefined &&
      contains(range.value, own)
    );
  });
}

/** The address of this machine in connections to another one; undefined without a route. Sends nothing. */
async function sourceAddress(destination: string): Promise<number | undefined> {
  const socket = createSocket("udp4");
  try {
    // Connecting a UDP socket only selects the route, so any port works.
    socket.connect(1, destination);
    await once(socket, "connect");
    const address = parseIpv4(socket.address().address);
    return address.ok ? address.value : undefined;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}

/** Commands that print the console of the instances that do not respond, which shows why a member did not start. */
export function consoleCommands(outputs: ClusterOutputs, endpoints: readonly EndpointStatus[]): string[] {
  if (outputs.aws === undefined) return [];
  return endpoints
    .filter(({ problem }) => problem?.kind === "refused" || isOutOfReach(problem?.kind))
    .map(({ member = "" }) => consoleCommand(outputs, member));
}
