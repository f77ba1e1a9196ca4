import { isOutOfReach, type ProblemKind } from "../../client";
import type { ClusterOutputs } from "../../cluster/outputs";
import { ExternalError } from "../../common/errors";
import { counted } from "../../common/messages";
import { printNotice, printWarning } from "../../common/print";
import { status, type EndpointStatus } from "../../verification";
import type { DeployedTarget, RouteOptions } from "../deployed";
import type { SsmTunnels } from "./session-manager/tunnels";

export const deployed: DeployedTarget = {
  route,
  async withLock(outputs, options, io, use) {
    const { BucketLock } = await import("./lock.js");
    const lock = options.lock === false ? undefined : await BucketLock.take(outputs.aws!, io);
    return use().finally(() => lock?.release());
  },
  consoleCommand,
  installedEtcd: () => ({}),
  backupFolder: undefined,
};

/** Connection errors that may come from a firewall or VPN that blocks traffic, rather than from etcd. */
const BLOCKED: ProblemKind[] = ["refused", "timed-out", "disconnected", "unknown"];
/** TLS errors that may come from a firewall or VPN that intercepts TLS, rather than from etcd. */
const INSPECTED: ProblemKind[] = ["tls", "speaks-tls", "speaks-plain-text", "server-certificate-unknown-ca"];

/**
 * Whether etcd itself answered a status request, even with an error. False for errors that a firewall or VPN could have
 * caused, such as a timeout.
 */
export const isFromEtcd = ({ problem }: EndpointStatus): boolean =>
  problem === undefined || !(isOutOfReach(problem.kind) || [...BLOCKED, ...INSPECTED].includes(problem.kind));

/**
 * Opens AWS Session Manager tunnels to the members in either of these cases:
 * - `isForced` is true
 * - `aws.sessionManager` is on, and no member answers a direct connection
 *
 * @param isOptional if true, a failure to open the tunnels only prints a warning
 * @returns the tunnels, which the caller must close; undefined if the caller should connect directly
 * @throws {ExternalError} if `isOptional` is false and no tunnel can be opened, e.g. without the AWS CLI
 */
export async function route(
  outputs: ClusterOutputs,
  { isForced, connection, signal }: RouteOptions,
  isOptional = !isForced,
): Promise<SsmTunnels | undefined> {
  const isDirect = async (signal: AbortSignal): Promise<boolean> =>
    !isForced && (await status({ ...connection, signal })).some(isFromEtcd);
  if (!isForced && outputs.aws?.sessionManager !== true) return undefined;
  if (await isDirect(signal)) return undefined;

  const members = outputs.members.map(({ endpoint, aws }) => ({ endpoint, instanceId: "", ...aws }));
  const tunnels = await import("./session-manager/tunnels.js");
  printNotice(`opening ${counted(members.length, "tunnel")} through AWS Session Manager`);
  try {
    return await tunnels.SsmTunnels.open(members, outputs.aws?.region ?? "", signal, isDirect);
  } catch (error) {
    if (!isOptional || !(error instanceof ExternalError)) throw error;
    printWarning(error);
    printNotice("connecting directly; behind a firewall or VPN, healthy members can appear to be down");
    return undefined;
  }
}

/** Returns the AWS CLI command that prints the console output of a member's EC2 instance, to debug a failed start. */
export function consoleCommand({ aws, members }: ClusterOutputs, memberName: string): string {
  const instanceId = members.find(({ name }) => name === memberName)?.aws?.instanceId;
  return `aws ec2 get-console-output --latest --output text --region ${aws?.region} --instance-id ${instanceId}`;
}
