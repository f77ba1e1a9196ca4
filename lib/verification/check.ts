import type { ClientsState } from "../access/clients";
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
import { joinAnd, reasonOf } from "../common/messages";
import { groupBy } from "./group-by";
import type { BackupReport, ClusterExpectation, MachineReports, NoBackupReport } from "./options";
import type { HashOptions } from "./probes/hashes";
import type { Metrics } from "./probes/metrics";
import type { PeerPort, ProbeOptions } from "./probes/ports";
import type { TlsHandshake } from "./probes/tls-handshake";
import type { TemporaryKeys } from "./temporary-keys";

/** The result of a check. `warned` means that the cluster works, but an operator should act. */
export type Outcome = "passed" | "warned" | "failed" | "skipped";

/**
 * The machine-readable category of a health check's finding, such as `unreachable`, `different-data`, `no-space`
 * (etcd's NOSPACE alarm) or `corrupt` (its CORRUPT alarm).
 */
export type FindingKind =
  | ProblemKind
  /** Skipped, because the status request failed. The check `member-answers` or `authentication` reports why. */
  | "no-status"
  | "different-data"
  /** Skipped, because hashing a large database would pause requests, or no two hashes were comparable. */
  | "not-compared"
  /** The HTTP gateway was tested, and requires a password. */
  | "gateway-rejects-anonymous"
  /** Skipped, because the check does not apply, such as a certificate check on a cluster without TLS. */
  | "not-applicable"
  /** Passed, with figures that the verbose output shows for each member. */
  | "measurement"
  /** A security check could not be completed, for example because a request timed out. */
  | "unfinished";

/** A finding of a check, about one member or about the cluster. */
export interface Finding {
  readonly outcome: Outcome;
  /**
   * The machine-readable category of the finding. Match on this instead of `reason`, whose wording may change.
   * @default - no category
   */
  readonly kind?: FindingKind | undefined;
  /** The endpoint that this finding is about; `undefined` if it is about the whole cluster. */
  readonly endpoint?: Endpoint | undefined;
  /** What the check found, as one sentence without a final period. */
  readonly reason: string;
  /** What the operator should do about the finding. */
  readonly remedy?: string | undefined;
  /** Lines of YAML that follow the remedy, for the user to copy. @default - none */
  readonly yaml?: readonly string[] | undefined;
  /** Whether this failure is permanent, so that `waitUntilHealthy` gives up instead of retrying. */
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

// The report shows this as a warning if no check has failed, and as skipped otherwise.
/** Creates the result "could not be checked: REASON" for a security check that did not finish, e.g. after a timeout. */
export const unfinished = (
  reason: string,
  remedy = "Check again, with a longer --call-timeout.",
): Finding => ({ ...skipped(`could not be checked: ${reason}`), kind: "unfinished", remedy });

/** Returns the first line of an error. A reason is printed as a paragraph, and the rest may be a table or a list. */
export const firstLineOf = (error: unknown): string => reasonOf(error).replace(/:?\n.*/s, "");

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

/**
 * An etcd member under verification, with its client and its cached responses, which all health checks share. A failed
 * request resolves to an error value instead of rejecting.
 */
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
  /** Each endpoint's replies to etcd's Status and MemberList requests. Resolves once all have succeeded or failed. */
  readonly facts: Promise<readonly MemberFacts[]>;
  /** Reads all users from a member. The checks share the first call's result, because it takes many requests. */
  readonly users: (member: MemberClient) => Promise<ClientsState>;
  readonly keys: TemporaryKeys;
  /** The prefix of all keys that the checks write; ends with a slash. */
  readonly keyPrefix: string;
  readonly backups?: (() => Promise<BackupReport | NoBackupReport>) | undefined;
  readonly machines?: (() => Promise<MachineReports>) | undefined;
  /** The etcd user that the checks log in as; `undefined` if they are anonymous or use only a client certificate. */
  readonly userName: string | undefined;
  readonly signal: AbortSignal | undefined;
}

/** One health check of a cluster. `checks/index.ts` lists the checks that `verify` offers. */
export interface Check {
  /** The check's stable kebab-case ID, used in machine-readable output and to select or skip the check. */
  readonly id: string;
  /** The check's title in reports: a noun phrase that suits both success and failure, such as `disk latency`. */
  readonly title: string;
  /** Returns why the check does not apply; `undefined` if it does. */
  readonly skip?: (context: CheckContext) => string | undefined;
  /**
   * Runs the check and returns its findings. It must report cluster problems as findings instead of throwing.
   * All checks run in parallel, except the data consistency check, which runs last.
   */
  readonly run: (context: CheckContext) => Promise<Finding[]>;
}

interface RespondingMember {
  readonly endpoint: Endpoint;
  readonly status: MemberStatus;
}

/** Returns the endpoint and status of each member whose status request succeeded. */
export function respondingMembers(facts: readonly MemberFacts[]): RespondingMember[] {
  return facts.flatMap(({ endpoint, status }) => (status.ok ? [{ endpoint, status: status.value }] : []));
}

/** Returns the client of a responding member that is not a learner, because learners reject most requests. */
export function votingMember(
  responding: readonly RespondingMember[],
  { members }: CheckContext,
): MemberClient | undefined {
  const voter = responding.find(({ status }) => !status.isLearner);
  return members.find(({ endpoint }) => endpoint === voter?.endpoint)?.client;
}

/** Whether the members report more than one cluster ID, in which case comparing their state is meaningless. */
export const areInDifferentClusters = (members: readonly RespondingMember[]): boolean =>
  new Set(members.map(({ status }) => status.clusterId)).size > 1;

export const noDefinition: Finding = skipped("requires the cluster's definition");

export const differentClusters: Finding = skipped("the endpoints belong to different clusters");

/**
 * Converts the error of an etcd request to a check result: `skipped` for a login or permission error, else `failed`.
 */
export function requestFailure(what: string, problem: EndpointProblem): Finding {
  const { message, remedy, kind } = problem;
  const reason = `${what}: ${message}`;
  // The `authentication` check already reports login and permission errors.
  return { ...(isAboutUser(kind) ? skipped(reason) : failed(reason, remedy)), kind };
}

/** Groups per-member items by `key`, and returns the display names of the members in each group. */
export function groupLabels<T extends { readonly endpoint?: Endpoint | undefined }>(
  items: readonly T[],
  key: (item: T) => string,
): Map<string, string[]> {
  const groups = [...groupBy(items, key)];
  return new Map(groups.map(([value, same]) => [value, same.map(({ endpoint }) => endpoint?.label ?? "")]));
}

/** Formats which members have which value, such as `etcd-1 and etcd-2: 3.6.1; etcd-3: 3.5.21`. */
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

/** The health check result "skipped: does not respond", for a member whose status request failed. */
export const noResponse: Finding = { ...skipped("does not respond"), kind: "no-status" };

/** Whether a member failed to answer a status request. A login or permission error counts as an answer. */
export const isSilent = (status: StatusAnswer): boolean => !status.ok && !isAboutUser(status.problem.kind);

/**
 * Runs `check` on each member as soon as its status arrives, and returns all findings. A member whose status request
 * fails gets a `skipped` finding.
 */
export function checkEach(
  context: CheckContext,
  check: (member: CheckedMember, status: MemberStatus, index: number) => MemberFindings,
): Promise<Finding[]> {
  return checkAll(context, async (member, index) => {
    const status = await member.status;
    return status.ok ? check(member, status.value, index) : noResponse;
  });
}

/**
 * Builds a cluster-wide health check, which calls `check` once with the members that respond. If none responds, the
 * check is reported as skipped.
 */
export function checkTogether(
  check: (members: RespondingMember[], context: CheckContext) => Finding[] | Promise<Finding[]>,
): Check["run"] {
  return async (context) => {
    const members = respondingMembers(await context.facts);
    if (members.length === 0) return [{ ...skipped("no member responds"), kind: "no-status" }];
    return check(members, context);
  };
}

/**
 * Runs `check` on each member's Prometheus metrics in parallel, and returns all findings. A member that returns no
 * metrics gets a `skipped` finding.
 */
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

/**
 * Probes the peer ports of each responding member, runs `check` on the results, and returns all findings.
 *
 * @param ifUnknown creates the finding for a member whose peer URLs are unknown
 */
export function checkPeerPorts(
  context: CheckContext,
  check: (ports: readonly PeerPort[], member: CheckedMember) => MemberFindings,
  ifUnknown: (reason: string) => Finding = skipped,
): Promise<Finding[]> {
  return checkAll(context, async (member) => {
    // A member that answers with a login or permission error counts as responding.
    if (isSilent(await member.status)) return noResponse;
    const ports = await member.peers();
    return ports.length === 0 ? ifUnknown("its peer URLs are unknown") : check(ports, member);
  });
}

/** Returns a `skipped` finding if etcd's NOSPACE alarm is active, for checks that need a writable database. */
export function skipIfFull({ alarms }: MemberStatus): Finding | undefined {
  return alarms.some(({ type }) => type === "NOSPACE") ? skipped("the alarm NOSPACE is active") : undefined;
}

/**
 * Returns a sentence that suggests the `logs` command, to append to a remedy. Without a cluster definition, that
 * command does not work, so the result is empty.
 */
export const seeLogs = (): string =>
  hasDefinition() ? ` To see the logs, run ${quotedCommand("logs")}.` : "";
