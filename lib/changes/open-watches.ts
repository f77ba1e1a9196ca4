import { readWatchMark } from "../access/watch-mark";
import { settle, type ClusterClient, type MemberClient } from "../client";
import type { HttpOptions } from "../verification/probes/member-http";
import { memberMetrics } from "../verification/probes/metrics";

/** Returns the members that have an open watch, or that do not show that they have none. */
export async function membersWithWatches(
  { all }: ClusterClient,
  options: HttpOptions,
): Promise<MemberClient[]> {
  const counts = await Promise.all(all.map((member) => settle(countWatches(member, options))));
  return all.filter((_, index) => !counts[index]!.ok || counts[index]!.value !== 0);
}

async function countWatches(member: MemberClient, options: HttpOptions): Promise<number | undefined> {
  // A member that has yet to apply the change of access would still accept a watch after the count.
  await readWatchMark(member);
  return (await memberMetrics(member.endpoint, options)).value("etcd_debugging_mvcc_watcher_total");
}
