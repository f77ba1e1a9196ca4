import { once } from "node:events";
import { isAboutUser } from "../client";
import { clientUrls, explainFailure, withEndpoints, type ConnectionOptions } from "../connection/connect";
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

/** Opens a registry of services, and closes it when `use` has settled. Closing also removes registrations. */
export function withRegistry<T>(
  options: ConnectionOptions,
  layout: Layout,
  signal: AbortSignal,
  use: (registry: ServiceRegistry) => Promise<T>,
): Promise<T> {
  return withEndpoints(options, signal, async (connection) => {
    const { tls, user, connectTo, callTimeoutMs } = connection;
    const endpoints = clientUrls(connection);
    const registry = new ServiceRegistry({ endpoints, tls, user, connectTo, layout, callTimeoutMs });
    try {
      return await use(registry);
    } catch (error) {
      throw await explainFailure(error, connection, options);
    } finally {
      await registry.close();
    }
  });
}

/** An event while services are watched. */
export type WatchRecord =
  | { readonly type: "change"; readonly change: Change }
  | { readonly type: "stale"; readonly snapshot: Snapshot; readonly reason: string }
  | { readonly type: "fresh"; readonly snapshot: Snapshot }
  | { readonly type: "invalid"; readonly entry: InvalidEntry };

/**
 * Reports all changes until the signal aborts.
 *
 * @returns the last snapshot; stale if nothing was listed until then
 * @throws EndpointProblem for permanent problems
 */
export async function followServices(
  discovery: Discovery,
  show: (record: WatchRecord) => void,
  signal: AbortSignal,
): Promise<Snapshot> {
  let problem: EndpointProblem | undefined;
  /**
   * The kinds of problems shown since the snapshot became stale. Each kind is shown once, because different members can
   * fail in different ways.
   */
  const shown = new Set<ProblemKind | undefined>();
  const showStale = (snapshot: Snapshot): void => {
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

/**
 * Kinds of problems that a responding member reports. Apart from these and problems with the user, a problem means that
 * no member responds.
 */
const REPORTED_BY_MEMBERS: readonly ProblemKind[] = ["no-leader", "no-quorum", "corrupt"];

export function staleReason(problem: EndpointProblem | undefined): string {
  if (problem === undefined) return "no member responds";
  const { kind, message } = problem;
  return isAboutUser(kind) || REPORTED_BY_MEMBERS.includes(kind)
    ? message
    : `no member responds (${message})`;
}
