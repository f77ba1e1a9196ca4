import { setMaxListeners } from "node:events";
import {
  isTimeout,
  MemberClient,
  parseEndpoints,
  restate,
  settle,
  type Endpoint,
  type EndpointProblem,
} from "../client";
import { listMembers, type ListedMember, type StatusAnswer } from "../client/member-status";
import { withDefaultSelector } from "../common/advice";
import { haveSameAddress } from "./addresses";
import { seeLogs } from "./check";
import { callTimeoutOf, type ClusterConnection } from "./options";
import { askStatus } from "./probes/diagnose";
import { httpGet } from "./probes/member-http";
import type { ProbeOptions } from "./probes/ports";
import { TlsContexts } from "./probes/tls-handshake";

/** A client for each endpoint, kept open over several rounds of requests. */
export interface Session {
  readonly members: readonly MemberClient[];
  readonly probeOptions: ProbeOptions;
  readonly listMembers: (member: MemberClient) => Promise<ListedMember[]>;
  readonly askStatus: (member: MemberClient) => Promise<StatusAnswer>;
  /** Connects once more, and returns whether the client port has refused a connection since the last `askStatus`. */
  readonly hasRefused: (endpoint: Endpoint) => Promise<boolean>;
}

/**
 * Opens an etcd client for each endpoint, runs `use` with these clients, and closes them afterwards.
 *
 * @throws UsageError if the options are wrong
 */
export async function withSession<T>(
  options: ClusterConnection,
  use: (session: Session) => Promise<T>,
): Promise<T> {
  const callTimeoutMs = callTimeoutOf(options);
  // Each endpoint adds a listener, and Node warns if there are more than ten.
  if (options.signal !== undefined) setMaxListeners(0, options.signal);

  const refusingUrls = new Set<string>();
  // A copy of an endpoint would keep its first address, even if the route changes.
  const endpoints = parseEndpoints(options).map((endpoint) =>
    Object.assign(endpoint, { onRefused: () => void refusingUrls.add(endpoint.url) }),
  );
  const { tls, user, privateNetwork = false } = options;
  const probeOptions = { tls, tlsContexts: new TlsContexts(tls), callTimeoutMs, privateNetwork };
  const connection = { tls, user, callTimeoutMs };

  // Without a definition, only the other members know the peer URLs of one that does not respond.
  let listed: readonly ListedMember[] = [];
  const peerUrlsOf = ({ label, url }: Endpoint): readonly string[] | undefined =>
    options.expectation?.members.find(({ name }) => name === label)?.peerUrls ??
    listed.find(({ clientUrls }) => clientUrls.some((other) => haveSameAddress(other, url)))?.peerUrls;

  const members = endpoints.map((endpoint) => new MemberClient(endpoint, connection));
  try {
    for (const member of members) member.prepare();

    const session: Session = {
      members,
      probeOptions,
      listMembers: async (member) => (listed = await listMembers(member)),
      askStatus: async (member) => {
        const askedAt = performance.now();
        const answer = await askStatus(member, {
          ...probeOptions,
          peerUrls: () => peerUrlsOf(member.endpoint) ?? [],
          remedies: options.expectation?.certificateRemedies,
        });
        const tookMs = performance.now() - askedAt;
        refusingUrls.delete(member.endpoint.url);

        if (answer.ok) return { ...answer, tookMs };
        return { ok: false, problem: withKnownCause(answer.problem, member.endpoint, options), tookMs };
      },
      hasRefused: async (endpoint) => {
        // If a member exits during the last request, that request only loses its connection.
        const answer = await settle(httpGet(endpoint, "/version", probeOptions));
        if (options.connectTo?.(endpoint.url) === undefined) return refusingUrls.has(endpoint.url);

        // A tunnel closes the connection if the member refuses it. Its own report may be about an earlier one.
        const isClosed = !answer.ok && !isTimeout(answer.problem.kind);
        return isClosed && options.tunnelFailure?.(endpoint.url)?.kind === "refused";
      },
    };

    const urls = members.map(({ endpoint }) => endpoint.url);
    return await withDefaultSelector({ endpoints: urls.join(",") }, () => use(session));
  } finally {
    for (const member of members) member.close();
  }
}

/**
 * Returns a more helpful version of a connection error. It says why the tunnel to the endpoint failed, how to start a
 * stopped member, or how to see its logs, where these apply.
 */
function withKnownCause(
  problem: EndpointProblem,
  { url, label }: Endpoint,
  options: ClusterConnection,
): EndpointProblem {
  const failure = options.tunnelFailure?.(url, problem);
  const known = failure ? restate(problem, failure.kind ?? "unreachable", failure.message, failure) : problem;
  if (known.kind !== "refused" && known.kind !== "disconnected") return known;

  const start = known.kind === "refused" ? options.expectation?.startRemedy?.(label) : undefined;
  // The client's remedy cannot name our commands, so they are added here.
  const remedy = start ?? failure?.remedy ?? `${problem.remedy}${seeLogs()}`;
  return restate(known, known.kind, known.message, { remedy });
}
