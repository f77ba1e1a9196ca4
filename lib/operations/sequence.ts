/** The one sequence with which `up`, `roll` and `pki rotate-ca` change a cluster, on every target. */
import { backupName, type Backup, type BackupKind } from "../backups/backup";
import { refuseDuringRestore } from "../backups/restore";
import { formatTime, oldestFirst } from "../backups/select";
import { applyChanges, findCorruption } from "../changes/apply";
import { compare, describe, type Step } from "../changes/compare";
import type { EtcdApi } from "../changes/etcd-api";
import { checkGuards } from "../changes/guards";
import { LostDataError } from "../changes/machines";
import { untilAccepted } from "../changes/membership";
import { isUpgrade, planReleaseChange, type ReleaseChange } from "../changes/releases";
import { votersOf, type Situation } from "../changes/situation";
import { mustWait, unreachableError } from "../changes/unreachable";
import { settle, type ClusterClient } from "../client";
import type { ClusterOutputs } from "../cluster/outputs";
import type { Traits } from "../cluster/traits";
import { CdktfEtcdError, ExternalError } from "../common/errors";
import { joinAnd, quoteForShell } from "../common/messages";
import { APPLY_QUESTION, type Io } from "../project/io";
import { selectMembers } from "../project/options";
import type { Deployment, OpenOptions, Preparation, Survey, SurveyRequest } from "../targets/target";
import type { PlannedChange } from "../terraform/json-output";
import type { AuthPlan } from "./authentication";

export interface ChangeContext extends OpenOptions {
  readonly traits: Traits;
  /** Formats a command with the options that select this cluster. */
  readonly command: (words: string) => string;
  /** @returns the certificates that it has issued, or in a dry run would issue */
  readonly ensureCertificates: (dryRun: boolean) => Promise<readonly string[]>;
  /** Takes a checked backup of the running members. */
  readonly backUp: (kind: BackupKind, etcd: EtcdApi, situation: Situation) => Promise<Backup>;
  /** @default - authentication stays as it is */
  readonly auth?: AuthChange | undefined;
}

/** Applies the key `auth` of the definition. */
export interface AuthChange {
  readonly isWanted: boolean;
  /** Under `cdktf deploy`, there is no terminal for the question, so only a new cluster is changed. */
  readonly onlyIfNew: boolean;
  readonly plan: (client: ClusterClient) => Promise<AuthPlan>;
  readonly apply: (client: ClusterClient) => Promise<void>;
  /** Waits for the members that Terraform has just created, and returns false if it cannot reach a leader. */
  readonly applyAfterBoot: (outputs: ClusterOutputs) => Promise<boolean>;
}

export type ChangeRequest = Omit<SurveyRequest, "plannedCertificates">;

/** What a run has changed, or in a dry run would change. */
export interface Changes {
  readonly steps: readonly Step[];
  /** Everything else that happens to the cluster or its machines, as lines of the plan. */
  readonly work: readonly string[];
  /** The certificates in `pki/` that are created or renewed. */
  readonly certificates: readonly string[];
  /** Only with Terraform. */
  readonly resources?: readonly PlannedChange[] | undefined;
}

export interface ChangeResult extends Changes {
  /** The backup that was taken first. */
  readonly backup?: Backup | undefined;
  /** The cluster after the run; undefined after a dry run, or if a deploy has to follow. */
  readonly outputs?: ClusterOutputs | undefined;
  /** Whether the run has started or changed members of an existing cluster. */
  readonly hasChangedMembers?: boolean | undefined;
  /** Whether `auth` could not be applied, because no quorum was reachable. */
  readonly isAuthPending?: boolean | undefined;
}

interface Plan {
  readonly changes: Changes;
  /** Lines that need no consent. */
  readonly notes: readonly string[];
  readonly survey: Survey;
  readonly situation: Situation;
  readonly preparation: Preparation;
  readonly release: ReleaseChange | undefined;
  readonly backupKind: BackupKind | undefined;
  /** Whether the backup before an upgrade has to wait until stopped members have brought the quorum back. */
  readonly backsUpLater: boolean;
  /** `new`: the cluster has no clients yet. `later`: its users cannot be read yet. Undefined: no change. */
  readonly auth: AuthPlan | "new" | "later" | undefined;
}

/**
 * Changes the cluster until it is as defined. If it is interrupted, the next run continues.
 *
 * @throws {UsageError} if the change would harm the cluster, or the user does not agree
 * @throws {ExternalError} if data is missing, or a step fails; at the end, if a member's machine is not reachable
 */
export async function change(
  deployment: Deployment,
  request: ChangeRequest,
  context: ChangeContext,
): Promise<ChangeResult> {
  await cancelRestore(deployment, request, context);
  const plan = await planChange(deployment, request, context);
  showPlan(plan, request, context);
  if (request.dryRun === true) {
    requireReachable(plan.situation, allowsDowntime(context));
    return plan.changes;
  }
  const askAndRun = async (): Promise<ChangeResult> => {
    if (needsConsent(plan, context.traits)) await context.ask(APPLY_QUESTION);
    return runChange(plan, context);
  };
  return afterIssuing(
    plan.changes.certificates,
    withRestoreAdvice(deployment, plan.survey, context, askAndRun),
  );
}

function requireReachable(situation: Situation, allowDowntime: boolean): void {
  if ((situation.unreachable ?? []).length === 0) return;
  const waiting = compare(situation).filter((step) => mustWait(step, situation, allowDowntime));
  throw unreachableError(waiting, situation);
}

/** It has a question of its own, because the guards and the plan need running members. */
async function cancelRestore(deployment: Deployment, { dryRun }: ChangeRequest, io: Io): Promise<void> {
  if (deployment.cancelRestore === undefined) return;
  const restore = await deployment.readRestore();
  refuseDuringRestore(restore);
  if (restore?.phase !== "stopping") return;
  io.onLine("cancel the unfinished restore, and start the members with their present data");
  if (dryRun === true) return;
  await io.ask(APPLY_QUESTION);
  io.onLine("canceling the unfinished restore");
  await deployment.cancelRestore(restore);
}

/** Changes nothing but the certificates in `pki/`, and in a dry run not even these. */
export async function planChange(
  deployment: Deployment,
  request: ChangeRequest,
  context: ChangeContext,
): Promise<Plan> {
  const { dryRun = false } = request;
  refuseDuringRestore(await deployment.readRestore());
  await deployment.preflight();
  const certificates = await context.ensureCertificates(dryRun);
  return afterIssuing(dryRun ? [] : certificates, planSteps(deployment, request, context, certificates));
}

async function planSteps(
  deployment: Deployment,
  request: ChangeRequest,
  context: ChangeContext,
  certificates: readonly string[],
): Promise<Plan> {
  const { dryRun = false } = request;
  const survey = await deployment.survey({ ...request, plannedCertificates: dryRun ? certificates : [] });
  const { machines, only } = survey;
  const restart = new Set(selectMembers({ members: survey.situation.wanted }, request.restart ?? []));
  const corruption = machines && (await findCorruption(survey.situation, machines.etcd));
  const situation = { ...survey.situation, restart, corruption };
  const steps = compare(situation).filter(
    (step) => step.kind === (only ?? step.kind) && !mustWait(step, situation, allowsDowntime(context)),
  );
  const canChangeRelease = machines !== undefined && (situation.unreachable ?? []).length === 0;
  // A dry run shows the outage, and members that cannot be reached are not restarted.
  const allowDowntime = allowsDowntime(context) || dryRun || !machines;
  await withRestoreAdvice(deployment, survey, context, () =>
    checkGuards({ situation, steps, allowDowntime }),
  );
  const preparation = await survey.prepare(steps, situation);
  const notes = [...(preparation.notes ?? [])];
  const release = canChangeRelease && only === undefined ? planReleaseChange(situation) : undefined;
  const backupKind = release?.needsBackup === true ? "before-upgrade" : rescueKind(situation);
  const backsUpLater =
    canChangeRelease &&
    !situation.hasQuorum &&
    isUpgrade(situation) &&
    steps.some(({ kind }) => kind === "restart");
  const auth = await planAuthentication(survey, context);
  const work = [
    ...(backupKind === undefined ? [] : ["take a backup"]),
    ...(backsUpLater ? ["take a backup when the members have a quorum"] : []),
    ...(release?.summary ?? []),
    ...preparation.summary,
    ...(typeof auth === "object" ? auth.summary : []),
  ];
  if (auth === "new") notes.push("enable authentication when the members have started");
  if (auth === "later") notes.push("check authentication at the end, because the users cannot be read yet");
  const changes = { steps, work, certificates, resources: preparation.resources };
  return { changes, notes, survey, situation, preparation, release, backupKind, backsUpLater, auth };
}

async function planAuthentication(
  { situation, machines, only }: Survey,
  { auth }: ChangeContext,
): Promise<Plan["auth"]> {
  if (auth === undefined || only !== undefined) return undefined;
  if (situation.listed.length === 0) return auth.isWanted ? "new" : undefined;
  if (machines === undefined || auth.onlyIfNew) return undefined;
  if (!situation.hasQuorum) return "later";
  // Members that do not respond must not prevent the steps that repair them.
  const plan = await settle(machines.etcd.withClient(votersOf(situation.listed), auth.plan));
  return plan.ok ? plan.value : "later";
}

/**
 * It comes after the steps, which bring back the quorum, and give each gateway its certificate.
 *
 * @returns false if it could not reach a quorum
 */
async function runAuthentication(
  { auth: planned, survey: { machines } }: Plan,
  { listed, hasQuorum }: Situation,
  outputs: ClusterOutputs | undefined,
  { auth, ask, onLine, signal }: ChangeContext,
): Promise<boolean> {
  if (auth === undefined) return true;
  if (planned === undefined) return machines !== undefined || listed.length === 0;
  if (machines === undefined) return outputs !== undefined && auth.applyAfterBoot(outputs);
  if (!hasQuorum || (typeof planned === "object" && planned.summary.length === 0)) return hasQuorum;
  await machines.etcd.withClient(votersOf(listed), async (client) => {
    if (planned === "later") {
      const { summary, switches } = await untilAccepted({ purpose: "read the users" }, signal, () =>
        auth.plan(client),
      );
      summary.forEach((line) => onLine(line));
      if (switches) await ask(APPLY_QUESTION).catch(admit("authentication was not changed"));
    }
    await auth.apply(client);
  });
  return true;
}

/** Throws a refusal with a true message after something was changed. */
const admit =
  (truth: string) =>
  (error: unknown): never => {
    const correct = (text: string): string => text.replaceAll("nothing was changed", truth);
    if (error instanceof CdktfEtcdError)
      Object.assign(error, {
        message: correct(error.message),
        remedy: error.remedy && correct(error.remedy),
      });
    throw error;
  };

/** For a refusal after files in `pki/` were changed. */
export const admitCertificates = admit("no member was changed");

const afterIssuing = <T>(certificates: readonly string[], work: Promise<T>): Promise<T> =>
  certificates.length > 0 ? work.catch(admitCertificates) : work;

const allowsDowntime = ({ allowDowntime = false, traits }: ChangeContext): boolean =>
  allowDowntime || !traits.asks;

/** Members that run with deleted files may have the only copy of the data. */
const rescueKind = ({ actual, hasQuorum }: Situation): BackupKind | undefined =>
  hasQuorum && actual.some(({ isRunning, data }) => isRunning && data === "lost") ? "regular" : undefined;

function showPlan(plan: Plan, { dryRun = false }: ChangeRequest, io: Io): void {
  const { changes, notes, preparation, situation } = plan;
  const { steps, work, certificates, resources = [] } = changes;
  notes.forEach((line) => io.onLine(line));
  if (resources.length > 0) io.onResources?.(resources);
  work.forEach((line) => io.onLine(line));
  // For a new cluster, the lines about the start say enough.
  if (dryRun || steps.some(({ kind }) => kind !== "create"))
    steps.forEach((step) => io.onLine(preparation.describe?.(step) ?? describe(step)));
  const hasNews =
    notes.length + (situation.unreachable?.length ?? 0) > 0 || (dryRun && certificates.length > 0);
  if (isEmpty(changes) && !hasNews) io.onLine("no changes");
}

/** Whether the cluster and its machines stay as they are. */
const isEmpty = ({ steps, work, resources = [] }: Changes): boolean =>
  steps.length + work.length + resources.length === 0;

function needsConsent({ changes, auth }: Plan, { asks, startsWithoutAsking }: Traits): boolean {
  const steps = changes.steps.filter(
    ({ kind }) => !startsWithoutAsking || !["create", "start"].includes(kind),
  );
  return (typeof auth === "object" && auth.switches) || (asks && !isEmpty({ ...changes, steps }));
}

async function runChange(plan: Plan, context: ChangeContext): Promise<ChangeResult> {
  const { changes, survey, preparation, release, backupKind, backsUpLater } = plan;
  const { machines, users, only, accessAdvice } = survey;
  let { situation } = plan;
  const { restart, corruption } = situation;
  let backup = machines && backupKind && (await context.backUp(backupKind, machines.etcd, situation));
  await preparation.run();
  if (machines !== undefined) {
    await release?.run(machines.etcd, context);
    const updateUsers = async (former: readonly string[]): Promise<void> => {
      if (users !== undefined && situation.hasQuorum && only === undefined)
        await machines.etcd.updateUsers(situation.listed, { wanted: users.wanted, former });
    };
    // Members may need their users to join, and lose them only after they have left.
    if (changes.steps.length > 0) await updateUsers([]);
    if (!isEmpty(changes))
      situation = await applyChanges(machines, {
        ...context,
        allowDowntime: allowsDowntime(context),
        restart,
        corruption,
        only,
        beforeSteps: async (now) => {
          if (backsUpLater && now.hasQuorum)
            backup ??= await context.backUp("before-upgrade", machines.etcd, now);
        },
      });
    await updateUsers(users?.former ?? []);
  } else if (accessAdvice !== undefined) {
    const pending = changes.steps.filter(({ kind }) => kind !== "remove").map(({ member }) => member);
    if (pending.length > 0)
      context.onLine(
        `the steps for ${joinAnd(pending)} remain, because the members were not reachable: ${accessAdvice}`,
      );
  }
  const outputs = await preparation.finish(situation);
  const isAuthPending = !(await runAuthentication(plan, situation, outputs, context));
  requireReachable(situation, allowsDowntime(context));
  const hasChangedMembers = machines !== undefined && changes.steps.some(({ kind }) => kind !== "create");
  return { ...changes, backup, outputs, hasChangedMembers, isAuthPending };
}

/** If the cluster has lost its data, names what it can be restored from. */
async function withRestoreAdvice<T>(
  deployment: Deployment,
  survey: Survey,
  { command, stack }: ChangeContext,
  work: () => Promise<T> | T,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof LostDataError)) throw error;
    const backups = await oldestFirst(deployment.backups()).catch(() => undefined);
    const latest = backups?.findLast(({ kind }) => kind === "regular") ?? backups?.at(-1);
    const [database] = survey.databases?.() ?? [];
    const restore = (from: string): string => `\`${command("restore")} --from ${quoteForShell(from)}\``;
    const sources = [
      ...(latest
        ? [`to restore the latest backup, of ${formatTime(latest.time)}, run ${restore(backupName(latest))}`]
        : []),
      ...(database ? [`to restore the database that a member has left, run ${restore(database)}`] : []),
    ];
    const withoutSource = [
      `no backup found; to restore a snapshot, run ${restore("FILE")}`,
      ...(stack === undefined
        ? [`to start an empty cluster instead, run \`${command("down")} --delete-data\` first`]
        : []),
    ];
    const { actual, hasQuorum } = survey.situation;
    const newer =
      !hasQuorum && actual.some(({ isRunning, data }) => isRunning && data === "kept")
        ? `a member that still runs may have the newest data: first save it with \`${command("backup take")} --without-quorum\`, which prints how to restore it`
        : [];
    const remedy = [error.remedy ?? [], newer, sources.length > 0 ? sources : withoutSource]
      .flat()
      .join("\n");
    throw new ExternalError(error.message, { remedy, cause: error });
  }
}
