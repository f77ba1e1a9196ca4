/**
 * Changes the members until they match the definition. Each round of the loop:
 *
 * 1. observes the machines and etcd's member list;
 * 2. plans all remaining steps again, in a safe order (compare.ts);
 * 3. picks the first step, or all starts at once, because members can only form a quorum together;
 * 4. checks the lock and that no restart causes an unapproved outage, and carries out what it picked (steps.ts).
 *
 * Other steps wait for a leader. The loop ends when no possible step is left, a step fails, or a finished step is
 * needed again. A `StateChangedError` only begins the next round.
 *
 * No progress is stored, and nothing is rolled back. An interruption can leave a member stopped, removed or still a
 * learner. The next run observes that, and plans the missing steps.
 */
import type { ListedMember } from "../client/member-status";
import { failureTolerance } from "../cluster/cluster";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import type { Progress } from "../common/print";
import { hasUnknownLog, waitsForBlocked } from "./blocked";
import { findByName, votersOf, type ClusterState } from "./cluster-state";
import { planSteps, describeStep, isCorrupt, isWanted, restartCostsQuorum, type Step } from "./compare";
import { inspectData, presentVoters } from "./data-guard";
import { downtimeError } from "./guards";
import type { WaitOptions } from "./health";
import { DamagedDataError, LostDataError, StateChangedError, type Machines } from "./machines";
import { abandonedDowngradeIn } from "./releases";
import { hasNeverRun } from "./remaining-data";
import { carryOut, discardFirstAttempt, noQuorum, setDamagedDataAside, untilObserved } from "./steps";
import { tooManyDamaged, type StepContext } from "./steps";
import { largestDatabaseBytes, timeLimitMs, type TimeLimit } from "./time-limit";
import { mustWait } from "./unreachable";

interface StepLimits {
  /** Whether a member may be restarted even if the cluster loses its quorum meanwhile. */
  readonly allowDowntime: boolean;
  readonly onlyRemovals: boolean;
}

interface ApplyOptions extends StepLimits, TimeLimit {
  /** The member list of the plan, the members to restart, and the results of checking the data for corruption. */
  readonly planned: Partial<
    Pick<ClusterState, "listed" | "restart" | "corruption" | "compared" | "provenSound">
  >;
  /** Called before each change to a member, such as a restart. Changes that run in parallel share one call. */
  readonly beforeSteps?: (state: ClusterState) => Promise<void>;
}

/**
 * Returns the planned member changes (add, restart, remove, …) that can run now. Changes that must wait for an
 * unreachable machine or a blocked member are left out. With `onlyRemovals`, returns only the removals.
 */
export const possibleSteps = (state: ClusterState, { allowDowntime, onlyRemovals }: StepLimits): Step[] =>
  planSteps(state).filter(
    (step) =>
      (!onlyRemovals || step.kind === "remove") &&
      !mustWait(step, state, allowDowntime) &&
      !waitsForBlocked(step, state),
  );

/**
 * Starts, adds, restarts and removes members until the cluster matches the definition, as far as `options` and the
 * reachable machines allow. Each step is planned from the observed state, so a rerun continues after an interruption.
 *
 * @returns the cluster state after the last step
 * @throws {ExternalError} at the first step that fails; the other members are left as they are
 */
export async function applyChanges(
  machines: Machines,
  options: ApplyOptions,
  progress: Progress,
): Promise<ClusterState> {
  const rollout = new Rollout(machines, options, { ...progress, timeoutMs: options.timeoutMs });
  for (;;) {
    progress.signal.throwIfAborted();
    const state = await rollout.observe();
    const steps = possibleSteps(state, options);
    const due = rollout.dueSteps(steps, state);

    // Without a quorum, the removals are not known.
    if (options.onlyRemovals && !state.hasQuorum) await rollout.requireQuorum(state);
    else if (due.length > 0) await rollout.carryOut(due, state);
    else if (steps.length > 0 || rollout.isForming(state)) await rollout.waitForLeader(steps, state);
    else if (await rollout.isFinished(state)) return state;
  }
}

/** Carries out the steps of one {@link applyChanges} call, such as restarts, and remembers which have finished. */
class Rollout {
  private readonly done = new Map<string, Step>();
  /** Names of the members that still have to be restarted, even if their configuration is unchanged. */
  private readonly restart: Set<string>;
  private corruption: ClusterState["corruption"];
  private compared: ClusterState["compared"];
  private provenSound: ClusterState["provenSound"];
  /** Whether the wait for the members to elect a leader has timed out. */
  private cannotElect = false;

  constructor(
    private readonly machines: Machines,
    private readonly options: ApplyOptions,
    private wait: WaitOptions,
  ) {
    // `Machines.observe` does not report these, so they are carried over from planning.
    this.restart = new Set(options.planned.restart);
    this.corruption = options.planned.corruption;
    this.compared = options.planned.compared;
    this.provenSound = options.planned.provenSound;
  }

  /** Reads the members' current state. Also cancels an etcd downgrade that the definition no longer asks for. */
  async observe(): Promise<ClusterState> {
    const observed = await this.machines.observe();
    this.wait = { ...this.wait, timeoutMs: timeLimitMs(this.options, largestDatabaseBytes(observed)) };

    // Planning can miss such a downgrade, because only running members report it.
    const downgrade = abandonedDowngradeIn(observed);
    if (downgrade !== undefined) {
      await this.machines.etcd.cancelDowngrade(observed.listed);
      this.wait.onLine(`canceled the unfinished downgrade to etcd ${downgrade}`);
    }

    if (observed.hasQuorum) this.cannotElect = false;
    const mustRestartTogether = observed.mustRestartTogether === true || this.cannotElect;
    // The pending restarts and any corruption found so far carry over from earlier steps.
    const { restart, corruption, compared, provenSound } = this;
    return { restart, ...observed, corruption, compared, provenSound, mustRestartTogether };
  }

  dueSteps(steps: readonly Step[], state: ClusterState): readonly Step[] {
    // A former member exits again if an interrupted run has already removed it. Then the others do not need it.
    // If it is back in the definition, only the saved list shows this, where it is a learner.
    // A member that has a removed member's log exits too.
    const mayBeRemoved = (name: string): boolean =>
      !isWanted(name, state) ||
      hasUnknownLog(name, state) ||
      (!state.hasQuorum && state.listed.some((entry) => entry.name === name && entry.isLearner));
    return nextSteps(steps, state).filter(
      (step) => step.kind !== "start" || !mayBeRemoved(step.member) || !this.done.has(describeStep(step)),
    );
  }

  async carryOut(steps: readonly Step[], state: ClusterState): Promise<void> {
    const { machines, options, done } = this;
    if (!options.allowDowntime) refuseOutage(steps, state);
    this.refuseAfterSplit(steps[0]!, state);
    await machines.checkLock();
    await options.beforeSteps?.(state);

    const repeated = steps.find((step) => done.has(describeStep(step)));
    if (repeated !== undefined) {
      throw new ExternalError(`${describeStep(repeated)}: this has been done, but is needed again`, {
        remedy: `see ${quotedCommand("logs")}`,
      });
    }

    try {
      const requireCompared = (): Promise<void> => this.compareLateMembers(steps[0]!, state);
      await carryOutAll(steps, { ...this.wait, state, machines, requireCompared });
    } catch (error) {
      if (!(error instanceof StateChangedError)) throw error;
      if (this.cannotElect) throw noQuorum(state);
      return;
    }

    for (const step of steps) {
      done.set(describeStep(step), step);
      this.restart.delete(step.member);
      this.provenSound = this.provenSound?.filter((name) => name !== step.member);
      // A new member has a copy of data that was compared.
      if (step.kind === "add") this.compared = this.compared?.concat(step.member);
      if (step.kind === "disarm") this.corruption = undefined;
    }
  }

  /**
   * Throws if a voter of the plan is about to join again, because the only remaining member has removed it. A member
   * that once ran with `--force-new-cluster` does that when it starts, even if the others have acknowledged writes.
   */
  private refuseAfterSplit({ kind, member }: Step, { listed, actual }: ClusterState): void {
    const [last, ...others] = listed;
    if (kind !== "add" || last === undefined || others.length > 0) return;

    const wasVoter = findByName(votersOf(this.options.planned.listed ?? []), member) !== undefined;
    const isReplaced = [...this.done.values()].some(
      (step) => step.kind === "replace" && step.member === member,
    );
    if (!wasVoter || isReplaced || findByName(actual, member)?.data !== "kept") return;

    throw new ExternalError(
      `${last.name} has removed the other members, as after --force-new-cluster; their data may be newer`,
      { remedy: "see docs/recovery.md#data-of-an-unknown-member; the next run moves that data aside" },
    );
  }

  /**
   * Compares the members' data hashes if a voting member missed the corruption check, e.g. because it was down.
   *
   * @throws {ExternalError} if it finds new corruption
   * @throws {StateChangedError} to make the caller plan again: after a successful comparison, or if the quorum is lost
   */
  private async compareLateMembers(step: Step, state: ClusterState): Promise<void> {
    // A restart keeps the data, so it needs no second comparison.
    if (step.kind === "restart" && this.compared !== undefined) return;
    const isUnknown = (voter: ListedMember): boolean =>
      voter.name !== step.member && !isCorrupt(voter, state) && !this.compared?.includes(voter.name);
    if (!votersOf(state.listed).some(isUnknown)) return;

    const now = await this.observe();
    if (!now.hasQuorum) throw new StateChangedError();
    const present = presentVoters(now);
    if (!present.some(isUnknown)) return;

    const findings = await inspectData(now, this.machines.etcd, { evenIfLarge: true });
    this.compared = findings.compared;
    this.provenSound = findings.provenSound;
    const isLeaving = ({ name }: ListedMember): boolean => step.kind !== "restart" && name === step.member;
    const corrupt = present.find(
      (voter) => isCorrupt(voter, findings) && !isCorrupt(voter, now) && !isLeaving(voter),
    );
    // Comparing can take minutes, and the cluster may have changed meanwhile.
    if (corrupt === undefined) throw new StateChangedError();

    // The user has not agreed to a repair.
    throw new ExternalError(`the data of ${corrupt.name} differs from the majority's`, {
      remedy: this.options.onlyRemovals
        ? `put the removed members back in the definition, and first run ${quotedCommand(`roll ${corrupt.name}`)}`
        : "to replace it, run the same command again",
    });
  }

  async requireQuorum(state: ClusterState): Promise<void> {
    if (!(await untilObserved(this.machines, this.wait, ({ hasQuorum }) => hasQuorum))) throw noQuorum(state);
  }

  /** Whether the members of a new cluster have yet to elect their first leader. */
  isForming({ hasQuorum }: ClusterState): boolean {
    return !hasQuorum && [...this.done.values()].some(({ kind }) => kind === "create");
  }

  /**
   * Waits until the members elect a leader, or until there is work that needs none, such as starting a stopped member.
   *
   * @throws on a timeout, unless the planned `steps` include a member restart
   */
  async waitForLeader(steps: readonly Step[], state: ClusterState): Promise<void> {
    this.wait.onLine("waiting until the members elect a leader");
    // One possible cause is that the members' certificate files were moved.
    this.cannotElect = !(await this.untilLeaderOrWork());
    // A restart may restore the quorum.
    if (this.cannotElect && !steps.some(({ kind }) => kind === "restart")) throw noQuorum(state);
  }

  /**
   * Whether the rollout can end, now that no steps are left. False means that the caller must inspect the cluster
   * again.
   *
   * True at once if the cluster has a quorum or no step has run. Otherwise, waits for a leader or for a new step to
   * become necessary. Returns false if either happens, and true if the wait times out.
   */
  async isFinished({ hasQuorum }: ClusterState): Promise<boolean> {
    // The extra check is needed because members report an unfinished downgrade only once they have a leader.
    return hasQuorum || this.done.size === 0 || !(await this.untilLeaderOrWork());
  }

  private untilLeaderOrWork(): Promise<boolean> {
    const { machines, wait, corruption } = this;
    const hasWork = (now: ClusterState): boolean =>
      this.dueSteps(planSteps({ ...now, corruption }), now).some((step) => !waitsForBlocked(step, now));
    return untilObserved(machines, wait, (now) => now.hasQuorum || hasWork(now));
  }
}

/**
 * Throws if a restart among the steps could cause an outage. This is checked again just before the restart, because a
 * member may have failed since planning.
 */
function refuseOutage(steps: readonly Step[], state: ClusterState): void {
  const step = steps.find(({ kind }) => kind === "restart");
  if (step === undefined) return;
  if (restartCostsQuorum(state)) throw downtimeError(describeStep(step));
  // From here, a firewall looks like members that are down.
  if (!state.hasQuorum) {
    throw new ExternalError(`${step.member} is not restarted, because no quorum responds`, {
      remedy: `see ${quotedCommand("verify")}; if the cluster is down anyway, use --allow-downtime`,
    });
  }
}

/**
 * Returns the planned steps to run next, in parallel. The first case that applies wins:
 * - If `mustRestartTogether` is set: all steps that start or restart a member.
 * - If members need starting: all steps that start one, because they may need each other for a quorum.
 * - If there is no quorum: an empty array.
 * - Otherwise: only the first step.
 */
function nextSteps(
  steps: readonly Step[],
  { hasQuorum, mustRestartTogether }: ClusterState,
): readonly Step[] {
  const together = steps.filter(({ kind }) => ["create", "start", "restart"].includes(kind));
  // Members that cannot form a quorum have no service to interrupt, and can only become healthy together.
  if (mustRestartTogether === true && together.length > 0) return together;
  const starts = steps.filter(({ kind }) => kind === "create" || kind === "start");
  return starts.length > 0 || !hasQuorum ? starts : steps.slice(0, 1);
}

async function carryOutAll(steps: readonly Step[], options: StepContext): Promise<void> {
  const { state } = options;
  const withAllOthers =
    steps.length > 1 &&
    state.actual.every(({ name, isRunning }) => !isRunning || steps.some(({ member }) => member === name));
  const context = { ...options, withAllOthers };

  for (const step of steps) await discardFirstAttempt(step, context);
  const results = await Promise.allSettled(steps.map((step) => carryOut(step, context)));

  const errors: unknown[] = [];
  for (const [index, result] of results.entries()) {
    if (result.status === "fulfilled") continue;
    const { kind, member } = steps[index]!;
    // Only now is it known whether the others have started.
    if (kind === "start" && result.reason instanceof DamagedDataError) {
      await setDamagedDataAside(member, result.reason, context).catch((error: unknown) => errors.push(error));
    } else errors.push(result.reason);
  }
  throwCombined(errors, state);
}

/** Throws one error for the failures of parallel operations on members. Does nothing if `errors` is empty. */
function throwCombined(errors: readonly unknown[], state: ClusterState): void {
  const [first, ...others] = errors;
  if (first === undefined) return;
  if (others.length === 0 || !errors.every((error) => error instanceof ExternalError)) throw first as Error;

  const message = errors.map((error) => error.message).join("\n");
  const damaged = errors.filter((error) => error instanceof DamagedDataError);
  const tolerance = failureTolerance(votersOf(state.listed).length);
  if (!hasNeverRun(state) && damaged.length > tolerance) throw tooManyDamaged(message);

  // The remedy for lost data is about the whole cluster. It comes last, because `up` adds the restore to it.
  const lost = errors.findLast((error) => error instanceof LostDataError);
  const ofMembers = errors.filter((error) => !(error instanceof LostDataError));
  const remedy = [...new Set([...ofMembers, lost].flatMap((error) => error?.remedy ?? []))].join("\n");
  throw lost === undefined ? new ExternalError(message, { remedy }) : new LostDataError(message, { remedy });
}
