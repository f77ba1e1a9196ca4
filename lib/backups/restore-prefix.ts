/**
 * Writes the keys of a backup that start with a prefix into the running cluster. It keeps no record: after an
 * interruption, a new plan finds the written keys equal.
 */
import { WATCH_MARK } from "../access/watch-mark";
import { rootRoleRemedy } from "../changes/membership";
import { isAboutUser, readRevision, settle } from "../client";
import type { Cluster } from "../cluster/cluster";
import { effectiveSettings } from "../cluster/settings";
import { commandFor, quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { counted, joinAnd, quoteForShell } from "../common/messages";
import { formatPrefix } from "../common/prefix";
import { formatTime } from "../common/time";
import { defaultCallTimeoutMs } from "../verification/options";
import { verificationPrefix } from "../verification/temporary-keys";
import { describeKeys, nameKeys, tooLargeProblem } from "./prefix-output";
import { planPrefix, type ComparedKey, type KeyState, type PrefixPlan } from "./prefix-plan";
import { Session } from "./prefix-session";
import { estimateBytes, readSpace, requireRoom, type Space } from "./prefix-space";
import { findEarlierUndo, savePresentValues } from "./prefix-undo";
import { writeKeys } from "./prefix-write";
import { fetchSource, type RestoreRequest } from "./restore-source";
import type { Source } from "./restore-context";
import { DamagedSnapshotError } from "./snapshot-file";
import { keysBelow, type StoredKey } from "./stored-keys";
import { AccessDeniedError, PROBE_KEY, type BackupContext } from "./take";
import { requireTemporarySpace } from "./temporary-space";
import { withAdvice } from "./with-advice";

/** How long the first request waits for a quorum. This covers an election with the default timeouts. */
const QUORUM_WITHIN_MS = 3000;

export interface PrefixRequest extends Omit<RestoreRequest, "startOver"> {
  /** What the keys start with. None of these starts with another one. */
  readonly prefixes: readonly string[];
  readonly overwrite: boolean;
  readonly dryRun: boolean;
}

export interface PrefixContext extends BackupContext {
  readonly cluster: Cluster;
  /** The options with which this run logs in, as words for a shell. */
  readonly loginOptions?: readonly string[];
  /** The same, and the other options that a command needs to repeat this run. */
  readonly otherOptions?: readonly string[];
  /** Asks for confirmation, and throws unless the user agrees. */
  readonly confirm: () => Promise<void>;
  /** Is called before the first write. */
  readonly onWrite: () => void;
}

export interface RestorePrefixResult {
  /** The name of the backup, or the path of the file, that the keys are from. */
  readonly backup: string;
  /** How many of the backup's keys the plan has found in each state. `leased` keys are skipped. */
  readonly planned: Readonly<Record<KeyState, number>>;
  /** Number of missing keys that were created. */
  readonly created: number;
  /** Number of different values that were replaced. */
  readonly replaced: number;
  /** Number of keys that were not written, because a client changed them after the plan. */
  readonly changedMeanwhile: number;
  /** Name of the backup that has the replaced values; undefined if the plan replaces none. */
  readonly undo: string | undefined;
}

type Outcome = Omit<RestorePrefixResult, "backup" | "planned">;
const NO_WRITES: Outcome = { created: 0, replaced: 0, changedMeanwhile: 0, undo: undefined };

interface Reviewed extends Source {
  readonly plan: PrefixPlan;
  readonly space: Space;
}

/** Plans, asks, and writes. Call this while holding the cluster's lock, except for a dry run. */
export async function restoreKeys(
  request: PrefixRequest,
  context: PrefixContext,
): Promise<RestorePrefixResult> {
  const reviewed = await review(request, context);
  const { snapshot, plan } = reviewed;
  const from = request.files === undefined ? snapshot.label : quoteForShell(snapshot.label);
  const commandWith = (overwrite: boolean): string =>
    prefixCommand({ ...request, overwrite }, from, context.otherOptions);
  const resume = commandWith(request.overwrite);

  printPlan(request, reviewed, context);
  if (!request.overwrite && plan.keys.different.length > 0) {
    context.onLine(`to replace the different values too, run: ${commandWith(true)}`);
  }

  let outcome = NO_WRITES;
  if (plan.writes.length > 0) {
    requireRoom(reviewed.space, estimateBytes(plan.writes));
    if (replacesValues(plan)) requireTemporarySpace(reviewed.space.status.dbSizeBytes);
    if (!request.dryRun) outcome = await apply(request, reviewed, resume, context);
  }

  if (plan.tooLarge.length > 0) {
    const { message, remedy } = tooLargeProblem(plan.tooLarge);
    throw new ExternalError(message, { remedy: `${remedy}\nto continue, run: ${resume}` });
  }
  if (plan.writes.length === 0) context.onLine("nothing to write");
  else if (request.dryRun) context.onLine("dry run passed; no key was written");

  const { missing, different, equal, leased } = plan.keys;
  const planned = {
    missing: missing.length,
    different: different.length,
    equal: equal.length,
    leased: leased.length,
  };
  return { backup: snapshot.label, planned, ...outcome };
}

const replacesValues = ({ writes }: PrefixPlan): boolean => writes.some(({ state }) => state === "different");

/** Returns a command to suggest. The prefixes come first, so that a part of it never restores all keys. */
function prefixCommand(
  { prefixes, overwrite }: Pick<PrefixRequest, "prefixes" | "overwrite">,
  from: string,
  otherOptions: readonly string[] = [],
): string {
  const words = prefixes.flatMap((prefix) => ["--prefix", formatPrefix(prefix)]);
  if (overwrite) words.push("--overwrite");
  return [commandFor("restore"), ...words, "--from", from, ...otherOptions].join(" ");
}

function review(request: PrefixRequest, context: PrefixContext): Promise<Reviewed> {
  const { cluster, tools, signal, onStep } = context;
  const { quotaBackendBytes = Infinity } = effectiveSettings(cluster.etcd.settings, tools.release);

  return context.withClient(async (client, { tls, callTimeoutMs = defaultCallTimeoutMs }) => {
    const session = new Session(client, signal);
    // A cluster that cannot be written to is refused before the download.
    const probe = await settle(session.send((member) => readRevision(member, PROBE_KEY), QUORUM_WITHIN_MS));
    if (!probe.ok) {
      const { kind, message } = probe.problem;
      throw isAboutUser(kind) ? new AccessDeniedError(message, { remedy: rootRoleRemedy() }) : probe.problem;
    }
    const source = await fetchSource(request, context);

    onStep?.(`reading the keys of ${source.snapshot.label}`);
    let stored: StoredKey[] = [];
    for (const prefix of request.prefixes) stored = stored.concat(await keysIn(source, prefix, signal));

    onStep?.("comparing the keys with the cluster");
    const space = await readSpace(client, { tls, callTimeoutMs }, quotaBackendBytes);
    const plan = await planPrefix(session, source.snapshot.file, stored, request.overwrite);
    return { ...source, plan, space };
  });
}

/** Returns the applications' keys with this prefix, and throws if there are none. */
async function keysIn({ snapshot }: Source, prefix: string, signal: AbortSignal): Promise<StoredKey[]> {
  const all = await keysBelow(snapshot.file, Buffer.from(prefix), signal).catch((error: unknown) => {
    throw error instanceof RangeError ? new DamagedSnapshotError(snapshot.label, error.message) : error;
  });

  const keys = all.filter(({ key }) => !isOwnKey(key.toString("latin1")));
  if (keys.length > 0) return keys;
  throw new UsageError(`${snapshot.label} has no keys with the prefix ${formatPrefix(prefix)}`, {
    remedy: `if they were deleted before this backup, choose an earlier one with --at; ${quotedCommand("backup")} lists them`,
  });
}

const isOwnKey = (key: string): boolean => key === WATCH_MARK || key.startsWith(verificationPrefix);

function printPlan(
  request: PrefixRequest,
  { snapshot, facts, plan }: Reviewed,
  { onLine }: PrefixContext,
): void {
  // The time of a file may be that of its download.
  const time = facts.kind === "imported" ? "" : ` of ${formatTime(facts.time)}`;
  onLine(`compared ${joinAnd(request.prefixes.map(formatPrefix))} with ${snapshot.label}${time}:`);
  describeKeys(plan, request.overwrite).forEach((line) => onLine(line));

  if (plan.keys.missing.length > 0) onLine("keys that were deleted on purpose come back too");
  if (replacesValues(plan)) onLine("values that were changed on purpose are replaced too, after a backup");
  if (plan.tooLarge.length > 0 && plan.writes.length > 0) {
    onLine(`warning: ${tooLargeProblem(plan.tooLarge).message}; only the others are written`);
  }
  if ((request.files ?? request.name ?? request.at) === undefined) {
    onLine("this is the latest backup; if keys were lost before it, choose an earlier one with --at");
  }
}

async function apply(
  request: PrefixRequest,
  reviewed: Reviewed,
  resume: string,
  context: PrefixContext,
): Promise<Outcome> {
  const { snapshot, plan, space } = reviewed;
  const { signal, onLine, onStep, withClient } = context;
  await context.confirm();
  onLine(`if this is interrupted, continue with: ${resume}`);
  const resumeAdvice = `the restore is not finished; to continue it, run: ${resume}`;

  const undo = replacesValues(plan)
    ? await withAdvice(resumeAdvice, context, () => saveUndo(request, reviewed, context))
    : undefined;
  const undoAdvice = undo?.advice ?? [];
  undoAdvice.forEach((line) => onLine(line));

  onStep?.("writing the keys");
  context.onWrite();
  const changed = await withAdvice([...undoAdvice, resumeAdvice].join("\n"), context, () =>
    withClient((client) => {
      const session = new Session(client, signal);
      return writeKeys(plan, { session, file: snapshot.file, quotaBytes: space.quotaBytes, onLine });
    }),
  );

  const count = (keys: readonly ComparedKey[], wanted: KeyState): number =>
    keys.filter(({ state }) => state === wanted).length;
  const created = count(plan.writes, "missing") - count(changed, "missing");
  const replaced = count(plan.writes, "different") - count(changed, "different");

  const alsoReplaced = undo === undefined ? "" : `, and replaced ${counted(replaced, "value")}`;
  onLine(`created ${counted(created, "key")}${alsoReplaced}`);
  if (changed.length > 0) {
    onLine(`skipped ${counted(changed.length, "key")} that changed after the plan: ${nameKeys(changed)}`);
  }
  undoAdvice.forEach((line) => onLine(line));
  return { created, replaced, changedMeanwhile: changed.length, undo: undo?.name };
}

/** Backs up the present values. @returns the name of the backup, and the lines that say how to put them back */
async function saveUndo(
  request: PrefixRequest,
  { facts, plan }: Reviewed,
  context: PrefixContext,
): Promise<{ name: string; advice: string[] }> {
  const earlier = await findEarlierUndo(plan, facts, context.store);
  const name = await context.withClient((client) => savePresentValues(client, context));

  const putBack = (keys: readonly StoredKey[], from: string): string => {
    // The backup may have no key with one of the other prefixes, which the command would refuse.
    const prefixes = request.prefixes.filter((prefix) => keys.some(({ key }) => key.indexOf(prefix) === 0));
    return prefixCommand({ prefixes, overwrite: true }, from, context.loginOptions);
  };

  const advice = [
    `to put the replaced values back, run: ${putBack(plan.keys.different, name)}`,
    "  that also reverts later changes with this prefix, so read its plan",
  ];
  if (earlier !== undefined) {
    const command = putBack(earlier.keys, earlier.name);
    advice.push(`an earlier run seems to have replaced more values; to put back those too, run: ${command}`);
  }
  return { name, advice };
}
