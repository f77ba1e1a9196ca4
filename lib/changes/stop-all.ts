import { parseEndpoints } from "../client";
import type { ClusterConnection } from "../verification";
import { memberMetrics } from "../verification/probes/metrics";

/** Timeout for reading a member's metrics. Only a member that hangs takes this long. */
const TIMEOUT_MS = 2000;

/**
 * Finds the leader by reading each member's `/metrics`, which needs neither a login nor a quorum.
 *
 * @returns the leader's endpoint; undefined if no member reports that it is the leader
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
 * Stops the followers, then the leader. If the leader were stopped first, it would wait up to 7 s for a follower to
 * take over (`TryLeadershipTransferOnShutdown` in etcdserver/server.go).
 *
 * @param stop stops the given members in parallel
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

/**
 * Like `Promise.all`, but rejects only after all promises have settled, so that the caller does not release the
 * cluster's lock while members are still starting or stopping.
 */
export async function allDone<T>(steps: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(steps);
  return Promise.all(steps);
}
