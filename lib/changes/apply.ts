import { ClusterClient, pause } from "../client";
import { failureTolerance, quorum } from "../cluster/cluster";
import { ExternalError } from "../errors";
import type { AskOptions, ListedMember } from "../verification";
import { compare, isCorrupt, type Situation, type Step, type StepKind } from "./compare";
import { compareData, isUndecided, disarm, repairOf, type Corruption } from "./corruption";
import { SEE_VERIFY, untilHealthy } from "./health";
import type { ChangeLock } from "./lock";
import { addLearner, promote, removeMember, updatePeerUrl } from "./membership";

export interface StartOptions {
  /** `ETCD_INITIAL_CLUSTER` for a new member of an existing cluster. */
  readonly existingCluster?: string;
  /**
   * Whether all members start together. Then this start skips the initial corruption check, which would wait 7 s for
   * each peer, and compare nothing. The caller compares the data afterwards.
   * @default false
   */
  readonly withAllOthers?: boolean;
}

/** The machines of a cluster's members. */
export interface Machines {
  observe(): Promise<Situation>;
  /** Starts a member, with its data if it has any. Resolves when etcd responds to the other members. */
  start(step: Step, options?: StartOptions): Promise<void>;
  stop(memberName: string): Promise<void>;
  /** Moves the data of a member away, which it cannot use any more. @default - its machine does this */
  setDataAside?(memberName: string): Promise<void> | void;
  /** Waits until a new member has added itself as a learner. @default - the member is added, then started */
  untilJoined?(step: Step): Promise<void>;
  /** How to connect to the members. */
  readonly connection: Pick<AskOptions, "tls" | "user" | "connectTo">;
}

/** A member cannot start, because its data is damaged. */
export class DamagedDataError extends ExternalError {}

/** A step has not been carried out, because another one has to come first: e.g. a member has stopped meanwhile. */
export class SituationChangedError extends Error {}

interface ApplyOptions {
  readonly signal: AbortSignal;
  readonly onLine: (line: string) => void;
  /** How long to wait before each step until the members are healthy. */
  readonly timeoutMs: number;
  /** Names of members to restart even if nothing has changed. @default - none */
  readonly restart?: readonly string[] | undefined;
  /** The result of {@link findCorruption}. @default - none */
  readonly corruption?: Corruption | undefined;
  /** Is checked before each step. @default - the caller has locked the cluster in another way */
  readonly lock?: ChangeLock | undefined;
  /** @default - steps of all kinds */
  readonly only?: StepKind | undefined;
  /** Gets all steps before the first one is carried out. */
  readonly onSteps?: (steps: readonly Step[]) => void;
}

const CALL_TIMEOUT_MS = 5000;
const POLL_MS = 100;

/**
 * Carries out the steps of {@link compare}, one member at a time. If it is interrupted, the next run continues, because
 * it compares again.
 *
 * @returns whether anything was changed
 * @throws {ExternalError} at the first step that fails; the other members are left as they are
 */
export async function applyChanges(machines: Machines, options: ApplyOptions): Promise<boolean> {
  const { signal, onLine, only } = options;
  const done = new Set<string>();
  const restart = new Set(options.restart);
  let { corruption } = options;
  let isWithoutQuorum = false;
  for (;;) {
    signal.throwIfAborted();
    const observed = await machines.observe();
    isWithoutQuorum &&= !observed.hasQuorum;
    const mustRestartTogether = observed.mustRestartTogether === true || isWithoutQuorum;
    const situation = { restart, ...observed, corruption, mustRestartTogether };
    const steps = compare(situation).filter(({ kind }) => kind === (only ?? kind));
    // Without a quorum, the steps of this kind are not known.
    if (only !== undefined && !situation.hasQuorum) {
      if (await hasQuorumInTime(machines, options)) continue;
      throw noQuorum();
    }
    const next = nextSteps(steps, situation);
    if (next.length === 0) {
      if (steps.length === 0) return done.size > 0;
      onLine("waiting until the members elect a leader");
      // For example because the project's folder was moved, so that members no longer find their certificates.
      isWithoutQuorum = !(await hasQuorumInTime(machines, options));
      if (isWithoutQuorum && !steps.some(({ kind }) => kind === "restart")) throw noQuorum();
      continue;
    }
    if (done.size === 0) options.onSteps?.(steps);
    await options.lock?.hold();
    for (const step of next) {
      const key = JSON.stringify(step);
      if (done.has(key))
        throw new ExternalError(`${describe(step)}: this has been done, but is needed again`, {
          remedy: "see the member's log",
        });
      done.add(key);
    }
    try {
      await carryOutAll(next, situation, machines, options);
      next.forEach(({ member }) => restart.delete(member));
      if (next.some(({ kind }) => kind === "disarm")) corruption = undefined;
    } catch (error) {
      if (!(error instanceof SituationChangedError)) throw error;
      if (isWithoutQuorum) throw noQuorum();
      next.forEach((step) => done.delete(JSON.stringify(step)));
    }
  }
}

/**
 * Compares the data of the running members. That is too expensive to repeat before each step.
 *
 * @throws {ExternalError} if a member has to start, and could get corrupt data from the leader
 */
export async function findCorruption(
  situation: Situation,
  machines: Machines,
): Promise<Corruption | undefined> {
  const listed = situation.listed.filter(
    ({ name, clientUrls }) =>
      clientUrls.length > 0 && !situation.actual.some((one) => one.name === name && !one.isRunning),
  );
  if (!situation.hasQuorum || listed.length === 0) return undefined;
  const comparison = await withOthers({ listed }, undefined, machines, ({ all }) => compareData(all));
  const starting = compare(situation).find(({ kind }) => ["start", "replace", "add"].includes(kind));
  // With a copy of the leader's data, that member would form a majority against the sound one.
  if (starting !== undefined && isUndecided(comparison))
    throw new ExternalError(
      `${starting.member} is not started, because the running members have different data, and it could get a corrupt copy`,
      {
        remedy:
          "Run `cdktf-etcd backup take`, which saves each version of the data. Then run `cdktf-etcd restore` for the latest regular backup, or add --from NAME for one of these versions. Use the same --target and --cluster.",
      },
    );
  return repairOf(comparison);
}

const noQuorum = (): ExternalError =>
  new ExternalError("the members have no quorum, so they cannot be changed", {
    remedy: "see `cdktf-etcd verify`",
  });

export const describe = ({ member, renamedFrom, kind, reason }: Step): string =>
  `${member}: ${kind}${renamedFrom === undefined ? "" : ` (was ${renamedFrom})`}, ${reason}`;

/** Without a quorum, there is no service to interrupt, and members can only become healthy together. */
function nextSteps(steps: readonly Step[], { hasQuorum, mustRestartTogether }: Situation): readonly Step[] {
  if (mustRestartTogether === true)
    return steps.filter(({ kind }) => ["create", "start", "restart"].includes(kind));
  const starts = steps.filter(({ kind }) => kind === "create" || kind === "start");
  return starts.length > 0 || !hasQuorum ? starts : steps.slice(0, 1);
}

async function carryOutAll(
  steps: readonly Step[],
  situation: Situation,
  machines: Machines,
  options: ApplyOptions,
): Promise<void> {
  const withAllOthers =
    steps.length > 1 &&
    situation.actual.every(
      ({ name, isRunning }) => !isRunning || steps.some((step) => (step.renamedFrom ?? step.member) === name),
    );
  const results = await Promise.allSettled(
    steps.map((step) => carryOut(step, situation, machines, { ...options, withAllOthers })),
  );
  const errors = results.flatMap((result) =>
    result.status === "rejected" ? [result.reason as unknown] : [],
  );
  const [first, ...others] = errors;
  if (first === undefined) return;
  if (others.length === 0 || !errors.every((error) => error instanceof ExternalError)) throw first as Error;
  throw new ExternalError(errors.map(({ message }) => message).join("\n"), {
    remedy: [...new Set(errors.flatMap(({ remedy }) => remedy ?? []))].join("\n"),
  });
}

async function carryOut(
  step: Step,
  situation: Situation,
  machines: Machines,
  { withAllOthers, ...options }: ApplyOptions & { readonly withAllOthers: boolean },
): Promise<void> {
  const name = step.renamedFrom ?? step.member;
  const own = situation.listed.find((one) => one.name === name || one.peerUrls.includes(name));
  switch (step.kind) {
    case "create":
      return machines.start(step);
    case "start":
      return machines.start(step, { withAllOthers }).catch(async (error: unknown) => {
        // The others have the data. The next comparison lets the member join them again.
        if (!(error instanceof DamagedDataError && (await othersHaveQuorum(situation, machines, options))))
          throw error;
        // etcd's initial corruption check also fails on a sound member, if a different one is corrupt.
        const { differ, majority } = await withOthers(situation, name, machines, ({ all }) =>
          compareData(all),
        );
        if (differ && majority.length === 0)
          throw new ExternalError(`${step.member} cannot start, and the others have different data`, {
            remedy: SEE_VERIFY,
          });
        options.onLine(error.message);
        await machines.setDataAside?.(step.member);
      });
    case "restart":
      if (situation.mustRestartTogether !== true) {
        refuseUnstartedVoter(situation, name);
        await untilOthersHealthy(situation, name, machines, options);
        await announcePeerUrl(step, own, situation, machines, options);
      }
      await machines.stop(name);
      return machines.start(step, { withAllOthers });
    case "remove":
    case "replace":
      // While it still runs, its vote counts for its own removal.
      if (own !== undefined) {
        const isRunning = situation.actual.some((one) => one.name === name && one.isRunning);
        if (isRunning) await untilOthersHealthy(situation, name, machines, options);
        await withOthers(situation, name, machines, (client) => removeMember(client, own, options));
        options.onLine(`${name}: removed from the member list`);
      }
      await machines.stop(name);
      await machines.setDataAside?.(name);
      return;
    case "disarm":
      await withOthers(situation, undefined, machines, (client) =>
        disarm(client, situation.corruption?.alarms ?? [], options),
      );
      options.onLine("disarmed the alarm CORRUPT");
      return;
    case "add":
      return add(step, situation, machines, options);
  }
}

async function add(
  step: Step,
  situation: Situation,
  machines: Machines,
  options: ApplyOptions,
): Promise<void> {
  const { member: name } = step;
  const peerUrl = situation.wanted.find((one) => one.name === name)?.peerUrl ?? "";
  await machines.untilJoined?.(step);
  await withOthers(situation, name, machines, async (client) => {
    const isStarted = machines.untilJoined !== undefined || situation.listed.some((one) => one.name === name);
    if (!isStarted) {
      await untilOthersHealthy(situation, name, machines, options);
      await machines.setDataAside?.(name);
      const existingCluster = await addLearner(client, { name, peerUrl }, options);
      await machines.start(step, { existingCluster });
    }
    const { listed } = await machines.observe();
    const own = listed.find(({ peerUrls }) => peerUrls.includes(peerUrl));
    if (own?.isLearner !== true) return;
    await promote(client, { id: own.id, name }, options);
    options.onLine(`${name}: promoted to a voting member`);
  });
}

/** A member's peer URL changes if the ports in the definition were changed. */
async function announcePeerUrl(
  { member }: Step,
  own: ListedMember | undefined,
  situation: Situation,
  machines: Machines,
  options: ApplyOptions,
): Promise<void> {
  const { name, peerUrl } = situation.wanted.find((one) => one.name === member) ?? {};
  if (own === undefined || name === undefined || peerUrl === undefined || own.peerUrls.includes(peerUrl))
    return;
  await withOthers(situation, undefined, machines, (client) =>
    updatePeerUrl(client, { id: own.id, name, peerUrl }, options),
  );
}

/** Connects to all members but one. */
async function withOthers<T>(
  { listed }: Pick<Situation, "listed">,
  except: string | undefined,
  { connection: { tls, user, connectTo } }: Machines,
  use: (client: ClusterClient) => Promise<T>,
): Promise<T> {
  const endpoints = listed.filter(({ name }) => name !== except).flatMap(({ clientUrls }) => clientUrls);
  const client = ClusterClient.open({ endpoints, tls, user, connectTo, callTimeoutMs: CALL_TIMEOUT_MS });
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

/** A member that was added by hand counts for the quorum at once, but has no client URL to check until it starts. */
function refuseUnstartedVoter({ listed }: Situation, memberName: string): void {
  const voters = listed.filter(({ isLearner }) => !isLearner);
  const unstarted = voters.filter(({ name }) => name === "");
  const [first] = unstarted;
  if (first === undefined || unstarted.length < failureTolerance(voters.length)) return;
  throw new ExternalError(
    `${memberName} is not restarted, because the cluster would lose its quorum: the member at ${first.peerUrls.join()} has never started`,
    { remedy: `start that member, or remove it with \`etcdctl member remove ${first.id}\`` },
  );
}

/** So that two members are never away at once. */
async function untilOthersHealthy(
  { listed, actual, corruption }: Situation,
  memberName: string,
  machines: Machines,
  { signal, onLine, timeoutMs }: ApplyOptions,
): Promise<void> {
  const { tls, user, connectTo } = machines.connection;
  const endpoints = listed
    .filter((one) => one.name !== memberName && !one.isLearner && !isCorrupt(one, { corruption }))
    .flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  if (endpoints.length === 0) return;
  const problem = `the other members are not healthy, so ${memberName} is not changed`;
  const onUnhealthy = async (): Promise<void> => {
    const stopped = (await machines.observe()).actual.filter(({ isRunning }) => !isRunning);
    if (actual.some(({ name, isRunning }) => isRunning && stopped.some((one) => one.name === name)))
      throw new SituationChangedError();
  };
  await untilHealthy(
    { endpoints, tls, user, connectTo },
    { signal, onLine, timeoutMs, problem, isRepair: corruption !== undefined, onUnhealthy },
  );
}

/** If a member that cannot start was the leader, the others may still be electing a new one. */
async function othersHaveQuorum(
  { hasQuorum, listed, actual }: Situation,
  machines: Machines,
  { signal, timeoutMs }: ApplyOptions,
): Promise<boolean> {
  if (hasQuorum) return listed.length > 1;
  if (actual.filter(({ isRunning }) => isRunning).length < quorum(listed.length)) return false;
  const until = performance.now() + timeoutMs;
  while (performance.now() < until && (await pause(POLL_MS, signal)))
    if ((await machines.observe()).hasQuorum) return true;
  return false;
}

/** Whether the running members elect a leader, or there is something else to do. */
async function hasQuorumInTime(
  machines: Machines,
  { signal, timeoutMs, only }: ApplyOptions,
): Promise<boolean> {
  const until = performance.now() + timeoutMs;
  for (;;) {
    const situation = await machines.observe();
    if (situation.hasQuorum) return true;
    if (only === undefined && nextSteps(compare(situation), situation).length > 0) return true;
    if (performance.now() > until) return false;
    await pause(POLL_MS, signal);
    signal.throwIfAborted();
  }
}
