import { readClients, type ClientsState } from "../access/clients";
import { isAboutUser, isOutOfReach, untilAborted } from "../client";
import { UsageError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { checkAll, isSilent, notApplicable, type Check, type CheckContext, type Finding } from "./check";
import { askMember, factsOf, once } from "./checked-member";
import { allChecks } from "./checks";
import { authentication, authSetting } from "./checks/authentication";
import { latestBackup } from "./checks/backups";
import { checkAnswer, laterRefusal, memberAnswers, noAlarms } from "./checks/member-answers";
import { sameData } from "./checks/same-data";
import { certificateExpiries } from "./expiries";
import type { BackupReport, ClusterConnection, MachineReports, NoBackupReport } from "./options";
import { worstOutcome } from "./printers/summary";
import type { HashOptions } from "./probes/hashes";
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
   * IDs of the checks to skip. `member-answers`, `no-alarms`, `authentication` and `auth-setting` cannot be skipped.
   * @default - none
   */
  readonly skip?: readonly string[] | undefined;
  /**
   * Report warnings as failures.
   * @default false
   */
  readonly strict?: boolean | undefined;
  /**
   * Returns the state of the cluster's backups, to check their age and integrity.
   * @default - backups are not checked
   */
  readonly backups?: (() => Promise<BackupReport | NoBackupReport>) | undefined;
  /**
   * Inspects the members' machines, to check their disks and whether they would start again.
   * @default - machines are not checked
   */
  readonly machines?: (() => Promise<MachineReports>) | undefined;
}

/**
 * Runs the health checks once against every endpoint of a cluster, using the etcd3 client. It writes only test keys
 * under a random prefix, which it removes afterwards.
 *
 * @returns a report, even if the cluster is unhealthy or unreachable
 * @throws UsageError if the options are wrong
 */
export async function verify(options: VerifyOptions): Promise<VerificationReport> {
  const checks = selectChecks(options);
  return withSession(options, (session) => verifyOnce(session, checks, options));
}

/**
 * Runs the given health checks once with clients that are already open, and returns the report. The data consistency
 * check runs last, because its hashing would block the requests of the other checks.
 *
 * @param isFinal receives the report of all other checks, and returns whether to run the expensive data consistency
 * check too. Return false if you are going to retry anyway.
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
    const parallelChecks = checks.filter((check) => check !== sameData);
    const answers = Promise.all([
      context.facts,
      Promise.all(parallelChecks.map((check) => runCheck(check, context))),
      certificateExpiries(context, checks),
      // If the backups cannot be read, `latestBackup` reports why.
      checks.includes(latestBackup) ? context.backups?.().catch(() => undefined) : undefined,
    ]);
    const [facts, runs, certificates, backups] = await untilAborted(answers, options.signal);

    const endpoints = facts.map((fact) => statusRow(fact.endpoint, fact.status, options.expectation));
    const reportOf = (reports: CheckReport[]): VerificationReport => ({
      verdict: verdictOf(endpoints, reports, options),
      clusterName: options.expectation?.clusterName,
      location: options.expectation?.location,
      endpoints,
      checks: reports,
      omittedChecks: options.skip,
      certificates,
      latestBackupAt: typeof backups === "object" ? backups.latest?.time : undefined,
      startedAt,
      tookMs: performance.now() - began,
    });

    const report = reportOf(withFinalOutcomes(runs, options));
    if (!isFinal(report)) return report;

    if (checks.includes(sameData)) {
      const comparison = await untilAborted(runCheck(sameData, context), options.signal);
      // The report keeps the order of `checks`.
      runs.splice(checks.indexOf(sameData), 0, comparison);
    }
    const allRuns = await untilAborted(withLaterRefusals(runs, session, context), options.signal);
    return reportOf(withFinalOutcomes(allRuns, options));
  } finally {
    await context.keys.remove();
  }
}

/**
 * Fails `member-answers` for each member whose client port has refused a connection after its status. The check that
 * needed the connection may only have been skipped.
 */
async function withLaterRefusals(
  runs: readonly CheckRun[],
  session: Session,
  context: CheckContext,
): Promise<CheckRun[]> {
  const findings = await checkAll(context, async ({ endpoint, status }) => {
    const answer = await status;
    const hasRefused = !isSilent(answer) && (await session.hasRefused(endpoint));
    return hasRefused ? laterRefusal() : checkAnswer({ endpoint, status: answer });
  });
  const results = findings.map((finding) => resultOf(finding, context));
  return runs.map((run) => (run.id === memberAnswers.id ? { ...run, results } : run));
}

/** The checks that always run, because the results of the other checks depend on them. */
export const REQUIRED_CHECKS: readonly Check[] = [memberAnswers, noAlarms, authentication];

/**
 * Returns the checks that the options `checks` and `skip` select, plus the required checks.
 *
 * @throws UsageError for an unknown ID, and if a required check would be skipped
 */
export function selectChecks({ checks = "all", skip = [] }: VerifyOptions): Check[] {
  const known = allChecks.map(({ id }) => id);
  const selected = checks === "all" ? known : checks;

  const unknown = [...selected, ...skip].filter((id) => !known.includes(id));
  if (unknown.length > 0) {
    throw new UsageError(`no such check: ${unknown.join(", ")}`, {
      remedy: `Available checks: ${known.join(", ")}.`,
    });
  }

  const unskippable = [...REQUIRED_CHECKS, authSetting].map(({ id }) => id);
  const refused = unskippable.filter((id) => skip.includes(id));
  if (refused.length > 0) {
    throw new UsageError(`${joinAnd(refused)} cannot be skipped`, { remedy: "Skip only other checks." });
  }

  const wanted = selected.filter((id) => !skip.includes(id));
  return allChecks.filter((check) => REQUIRED_CHECKS.includes(check) || wanted.includes(check.id));
}

/**
 * Starts requesting each member's status and member list, and returns the context that all health checks share. Does
 * not await the responses, so that each check waits only for those that it needs.
 */
function startRequests(session: Session, options: VerifyOptions): CheckContext {
  const members = session.members.map((client) => askMember(client, session, options));
  const namedChecks = options.checks === "all" ? undefined : options.checks;
  let users: Promise<ClientsState> | undefined;

  return {
    members,
    namedChecks,
    expectation: options.expectation,
    facts: Promise.all(members.map(factsOf)),
    users: (member) => (users ??= readClients(member, options.expectation?.clients?.knownUsers)),
    keys: new TemporaryKeys(session.probeOptions.callTimeoutMs),
    keyPrefix: randomKeyPrefix(),
    ...session.probeOptions,
    backups: options.backups && once(options.backups),
    machines: options.machines && once(options.machines),
    userName: options.user?.name,
    signal: options.signal,
    evenIfLarge: options.evenIfLarge ?? namedChecks?.includes(sameData.id),
    onNotice: options.onNotice,
  };
}

/** The results of one check, before its overall outcome (passed, warned, failed or skipped) is determined. */
type CheckRun = Omit<CheckReport, "outcome">;

async function runCheck(check: Check, context: CheckContext): Promise<CheckRun> {
  const began = performance.now();
  const isRequested = context.namedChecks?.includes(check.id) === true;
  const skipReason = check.skip?.(context);
  const findings =
    skipReason === undefined
      ? await explainSkipped(await check.run(context), context)
      : [notApplicable(skipReason)];

  return {
    id: check.id,
    title: check.title,
    results: findings.map((finding) => resultOf(isRequested ? asRequested(finding) : finding, context)),
    tookMs: performance.now() - began,
  };
}

/** The verdict omits the checks that do not apply, but must name one that the user has asked for. */
const asRequested = (finding: Finding): Finding =>
  finding.kind === "not-applicable" ? { ...finding, kind: undefined } : finding;

function resultOf(finding: Finding, { expectation }: CheckContext): CheckResult {
  const { outcome, kind, endpoint, reason, remedy, yaml, permanent = false } = finding;
  const member = expectation === undefined ? undefined : endpoint?.label;
  return { outcome, kind, member, endpoint: endpoint?.url, reason, remedy, ...(yaml && { yaml }), permanent };
}

/**
 * Gives each check its overall outcome, which is the worst of its results. With `strict`, warnings count as failures.
 */
function withFinalOutcomes(runs: readonly CheckRun[], { strict = false }: VerifyOptions): CheckReport[] {
  const hasFailed = runs.some(({ results }) => results.some(({ outcome }) => outcome === "failed"));
  const finalResult = (result: CheckResult): CheckResult => {
    // A "could not be checked" result becomes a warning only if no check has failed. Otherwise, such warnings would
    // distract from their cause, for example a lost quorum.
    const isWarning = result.outcome === "warned" || (result.kind === "unfinished" && !hasFailed);
    if (!isWarning) return result;
    return { ...result, outcome: strict ? "failed" : "warned" };
  };

  return runs.map((run) => {
    const results = run.results.map(finalResult);
    return { ...run, outcome: worstOutcome(results), results };
  });
}

/**
 * Corrects the message of checks that were skipped because of a login or permission error: "does not respond" becomes
 * "requires a user who can read the status".
 */
async function explainSkipped(findings: readonly Finding[], { facts }: CheckContext): Promise<Finding[]> {
  const rejecting = (await facts).filter(({ status }) => !status.ok && isAboutUser(status.problem.kind));
  const isAboutRejectingMember = (finding: Finding): boolean =>
    rejecting.some(({ endpoint }) => finding.endpoint === undefined || finding.endpoint === endpoint);

  return findings.map((finding) => {
    if (finding.kind !== "no-status" || !isAboutRejectingMember(finding)) return finding;
    return { ...finding, reason: "requires a user who can read the status" };
  });
}

function verdictOf(
  endpoints: readonly EndpointStatus[],
  checks: readonly CheckReport[],
  { privateNetwork = false }: VerifyOptions,
): Verdict {
  if (privateNetwork && endpoints.every(({ problem }) => isOutOfReach(problem?.kind))) return "unreachable";
  return checks.some(({ outcome }) => outcome === "failed") ? "unhealthy" : "healthy";
}
