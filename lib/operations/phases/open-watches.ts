/** Ends the watches that have outlived their access: see `access/watch-mark.ts`. */
import type { WatchMark } from "../../access/watch-mark";
import { applyChanges } from "../../changes/apply";
import { votersOf, type ClusterState } from "../../changes/cluster-state";
import { isWanted, restartCostsQuorum } from "../../changes/compare";
import type { Machines } from "../../changes/machines";
import { largestDatabaseBytes, timeLimitMs } from "../../changes/time-limit";
import { canChangeAll } from "../../changes/unreachable";
import { settle } from "../../client";
import { TRAITS } from "../../cluster/traits";
import { quotedCommand } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { NO_WORK } from "../../targets/target";
import type { ChangeContext, CheckedSurvey, Phase, RunState } from "./phase";

/** How long members that this run has not changed may take to be healthy. */
const HEALTHY_WITHIN_MS = 15_000;

type MembersSurvey = CheckedSurvey & { readonly machines: Machines };

/** What the plan has seen. */
interface Planned {
  readonly mark: WatchMark | undefined;
  /** Names of the members with a watch that may have too much access, and that no earlier step ends. */
  readonly watched: readonly string[];
  /** Names of the members that this run starts after it has found no quorum, if it does nothing else. */
  readonly started: readonly string[];
  /** Whether the user knows that members may restart. */
  readonly isAnnounced: boolean;
}

/** Phase of `up` and `roll` that restarts the members with watches if the cluster has the mark, and then deletes it. */
export const openWatches: Phase = async (survey, context, earlier) => {
  if (survey.scope !== "all") return NO_WORK;
  const { machines, clusterState } = survey;
  const { cluster, options } = context;

  const [change] = earlier.flatMap((work) => work.endsWatchesAfter ?? []);
  const mark = await markIn(clusterState, machines);
  const leavesMark = change !== undefined;
  const isDue = leavesMark || mark?.isObsolete === false;

  // Access changes after the other steps, so their restarts come too early.
  const restarted = leavesMark ? [] : restartedBy(survey, context);
  const voters = votersOf(clusterState.listed).filter(({ name }) => !restarted.includes(name));
  const watched = isDue && clusterState.hasQuorum ? await machines.etcd.membersWithWatches(voters) : [];

  const summary: string[] = [];
  const notes: string[] = [];
  // If an earlier phase turns authentication off, no watch has to end.
  const mayRestart = options.endsWatches === true && cluster.auth !== false;
  if (mayRestart && watched.length > 0) {
    const canRestart = canChangeAll(clusterState) && !obstacleTo(watched, clusterState, survey, context);
    if (canRestart) summary.push(`restart the members with open watches, to end them: ${joinAnd(watched)}`);
  } else if (mayRestart && leavesMark) {
    notes.push(`after ${change}, restart members with open watches, if any`);
  }

  const isAnnounced = !TRAITS[cluster.target].asks || summary.length + notes.length > 0;
  const onlyStarts = !clusterState.hasQuorum && survey.steps.every(({ kind }) => kind === "start");
  const planned = { mark, watched, started: onlyStarts ? restarted : [], isAnnounced };
  return { ...NO_WORK, summary, notes, run: (state) => endWatches(planned, survey, state, context) };
};

/** Returns the names of the members that get a new process through the planned steps. */
function restartedBy({ steps }: MembersSurvey, { cluster }: ChangeContext): string[] {
  // On AWS, the step `start` may only wait for a member that runs.
  const { startsWithoutAsking } = TRAITS[cluster.target];
  return steps.filter(({ kind }) => kind !== "start" || startsWithoutAsking).map(({ member }) => member);
}

/** Whether a member may still have a watch from before the change that has left `mark`. */
function isSuspect(name: string, mark: WatchMark, planned: Planned, state: RunState): boolean {
  if (mark.isObsolete) return false;
  if (state.hasEndedReading === true) return true;
  if (mark.revision === planned.mark?.revision) return planned.watched.includes(name);
  // Without a quorum, the plan could not read the mark, but no access could change either.
  return !planned.started.includes(name);
}

/** Reads the mark. If that fails, the check at the end of the command has the last word. */
async function markIn(
  { hasQuorum, listed }: ClusterState,
  { etcd }: Machines,
): Promise<WatchMark | undefined> {
  const mark = hasQuorum ? await settle(etcd.readWatchMark(votersOf(listed))) : undefined;
  return mark?.ok === true ? mark.value : undefined;
}

async function endWatches(
  planned: Planned,
  survey: MembersSurvey,
  state: RunState,
  context: ChangeContext,
): Promise<void> {
  const { machines } = survey;
  const mark = await markIn(state.clusterState, machines);
  // A run with an unreachable or blocked member fails at its end, and may have left out steps.
  if (!canChangeAll(state.clusterState)) return;
  // A full database does not accept the mark, but this run knows what it has done.
  if (mark === undefined && state.hasEndedReading !== true) return;

  const now = await machines.observe();
  if (!now.hasQuorum) return;

  const suspects = votersOf(now.listed).filter(
    ({ name }) => mark === undefined || isSuspect(name, mark, planned, state),
  );
  const names = await machines.etcd.membersWithWatches(suspects);
  if (names.length > 0) {
    if (context.options.endsWatches !== true) return;

    const obstacle =
      obstacleTo(names, now, survey, context) ?? (await sickness(now, survey, context)) ?? unplanned(planned);
    if (obstacle !== undefined) {
      context.io.onLine(`warning: the open watches of ${joinAnd(names)} are not ended: ${obstacle}`);
      return;
    }
    await restart(names, survey, state, context);
  }

  if (mark === undefined) return;
  try {
    await machines.etcd.deleteWatchMark(votersOf(now.listed), mark);
  } catch (error) {
    if (!(error instanceof ExternalError)) throw error;
    context.io.onLine(`warning: ${error.message}`);
  }
}

/** Returns why a restart of these members would be refused, and what to do; undefined if it would not. */
function obstacleTo(
  names: readonly string[],
  state: ClusterState,
  { preparation }: MembersSurvey,
  { options }: ChangeContext,
): string | undefined {
  const foreign = names.filter((name) => !isWanted(name, state));
  if (foreign.length > 0) return `${joinAnd(foreign)} must be restarted by hand, or removed`;

  if (restartCostsQuorum(state) && !options.allowDowntime) {
    return `a restart interrupts the service; to accept this, run ${quotedCommand("roll --allow-downtime")}`;
  }
  const refusal = preparation.laterRestarts?.refusal(names);
  return refusal && `${refusal.message}; ${refusal.remedy}`;
}

/** Returns what is wrong with the members; undefined if they are healthy. */
async function sickness(
  state: ClusterState,
  { machines, steps }: MembersSurvey,
  { options }: ChangeContext,
): Promise<string | undefined> {
  const timeoutMs =
    steps.length > 0
      ? timeLimitMs(options, largestDatabaseBytes(state))
      : Math.min(options.timeoutMs, HEALTHY_WITHIN_MS);
  try {
    await machines.etcd.untilHealthy(votersOf(state.listed), {
      timeoutMs,
      problem: "the members are not healthy",
    });
    return undefined;
  } catch (error) {
    if (!(error instanceof ExternalError)) throw error;
    return `${error.message}; when they are, run ${quotedCommand("roll")}`;
  }
}

const unplanned = ({ isAnnounced }: Planned): string | undefined =>
  isAnnounced ? undefined : `the plan had no such restart; run ${quotedCommand("roll")}`;

async function restart(
  names: readonly string[],
  { machines, preparation }: MembersSurvey,
  state: RunState,
  { options, io }: ChangeContext,
): Promise<void> {
  io.onLine(`restarting ${joinAnd(names)} to end open watches`);
  await preparation.laterRestarts?.prepare(names);

  const planned = { ...state.clusterState, restart: new Set(names) };
  state.clusterState = await applyChanges(machines, { ...options, onlyRemovals: false, planned }, io);
  state.outcome.outputs = await preparation.outputs();
  state.outcome.hasChangedMembers = true;
  state.outcome.databaseBytes = largestDatabaseBytes(state.clusterState);
}
