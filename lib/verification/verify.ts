import { isAboutUser, isOutOfReach, settle, untilAborted } from "../client";
import { UsageError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { notApplicable, type Check, type CheckContext, type CheckedMember, type Finding } from "./check";
import { allChecks } from "./checks";
import { authentication, authSetting } from "./checks/authentication";
import { latestBackup } from "./checks/backups";
import { memberAnswers, noAlarms } from "./checks/member-answers";
import { sameData } from "./checks/same-data";
import { certificateExpiries } from "./expiries";
import type { BackupReport, ClusterConnection } from "./options";
import { worstOutcome } from "./printers/summary";
import type { HashOptions } from "./probes/hashes";
import type { ListedMember, MemberFacts } from "../client/member-status";
import { memberMetrics } from "./probes/metrics";
import { peerUrlsOf, probePeerPort } from "./probes/ports";
import { probeTls } from "./probes/tls-handshake";
import type { CheckReport, CheckResult, EndpointStatus, Verdict, VerificationReport } from "./report";
import { withSession, type Session } from "./session";
import { statusRow } from "./status";
import { randomKeyPrefix, TemporaryKeys } from "./temporary-keys";

export type VerifyOptions = ClusterConnection & CheckOptions;

interface CheckOptions extends HashOptions {
  /**
   * IDs of the checks to run. `member-answers`, `no-alarms` and `authentication` always run.
   * @default "all"
   */
  readonly checks?: "all" | readonly string[] | undefined;
  /**
   * IDs of checks to skip, except `auth-setting` and those that always run.
   * @default - none
   */
  readonly skip?: readonly string[] | undefined;
  /**
   * Report warnings as failures.
   * @default false
   */
  readonly strict?: boolean | undefined;
  /** Reads the backups to check. @default - backups are not checked */
  readonly backups?: (() => Promise<BackupReport | undefined>) | undefined;
}

/**
 * Runs all checks once. Writes only keys with a random prefix, and removes them.
 *
 * @returns a report, even if the cluster is unhealthy or unreachable
 * @throws UsageError if the options are wrong
 */
export async function verify(options: VerifyOptions): Promise<VerificationReport> {
  const checks = selectChecks(options);
  return withSession(options, (session) => verifyOnce(session, checks, options));
}

/**
 * Runs all checks once, with clients that are already open. `same-data` runs last, because it blocks the requests of
 * the other checks.
 *
 * @param isFinal gets the report of the other checks; if the caller will try again, the data is not compared
 */
export async function verifyOnce(
  session: Session,
  checks: readonly Check[],
  options: VerifyOptions,
  isFinal: (report: VerificationReport) => boolean = () => true,
): Promise<VerificationReport> {
  const startedAt = new Date();
  const began = performance.now();
  const context = startRequests(session, options);
  try {
    const answers = Promise.all([
      context.facts,
      Promise.all(checks.filter((check) => check !== sameData).map((check) => runCheck(check, context))),
      certificateExpiries(context, checks),
      // The check reports why backups cannot be read.
      checks.includes(latestBackup) ? context.backups?.().catch(() => undefined) : undefined,
    ]);
    const [facts, ran, certificates, backups] = await untilAborted(answers, options.signal);
    const endpoints = facts.map((fact) => statusRow(fact.endpoint, fact.status, options.expectation));
    const reportOf = (reports: CheckReport[]): VerificationReport => ({
      verdict: verdictOf(endpoints, reports, options),
      clusterName: options.expectation?.clusterName,
      location: options.expectation?.location,
      endpoints,
      checks: reports,
      certificates,
      latestBackupAt: backups?.latest?.time,
      startedAt,
      tookMs: performance.now() - began,
    });

    const report = reportOf(withFinalOutcomes(ran, options));
    if (!isFinal(report) || !checks.includes(sameData)) return report;

    const compared = await untilAborted(runCheck(sameData, context), options.signal);
    return reportOf(withFinalOutcomes(ran.toSpliced(checks.indexOf(sameData), 0, compared), options));
  } finally {
    await context.keys.remove();
  }
}

/** The results of the other checks depend on these. */
const REQUIRED_CHECKS: readonly Check[] = [memberAnswers, noAlarms, authentication];

/** @throws UsageError for an unknown ID, and if a required check would be skipped */
export function selectChecks({ checks = "all", skip = [] }: VerifyOptions): Check[] {
  const known = allChecks.map(({ id }) => id);
  const unknown = [...(checks === "all" ? [] : checks), ...skip].filter((id) => !known.includes(id));
  if (unknown.length > 0) {
    throw new UsageError(`no such check: ${unknown.join(", ")}`, {
      remedy: `Available checks: ${known.join(", ")}.`,
    });
  }
  const required = [...REQUIRED_CHECKS, authSetting]
    .filter(({ id }) => skip.includes(id))
    .map(({ id }) => id);
  if (required.length > 0) {
    throw new UsageError(`${joinAnd(required)} cannot be skipped`, {
      remedy: "Skip only other checks.",
    });
  }
  return allChecks.filter(
    (check) =>
      REQUIRED_CHECKS.includes(check) ||
      ((checks === "all" || checks.includes(check.id)) && !skip.includes(check.id)),
  );
}

/** Sends the first requests and returns at once, so that each check waits only for the responses that it needs. */
function startRequests(session: Session, options: VerifyOptions): CheckContext {
  const { probeOptions } = session;
  const { tlsContexts, callTimeoutMs } = probeOptions;
  const joiningUrls = options.expectation?.joining?.flatMap(({ peerUrls }) => peerUrls) ?? [];
  const withoutJoining = (list: readonly ListedMember[]): ListedMember[] =>
    list.filter(({ peerUrls }) => !peerUrls.some((url) => joiningUrls.includes(url)));
  const members: CheckedMember[] = session.members.map((member) => {
    const { endpoint } = member;
    const status = session.askStatus(member);
    const memberList = settle(session.listMembers(member).then(withoutJoining));
    return {
      endpoint,
      client: member,
      status,
      memberList,
      handshake: once(() => probeTls(endpoint, tlsContexts.own(), callTimeoutMs)),
      peers: once(async () => {
        const urls = await peerUrlsOf(endpoint, options.expectation, status, memberList);
        return Promise.all(urls.map((url) => probePeerPort(endpoint, url, probeOptions)));
      }),
      metrics: once(async () => {
        const answer = await status;
        return answer.ok ? settle(memberMetrics(endpoint, probeOptions)) : answer;
      }),
    };
  });
  const facts: Promise<MemberFacts[]> = Promise.all(
    members.map(async ({ endpoint, status, memberList }) => ({
      endpoint,
      status: await status,
      memberList: await memberList,
    })),
  );
  return {
    members,
    expectation: options.expectation,
    facts,
    keys: new TemporaryKeys(callTimeoutMs),
    keyPrefix: randomKeyPrefix(),
    ...probeOptions,
    backups: options.backups && once(options.backups),
    userName: options.user?.name,
    signal: options.signal,
    evenIfLarge: options.evenIfLarge ?? (options.checks !== "all" && options.checks?.includes(sameData.id)),
    onNotice: options.onNotice,
  };
}

async function runCheck(check: Check, context: CheckContext): Promise<Omit<CheckReport, "outcome">> {
  const began = performance.now();
  const skipped = check.skip?.(context);
  const findings =
    skipped === undefined
      ? await explainSkipped(await check.run(context), context)
      : [notApplicable(skipped)];
  return {
    id: check.id,
    title: check.title,
    results: findings.map(({ outcome, kind, endpoint, reason, remedy, permanent }) => ({
      outcome,
      kind,
      member: context.expectation === undefined ? undefined : endpoint?.label,
      endpoint: endpoint?.url,
      reason,
      remedy,
      permanent: permanent ?? false,
    })),
    tookMs: performance.now() - began,
  };
}

/** After a failure, such as a lost quorum, unfinished checks stay skipped: their warnings would hide the cause. */
function withFinalOutcomes(
  checks: readonly Omit<CheckReport, "outcome">[],
  { strict = false }: VerifyOptions,
): CheckReport[] {
  const hasFailed = checks.some(({ results }) => results.some(({ outcome }) => outcome === "failed"));
  return checks.map((check) => {
    const results = check.results.map((result): CheckResult => {
      const isWarning = result.outcome === "warned" || (result.kind === "unfinished" && !hasFailed);
      return isWarning ? { ...result, outcome: strict ? "failed" : "warned" } : result;
    });
    return { ...check, outcome: worstOutcome(results.map(({ outcome }) => outcome)), results };
  });
}

/** Members that reject the user do respond. `authentication` reports the cause and the remedy. */
async function explainSkipped(findings: readonly Finding[], { facts }: CheckContext): Promise<Finding[]> {
  const rejecting = (await facts).filter(({ status }) => !status.ok && isAboutUser(status.problem.kind));
  return findings.map((finding) =>
    finding.kind === "no-status" &&
    rejecting.some(({ endpoint }) => finding.endpoint === undefined || finding.endpoint === endpoint)
      ? { ...finding, reason: "requires a user who can read the status" }
      : finding,
  );
}

function verdictOf(
  endpoints: readonly EndpointStatus[],
  checks: readonly CheckReport[],
  { privateNetwork = false }: VerifyOptions,
): Verdict {
  if (privateNetwork && endpoints.every(({ problem }) => isOutOfReach(problem?.kind))) return "unreachable";
  return checks.some(({ outcome }) => outcome === "failed") ? "unhealthy" : "healthy";
}

/** Sends a request when it is first needed, and keeps the answer. */
function once<T>(request: () => Promise<T>): () => Promise<T> {
  let answer: Promise<T> | undefined;
  return () => (answer ??= request());
}
