import { isOutOfReach } from "../../client";
import type { ClusterOutputs } from "../../cluster/outputs";
import { ExternalError } from "../../common/errors";
import { counted } from "../../common/messages";
import { printNotice, printWarning } from "../../common/print";
import { status } from "../../verification";
import type { DeployedTarget } from "../deployed";
import type { SsmTunnels } from "./session-manager/tunnels";

export const deployed: DeployedTarget = {
  async route(outputs, { isForced, connection, signal }) {
    if (!isForced) {
      if (outputs.aws?.sessionManager !== true) return undefined;
      const rows = await status({ ...connection, signal });
      if (!rows.every(({ problem }) => isOutOfReach(problem?.kind))) return undefined;
    }
    return openTunnels(outputs, { signal, isOptional: !isForced });
  },
  async withLock(outputs, options, io, use) {
    const { BucketLock } = await import("./lock.js");
    const lock = options.lock === false ? undefined : await BucketLock.take(outputs.aws!, io);
    return use().finally(() => lock?.release());
  },
  consoleCommand,
  installedEtcd: () => ({}),
  backupFolder: undefined,
};

interface TunnelOptions {
  readonly signal: AbortSignal;
  /** Print why no tunnel can be opened, instead of throwing an error. */
  readonly isOptional: boolean;
}

/**
 * Opens a tunnel to each member. The caller must close them.
 *
 * @returns undefined if `isOptional` is set and no tunnel can be opened
 * @throws {ExternalError} if no tunnel can be opened, e.g. without the AWS CLI
 */
export async function openTunnels(
  outputs: ClusterOutputs,
  { signal, isOptional }: TunnelOptions,
): Promise<SsmTunnels | undefined> {
  const region = outputs.aws?.region;
  const members = outputs.members.flatMap(({ endpoint, aws }) =>
    aws === undefined ? [] : [{ endpoint, instanceId: aws.instanceId }],
  );
  if (region === undefined || members.length < outputs.members.length)
    throw new ExternalError("the Terraform outputs do not contain the instance of every member", {
      remedy: "deploy the cluster again with this version",
    });
  const tunnels = await import("./session-manager/tunnels.js");
  printNotice(`opening ${counted(members.length, "tunnel")} through AWS Session Manager`);
  try {
    return await tunnels.SsmTunnels.open(members, region, signal);
  } catch (error) {
    if (!isOptional || !(error instanceof ExternalError)) throw error;
    printWarning(error);
    return undefined;
  }
}

/** The command that prints the console of a member's instance, which shows why the member did not start. */
export function consoleCommand({ aws, members }: ClusterOutputs, memberName: string): string {
  const instanceId = members.find(({ name }) => name === memberName)?.aws?.instanceId;
  return `aws ec2 get-console-output --latest --output text --region ${aws?.region} --instance-id ${instanceId}`;
}
