/** Tunnels through AWS Session Manager or SSH, for members in a private network. */
import { isOutOfReach } from "../../client";
import type { ClusterOutputs } from "../../cluster/outputs";
import { ExternalError, UsageError } from "../../errors";
import { counted } from "../../messages";
import type { MemberInstance, SsmTunnels } from "../../targets/aws/session-manager/tunnels";
import { printNotice, printWarning } from "../../print";
import { status, type AskOptions } from "../../verification";

export type Tunnels = Pick<SsmTunnels, "connectTo" | "noWay" | "close">;

/**
 * Opens tunnels if the option `--via` asks for them, or if the cluster has Session Manager or SSH, and no member can be
 * reached directly. The caller must close them.
 */
export async function tunnelsIfNeeded(
  via: string | undefined,
  outputs: ClusterOutputs | undefined,
  connection: AskOptions,
  signal: AbortSignal,
): Promise<Tunnels | undefined> {
  if (outputs?.target === "ssh" && via !== "ssm") return sshTunnels(outputs, via !== undefined, signal);
  if (via === "ssh") throw new UsageError("--via ssh is only for the target ssh", { remedy: "omit --via" });
  if (via !== undefined) return openTunnels(outputs, { signal, isOptional: false });
  if (outputs?.aws?.sessionManager !== true) return undefined;
  const isNeeded = (await status({ ...connection, signal })).every(({ problem }) =>
    isOutOfReach(problem?.kind),
  );
  return isNeeded ? openTunnels(outputs, { signal, isOptional: true }) : undefined;
}

async function sshTunnels(
  { members, ssh = {} }: ClusterOutputs,
  isRequested: boolean,
  signal: AbortSignal,
): Promise<Tunnels | undefined> {
  const { isDirectlyReachable, SshConnection } = await import("../../targets/ssh/connection.js");
  if (!isRequested) {
    if ((await Promise.all(members.map(isDirectlyReachable))).includes(true)) return undefined;
    printNotice("no client port is reachable from here; connecting through SSH");
  }
  const connections = await SshConnection.to(members, ssh, signal);
  await Promise.all(connections.map((connection) => connection.openTunnel()));
  const byEndpoint = new Map(members.map(({ endpoint }, index) => [endpoint, connections[index]]));
  return {
    connectTo: (endpoint) => byEndpoint.get(endpoint)?.tunnel,
    noWay: (endpoint) => byEndpoint.get(endpoint)?.tunnelFailure,
    // The rest of the command reuses the connections.
    close: () => Promise.resolve(),
  };
}

interface TunnelOptions {
  readonly signal: AbortSignal;
  /** Print why no tunnel can be opened, instead of throwing an error. */
  readonly isOptional: boolean;
}

/**
 * Opens a tunnel to each member. The caller must close them.
 *
 * @returns undefined if `isOptional` is set and no tunnel can be opened
 * @throws {UsageError} if the cluster is not on AWS
 * @throws {ExternalError} if no tunnel can be opened, e.g. without the AWS CLI
 */
export async function openTunnels(
  outputs: ClusterOutputs | undefined,
  { signal, isOptional }: TunnelOptions,
): Promise<SsmTunnels | undefined> {
  const { members, region } = instancesOf(outputs);
  const tunnels = await import("../../targets/aws/session-manager/tunnels.js");
  printNotice(`opening ${counted(members.length, "tunnel")} through AWS Session Manager`);
  try {
    return await tunnels.SsmTunnels.open(members, { region, signal });
  } catch (error) {
    if (!isOptional || !(error instanceof ExternalError)) throw error;
    printWarning(error);
    return undefined;
  }
}

function instancesOf(outputs: ClusterOutputs | undefined): { members: MemberInstance[]; region: string } {
  if (outputs?.aws === undefined)
    throw new UsageError("--via ssm is only for clusters on AWS", {
      remedy: "omit --via, or use --target aws",
    });
  const members = outputs.members.flatMap(({ endpoint, aws }) =>
    aws === undefined ? [] : [{ endpoint, instanceId: aws.instanceId }],
  );
  if (members.length < outputs.members.length)
    throw new ExternalError("the Terraform outputs do not contain the instance of every member", {
      remedy: "deploy the cluster again with this version",
    });
  return { members, region: outputs.aws.region };
}
