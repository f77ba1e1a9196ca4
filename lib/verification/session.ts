import { setMaxListeners } from "node:events";
import { MemberClient, parseEndpoints, restate, type EndpointProblem } from "../client";
import { haveSameAddress } from "./addresses";
import { callTimeoutOf, type ClusterConnection } from "./options";
import { askStatus } from "./probes/diagnose";
import type { ListedMember, StatusAnswer } from "./probes/member-status";
import { TlsContexts } from "./probes/tls-handshake";

/** A client for each endpoint, kept open over several rounds of requests. */
export interface Session {
  readonly members: readonly MemberClient[];
  readonly budget: CallBudget;
  readonly tls: TlsContexts;
  /** What members have reported about each other in this round. */
  readonly reports: PeerReports;
  /** Begins a round of requests, and the time for it. */
  readonly begin: () => void;
  readonly askStatus: (member: MemberClient) => Promise<StatusAnswer>;
}

/**
 * Opens the clients, passes them to `use`, and closes them in the end.
 *
 * @throws UsageError if the options are wrong
 */
export async function withSession<T>(
  options: ClusterConnection,
  use: (session: Session) => Promise<T>,
): Promise<T> {
  const budget = new CallBudget(callTimeoutOf(options));
  // Each endpoint adds a listener, and Node warns if there are more than ten.
  if (options.signal !== undefined) setMaxListeners(0, options.signal);
  const endpoints = parseEndpoints(options);
  const tls = new TlsContexts(options.tls);
  const reports = new PeerReports();
  const connection = {
    tls: options.tls,
    user: options.user,
    callTimeoutMs: () => Math.round(budget.leftMs()),
  };
  const members = endpoints.map((endpoint) => new MemberClient(endpoint, connection));
  try {
    for (const member of members) member.prepare();
    return await use({
      members,
      budget,
      tls,
      reports,
      begin: () => {
        reports.forget();
        budget.begin();
      },
      askStatus: async (member) => {
        const { label, url } = member.endpoint;
        const askedAt = performance.now();
        const answer = await askStatus(member, {
          callTimeoutMs: budget.callTimeoutMs,
          tls,
          peerUrls: () =>
            options.expectation?.members.find(({ name }) => name === label)?.peerUrls ??
            reports.peerUrlsAt(url),
          hasLeader: () => reports.hasLeader,
          privateNetwork: options.privateNetwork ?? false,
          remedies: options.expectation?.certificateRemedies,
        });
        const tookMs = performance.now() - askedAt;
        if (!answer.ok) return { ok: false, problem: withKnownCause(answer.problem, url, options), tookMs };
        if (answer.value.leaderId !== undefined) reports.hasLeader = true;
        return { ...answer, tookMs };
      },
    });
  } finally {
    for (const member of members) member.close();
  }
}

/** The caller may know that a tunnel has failed, or how to start a member that is not running. */
function withKnownCause(problem: EndpointProblem, url: string, options: ClusterConnection): EndpointProblem {
  const failure = options.tunnelFailure?.(url);
  if (failure !== undefined) return restate(problem, failure.kind ?? "unreachable", failure.message, failure);
  const remedy = options.expectation?.startMembers;
  if (problem.kind !== "refused" || remedy === undefined) return problem;
  return restate(problem, problem.kind, problem.message, { remedy });
}

/** What members report about each other in one round of requests. This helps to explain why others do not respond. */
class PeerReports {
  private readonly listed = new Map<string, ListedMember>();
  /** Whether any member reports a leader, which means that there is a quorum. */
  hasLeader = false;

  forget(): void {
    this.listed.clear();
    this.hasLeader = false;
  }

  addMemberList(members: readonly ListedMember[]): void {
    for (const member of members) this.listed.set(member.id, member);
  }

  /** The peer URLs of the member with this client endpoint; empty if there is none, or more than one. */
  peerUrlsAt(endpoint: string): readonly string[] {
    const [member, ...others] = [...this.listed.values()].filter(({ clientUrls }) =>
      clientUrls.some((url) => haveSameAddress(url, endpoint)),
    );
    return others.length === 0 ? (member?.peerUrls ?? []) : [];
  }
}

/** Timeout for later requests. A healthy member that responded to the first one responds at once. */
const LATER_CALL_MS = 800;

/**
 * Timeouts of the calls in one round of requests. The first calls get the full timeout. If a member does not respond,
 * later calls get less, so that the round takes at most one timeout plus a second, even if many members are down.
 */
class CallBudget {
  private beganAt = performance.now();
  private hasSilentMember = true;

  constructor(readonly callTimeoutMs: number) {}

  /** Begins a new round of requests. */
  begin(): void {
    this.beganAt = performance.now();
    this.hasSilentMember = true;
  }

  /** Gives later calls the full timeout, too. */
  allAnswered(): void {
    this.hasSilentMember = false;
  }

  /** When the last call must end, in the time of `performance.now()`; `undefined` if all members have responded. */
  endsAt(): number | undefined {
    return this.hasSilentMember ? this.beganAt + this.callTimeoutMs + LATER_CALL_MS : undefined;
  }

  /** Timeout for a call that begins now. */
  leftMs(): number {
    const endsAt = this.endsAt();
    if (endsAt === undefined) return this.callTimeoutMs;
    const left = endsAt - performance.now();
    return Math.min(this.callTimeoutMs, Math.max(left, LATER_CALL_MS));
  }
}
