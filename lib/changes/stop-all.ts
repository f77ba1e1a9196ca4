import { parseEndpoints } from "../client";
import type { ClusterConnection } from "../verification";
import { memberMetrics } from "../verification/probes/metrics";

/** Timeout for reading a member's metrics. Only a member that hangs takes this long. */
const TIMEOUT_MS = 2000;

/**
 * Finds the leader from the members' metrics, which need neither a user nor a quorum.
 *
 * @returns the leader's endpoint; undefined if none responds
 */
export async function findLeader(
  endpoints: readonly string[],
  { tls, connectTo }: Pick<ClusterConnection, "tls" | "connectTo">,
): Promise<string | undefined> {
  const answers = endpoints.map(async (url) => {
    const [endpoint] = parseEndpoints({ endpoints: [url], connectTo });
    const metrics = await memberMetrics(endpoint!, { tls, callTimeoutMs: TIMEOUT_MS });
    if (metrics.value("etcd_server_is_leader") === 1) return url;
    throw new Error(`${url} is not the leader`);
  });
  return Promise.any(answers).catch(() => undefined);
}

/**
 * Stops the followers, then the leader. While a follower is connected, a leader that stops waits up to 7 s for it to
 * take over (`TryLeadershipTransferOnShutdown` in etcdserver/server.go).
 *
 * @param stop stops some members at the same time
 */
export async function stopLeaderLast<Member, Result>(
  members: readonly Member[],
  leader: Member | undefined,
  stop: (some: readonly Member[]) => Promise<readonly Result[]>,
): Promise<Result[]> {
  const followers = members.filter((member) => member !== leader);
  const first = Promise.resolve(followers.length === 0 ? [] : stop(followers));
  // A follower that cannot be stopped must not keep the leader running.
  await Promise.allSettled([first]);
  const last = leader === undefined ? [] : await stop([leader]);
  return [...(await first), ...last];
}

/** Like `Promise.all`, but waits for all members even if one fails, so that the lock is held until then. */
export async function allDone<T>(steps: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(steps);
  return Promise.all(steps);
}
