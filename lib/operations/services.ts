import { once } from "node:events";
import { isAboutUser } from "../client";
import { clientOptions, explainFailure, withEndpoints, type ConnectionOptions } from "../connection/connect";
import {
  ServiceRegistry,
  type Change,
  type Discovery,
  type EndpointProblem,
  type InvalidEntry,
  type Layout,
  type ProblemKind,
  type Snapshot,
} from "../discovery";

/**
 * Calls `use` with a client for service discovery in the cluster. Closes the client afterwards, which deregisters the
 * services that were registered through it.
 */
export function withRegistry<T>(
  options: ConnectionOptions,
  layout: Layout,
  signal: AbortSignal,
  use: (registry: ServiceRegistry) => Promise<T>,
): Promise<T> {
  return withEndpoints(options, signal, async (connection) => {
    const registry = new ServiceRegistry({ ...clientOptions(connection), layout });
    try {
      return await use(registry);
    } catch (error) {
      throw await explainFailure(error, connection, options, "keys");
    } finally {
      await registry.close();
    }
  });
}

/**
 * An event from watching the services registered in etcd: a change, an invalid entry, or the cached list becoming stale
 * or fresh again.
 */
export type WatchRecord =
  | { readonly type: "change"; readonly change: Change }
  | { readonly type: "stale"; readonly snapshot: Snapshot; readonly reason: string }
  | { readonly type: "fresh"; readonly snapshot: Snapshot }
  | { readonly type: "invalid"; readonly entry: InvalidEntry };

/**
 * Watches the services registered in etcd, and passes each event to `show` until `signal` aborts.
 *
 * @returns the last known list of services, marked as stale if it was never read from etcd
 * @throws EndpointProblem for permanent problems
 */
export async function followServices(
  discovery: Discovery,
  show: (record: WatchRecord) => void,
  signal: AbortSignal,
): Promise<Snapshot> {
  let problem: EndpointProblem | undefined;
  /** The kinds of errors already shown during the current outage of the watch, so that each is shown only once. */
  const shown = new Set<ProblemKind | undefined>();
  const showStale = (snapshot: Snapshot): void => {
    // Remembering only the last kind is not enough: retries can alternate between members that fail in different ways.
    if (shown.has(problem?.kind)) return;
    shown.add(problem?.kind);
    show({ type: "stale", snapshot, reason: staleReason(problem) });
  };

  discovery.on("problem", (latest) => {
    problem = latest;
    // There is no event "stale" before the first list.
    if (shown.size > 0 || discovery.snapshot.confirmedAt === undefined) showStale(discovery.snapshot);
  });
  discovery.on("stale", showStale);
  discovery.on("fresh", (snapshot) => {
    shown.clear();
    problem = undefined;
    show({ type: "fresh", snapshot });
  });
  discovery.on("change", (change) => show({ type: "change", change }));
  discovery.on("invalid", (entry) => show({ type: "invalid", entry }));

  await discovery.ready({ signal }).catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
  if (!signal.aborted) await once(signal, "abort");
  return discovery.snapshot;
}

/** Kinds of errors which mean that a member is reachable, but the cluster is unhealthy. */
const REPORTED_BY_MEMBERS: readonly ProblemKind[] = ["no-leader", "no-quorum", "corrupt"];

export function staleReason(problem: EndpointProblem | undefined): string {
  if (problem === undefined) return "no member responds";
  const { kind, message } = problem;
  return isAboutUser(kind) || REPORTED_BY_MEMBERS.includes(kind)
    ? message
    : `no member responds (${message})`;
}
