import { defragment, type DefragmentedMember } from "../changes/defragment";
import { TRAITS } from "../cluster/traits";
import { withMembers, type ConnectionOptions } from "../connection/connect";
import { loadCluster } from "../project/definition-file";
import type { Io } from "../project/io";
import { deployedOn, targetOf } from "../targets";
import { timeoutOf, type ClusterOptions } from "./options";

export interface DefragOptions extends ConnectionOptions, Pick<ClusterOptions, "lock"> {
  /** How long to wait for a healthy cluster before each member is defragmented. @default "60s" */
  readonly timeout?: string | undefined;
  /**
   * Allows defragmenting even if short leases could expire, or if it causes an outage of a cluster with one or two
   * members. A local cluster needs this option only for the leases.
   *
   * @default false
   */
  readonly allowDowntime?: boolean | undefined;
}

const DEFAULT_TIMEOUT_MS = 60_000;

/**
 * Defragments the members one at a time, the leader last.
 *
 * @returns one result per member, in the order in which they were defragmented or skipped
 * @throws {UsageError} if a lease could expire or the cluster would be down, without `allowDowntime`
 * @throws {ExternalError} if the cluster is locked, or the members are not healthy in time
 */
export function defrag(options: DefragOptions, io: Io): Promise<DefragmentedMember[]> {
  const { timeoutMs } = timeoutOf(options, DEFAULT_TIMEOUT_MS);
  return withMembers(options, io.signal, async (client, connection, deployed) => {
    const allowLeaseExpiry = options.allowDowntime === true;
    const allowDowntime = allowLeaseExpiry || (deployed !== undefined && !TRAITS[deployed.target].asks);
    const run = () => defragment(client, connection, { ...io, timeoutMs, allowDowntime, allowLeaseExpiry });
    // The cluster is locked meanwhile, except with explicit endpoints, or with `outputsFile` outside of AWS.
    if (deployed === undefined) return run();

    const open = { ...options, user: connection.user, timeoutMs, deployed };
    const { withLock } = await deployedOn(deployed.target);
    if (withLock !== undefined) return withLock(deployed, open, io, run);
    if (options.outputsFile !== undefined) return run();
    return (await targetOf(await loadCluster(options))).open("change", open, io, run);
  });
}
