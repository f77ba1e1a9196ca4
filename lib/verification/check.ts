import {
  isAboutUser,
  type Answer,
  type Endpoint,
  type EndpointProblem,
  type MemberClient,
  type ProblemKind,
} from "../client";
import type { ListedMember, MemberFacts, MemberStatus, StatusAnswer } from "../client/member-status";
import { hasDefinition, quotedCommand } from "../common/advice";
import { joinAnd } from "../common/messages";
import { groupBy } from "./group-by";
import type { BackupReport, ClusterExpectation } from "./options";
import type { HashOptions } from "./probes/hashes";
import type { Metrics } from "./probes/metrics";
import type { PeerPort, ProbeOptions } from "./probes/ports";
import type { TlsHandshake } from "./probes/tls-handshake";
import type { TemporaryKeys } from "./temporary-keys";

/** The result of a check. `warned` means that the cluster works, but an operator should act. */
export type Outcome = "passed" | "warned" | "failed" | "skipped";

/**
 * The machine-readable category of a finding: why a request failed, or a category that only checks use. The alarms are
 * `no-space` and `corrupt`.
 */
export type FindingKind =
  | ProblemKind
  /** Skipped, because there is no status. `member-answers` or `authentication` reports the cause. */
  | "no-status"
  | "different-data"
  /** Skipped, because hashing a large database would pause requests, or no two hashes were comparable. */
  | "not-compared"
  /** The HTTP gateway was tested, and requires a password. */
  | "gateway-rejects-anonymous"
  /** Skipped, because the cluster does not have what the check is about. */
  | "not-applicable"
  /** Passed, with figures that the verbose output shows for each member. */
  | "measurement"
  /** A security check has no result. */
  | "unfinished";

/** A finding of a check, about one member or about the cluster. */
export interface Finding {
  readonly outcome: Outcome;
  /**
   * The machine-readable category. Programs should use it, because the texts may change.
   * @default - the check and the outcome say enough
   */
  readonly kind?: FindingKind | undefined;
  /** The affected endpoint; `undefined`: the whole cluster. */
  readonly endpoint?: Endpoint | undefined;
  /** What the check found, as one sentence without a final period. */
  readonly reason: string;
  /** What the operator should do about the finding. */
  readonly remedy?: string | undefined;
  /** Whether waiting cannot fix the failure. If so, `waitUntilHealthy` gives up. */
  readonly permanent?: boolean | undefined;
}

export const passed = (reason: string, endpoint?: Endpoint): Finding => ({
  outcome: "passed",
  endpoint,
  reason,
});

export const skipped = (reason: string, endpoint?: Endpoint): Finding => ({
  outcome: "skipped",
  endpoint,
  reason,
});

export const notApplicable = (reason: string): Finding => ({ ...skipped(reason), kind: "not-applicable" });

/** Creates the finding for a security check that got no result. It becomes a warning, unless another check fails. */
export const unfinished = (
  reason: string,
  remedy = "Check again, with a longer --call-timeout.",
): Finding => ({ ...skipped(`could not be checked: ${reason}`), kind: "unfinished", remedy });

export const warned = (reason: string, remedy?: string): Finding => ({ outcome: "warned", reason, remedy });

export const failed = (reason: string, remedy?: string, endpoint?: Endpoint): Finding => ({
  outcome: "failed",
  endpoint,
  reason,
  remedy,
});

/** Creates a failure that waiting cannot fix. */
export const permanentFailure = (reason: string, remedy?: string, endpoint?: Endpoint): Finding => ({
  ...failed(reason, remedy, endpoint),
  permanent: true,
});

/** One endpoint during a verification. All checks share the requests, so each is sent once. No promise rejects. */
export interface CheckedMember {
  readonly endpoint: Endpoint;
  readonly client: MemberClient;
  /** The member's status. Settles when this endpoint responds, without waiting for the others. */
  readonly status: Promise<StatusAnswer>;
  /** The member list that this member returns. */
  readonly memberList: Promise<Answer<readonly ListedMember[]>>;
  /** Returns the result of a TLS handshake with our client certificate; for `https://` only. */
  readonly handshake: () => Promise<TlsHandshake>;
  /** The results of probing this member's peer URLs. */
  readonly peers: () => Promise<readonly PeerPort[]>;
  readonly metrics: () => Promise<Answer<Metrics>>;
}

export interface CheckContext extends HashOptions, ProbeOptions {
  readonly expectation: ClusterExpectation | undefined;
  readonly members: readonly CheckedMember[];
  /** IDs of the checks that the user has asked for by name. @default - none */
  readonly namedChecks?: readonly string[] | undefined;
  /** The responses of all endpoints: settles with the slowest one. */
  readonly facts: Promise<readonly MemberFacts[]>;
  readonly keys: TemporaryKeys;
  /** The prefix of all keys that the checks write; ends with a slash. */
  readonly keyPrefix: string;
  readonly backups?: (() => Promise<BackupReport | undefined>) | undefined;
  /** The user for all requests; `undefined`: none, or the common name of the client certificate. */
  readonly userName: string | undefined;
  readonly signal: AbortSignal | undefined;
}

/** One check of a cluster. `checks/index.ts` lists all checks. */
export interface Check {
  /** Stable ID in kebab-case, for programs and the options `checks` and `skip`. */
  readonly id: string;
  /** A noun phrase that fits each outcome, such as `disk latency`. */
  readonly title: string;
  /** Returns why the check does not apply; `undefined` if it does. */
  readonly skip?: (context: CheckContext) => string | undefined;
  /**
   * Performs the check and returns its findings. Checks run in parallel; only `same-data` runs after them. Rejects only
   * because of a bug.
   */
  readonly run: (context: CheckContext) => Promise<Finding[]>;
}

interface RespondingMember {
  readonly endpoint: Endpoint;
  readonly status: MemberStatus;
}

/** The endpoints that responded. `member-answers` reports the others. */
export function respondingMembers(facts: readonly MemberFacts[]): RespondingMember[] {
  return facts.flatMap(({ endpoint, status }) => (status.ok ? [{ endpoint, status: status.value }] : []));
}

/**
 * Whether the members report different cluster IDs. Such members cannot be compared, and `same-cluster` reports them.
 */
export const areInDifferentClusters = (members: readonly RespondingMember[]): boolean =>
  new Set(members.map(({ status }) => status.clusterId)).size > 1;

export const differentClusters: Finding = skipped("the endpoints belong to different clusters");

/** The finding for a failed request. Only `authentication` reports problems with the user. */
export function requestFailure(what: string, problem: EndpointProblem): Finding {
  const { message, remedy, kind } = problem;
  const reason = `${what}: ${message}`;
  return { ...(isAboutUser(kind) ? skipped(reason) : failed(reason, remedy)), kind };
}

/** The labels of the members, grouped by `key`. */
export function groupLabels<T extends { readonly endpoint?: Endpoint | undefined }>(
  items: readonly T[],
  key: (item: T) => string,
): Map<string, string[]> {
  const groups = [...groupBy(items, key)];
  return new Map(groups.map(([value, same]) => [value, same.map(({ endpoint }) => endpoint?.label ?? "")]));
}

/** Formats pairs of a value and the members that have it: `a and b: x; c: y`. */
export function describeGroups(groups: Iterable<readonly [string, readonly string[]]>): string {
  return Array.from(groups, ([value, labels]) => `${joinAnd(labels)}: ${value}`).join("; ");
}

/** The findings of a check for one member. */
type MemberFindings = Finding | Finding[] | Promise<Finding | Finding[]>;

/** Checks all members in parallel, and adds the member's endpoint to each finding. */
export async function checkAll(
  { members }: CheckContext,
  check: (member: CheckedMember, index: number) => MemberFindings,
): Promise<Finding[]> {
  const findings = members.map(async (member, index) => {
    const ofMember = [await check(member, index)].flat();
    return ofMember.map((finding) => ({ ...finding, endpoint: member.endpoint }));
  });
  return (await Promise.all(findings)).flat();
}

/** The finding that skips a member without a status. `member-answers` reports the cause. */
export const noResponse: Finding = { ...skipped("does not respond"), kind: "no-status" };

/** Whether the status request failed for a reason other than authentication or permissions. */
export const isSilent = (status: StatusAnswer): boolean => !status.ok && !isAboutUser(status.problem.kind);

/** Checks each member that returns its status, without waiting for the others. */
export function checkEach(
  context: CheckContext,
  check: (member: CheckedMember, status: MemberStatus, index: number) => MemberFindings,
): Promise<Finding[]> {
  return checkAll(context, async (member, index) => {
    const status = await member.status;
    return status.ok ? check(member, status.value, index) : noResponse;
  });
}

/** Creates the `run` function of a check that compares the members that respond. The check is skipped if none does. */
export function checkTogether(
  check: (members: RespondingMember[], context: CheckContext) => Finding[] | Promise<Finding[]>,
): Check["run"] {
  return async (context) => {
    const members = respondingMembers(await context.facts);
    if (members.length === 0) return [{ ...skipped("no member responds"), kind: "no-status" }];
    return check(members, context);
  };
}

/** Checks each member by its metrics, without waiting for the others. Members without metrics are skipped. */
export function checkEachByMetrics(
  context: CheckContext,
  check: (metrics: Metrics, status: MemberStatus) => MemberFindings,
): Promise<Finding[]> {
  // Metrics are large, so they are only requested from members that respond.
  return checkEach(context, async (member, status) => {
    const metrics = await member.metrics();
    if (!metrics.ok) return skipped(`no metrics: ${metrics.problem.message}`);
    return check(metrics.value, status);
  });
}

/** The metrics of all members that return them. */
export async function allMetrics({ members }: CheckContext): Promise<Metrics[]> {
  const answers = await Promise.all(members.map((member) => member.metrics()));
  return answers.flatMap((answer) => (answer.ok ? [answer.value] : []));
}

/** Checks the peer ports of each member that responds, even if it rejects the user. */
export function checkPeerPorts(
  context: CheckContext,
  check: (ports: readonly PeerPort[]) => MemberFindings,
  ifUnknown: (reason: string) => Finding = skipped,
): Promise<Finding[]> {
  return checkAll(context, async ({ status, peers }) => {
    if (isSilent(await status)) return noResponse;
    const ports = await peers();
    return ports.length === 0 ? ifUnknown("its peer URLs are unknown") : check(ports);
  });
}

/**
 * Returns a skipped finding if the alarm NOSPACE is active, because writes then fail. `no-alarms` reports the alarm.
 */
export function skipIfFull({ alarms }: MemberStatus): Finding | undefined {
  return alarms.some(({ type }) => type === "NOSPACE") ? skipped("the alarm NOSPACE is active") : undefined;
}

/**
 * Returns a sentence that suggests the `logs` command, to append to a remedy. Without a cluster definition, that
 * command does not work, so the result is empty.
 */
export const seeLogs = (): string =>
  hasDefinition() ? ` To see the logs, run ${quotedCommand("logs")}.` : "";
