/** Refuses changes that would lose data or the quorum, on every target, before anything is changed. */
import { quorum } from "../cluster/cluster";
import { canDowngrade, compareReleases, minorVersion } from "../cluster/etcd-release";
import { formatSize } from "../cluster/units";
import { changeByRestoreAdvice, quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { blockedError, blockedMembers, hasUnknownLog } from "./blocked";
import {
  findByName,
  isRunning,
  isUnreachable,
  votersOf,
  type ActualMember,
  type ClusterState,
} from "./cluster-state";
import { describeStep, isWanted, restartCostsQuorum, type Step } from "./compare";
import { LostDataError } from "./machines";
import { dataReleasesIn, otherMinorRelease, releaseRefusal, wantedReleaseIn } from "./releases";
import { QUOTA, quotaIn } from "./time-limit";
import { unreachableMajorityError } from "./unreachable";

interface GuardContext {
  readonly state: ClusterState;
  readonly steps: readonly Step[];
  readonly allowDowntime: boolean;
}

const GUARDS = [
  blockedQuorum,
  otherScheme,
  unsupportedRelease,
  startWithOtherRelease,
  movedPeers,
  removalWithNewCas,
  smallQuota,
  copiedData,
  lostData,
  joinDuringDowngrade,
  removalOfOldRelease,
  downtime,
];

/**
 * Runs the safety checks on a planned change, e.g. against losing data or the quorum, and throws the first error.
 *
 * @throws {UsageError} if the definition asks for an unsafe or unsupported change
 * @throws {ExternalError} if the members' data is missing, unreachable or copied from one another
 */
export function checkGuards(context: GuardContext): void {
  for (const guard of GUARDS) {
    const refusal = guard(context);
    if (refusal !== undefined) throw refusal;
  }
}

/** Returns an error if the quorum depends on blocked members. They may have their data, so no restore is advised. */
function blockedQuorum({ state }: GuardContext): ExternalError | undefined {
  const blocked = blockedMembers(state);
  const voters = votersOf(state.listed);
  if (blocked.length === 0 || (state.hasQuorum && voters.length > 1)) return undefined;

  const unusable = state.actual.filter(
    ({ name, data, isRunning }) => data !== "kept" || (!isRunning && findByName(blocked, name) !== undefined),
  );
  const usable = voters.filter(
    ({ name }) => findByName(unusable, name) === undefined && !hasUnknownLog(name, state),
  );
  return usable.length < quorum(voters.length) ? blockedError(blocked) : undefined;
}

/** Returns an error if the change turns TLS on or off, because members with and without TLS cannot be peers. */
function otherScheme({ state: { wanted, listed } }: GuardContext): UsageError | undefined {
  const schemes = (urls: readonly string[]): Set<string> => new Set(urls.map((url) => new URL(url).protocol));
  const old = schemes(listed.flatMap(({ peerUrls }) => peerUrls));
  const isSame = [...schemes(wanted.map(({ peerUrl }) => peerUrl))].every((scheme) => old.has(scheme));
  if (old.size === 0 || isSame) return undefined;

  if (!old.has("https:")) {
    const edit = "repeat the edit, remove auth: false if it is set";
    return restoreRequiredError("the cluster was created without TLS, which cannot be changed", { edit });
  }
  // Without TLS, users who have only a certificate cannot log in.
  const firstStep = "deploy auth: false if authentication is on, ";
  return restoreRequiredError("the cluster was created with TLS, which cannot be changed", { firstStep });
}

const restoreRequiredError = (
  message: string,
  { firstStep = "", edit = "repeat the edit" } = {},
): UsageError =>
  new UsageError(message, {
    remedy: `undo the edit\nif you still need the change: ${firstStep}${changeByRestoreAdvice(edit)}`,
  });

function unsupportedRelease({ state }: GuardContext): UsageError | undefined {
  const releases = dataReleasesIn(state);
  const to = wantedReleaseIn(state);
  const oldest = releases[0];
  const latest = releases.at(-1);
  if (oldest === undefined || latest === undefined || to === undefined) return undefined;
  // An unfinished upgrade can be undone, but not together with a downgrade.
  return releaseRefusal(canDowngrade(oldest, to) ? latest : oldest, to, state.hasQuorum);
}

function startWithOtherRelease({ state, steps }: GuardContext): UsageError | undefined {
  const [obstacle] = [
    ...(state.unreachable ?? []).map(({ name }) => `${name} is not reachable`),
    ...blockedMembers(state).map(({ message }) => message),
  ];
  const from = obstacle === undefined ? undefined : otherMinorRelease(state);
  const started = steps.find(({ kind }) => kind === "start");
  if (from === undefined || started === undefined) return undefined;
  return new UsageError(
    `${started.member} cannot start with etcd ${wantedReleaseIn(state)} while ${obstacle}`,
    { remedy: `set etcd.release to ${from}, and run the same command again` },
  );
}

/**
 * Returns an error if a member would be added or replaced during a downgrade. The new member could not start: see
 * `allowedVersionRange` in etcd's server/etcdserver/cluster_util.go.
 */
function joinDuringDowngrade({ state, steps }: GuardContext): UsageError | undefined {
  const releases = dataReleasesIn(state);
  const to = wantedReleaseIn(state);
  const isEnabled = state.statuses?.some(({ downgradeTarget }) => downgradeTarget) === true;
  const from = releases.at(isEnabled ? -1 : 0);
  const joining = steps.find(({ kind }) => kind === "add" || kind === "replace");
  if (joining === undefined || from === undefined || to === undefined || !canDowngrade(from, to)) {
    return undefined;
  }

  return new UsageError(`${joining.member} cannot join during a downgrade from etcd ${from} to ${to}`, {
    remedy: `set etcd.release to ${from}, run ${quotedCommand("up")}, and then change the release`,
  });
}

/**
 * Returns an error if the user rolls back a half-finished etcd upgrade while removing or replacing the last member that
 * has the old version.
 */
function removalOfOldRelease({ state, steps }: GuardContext): UsageError | undefined {
  const to = wantedReleaseIn(state);
  const replaced = steps.filter(({ kind }) => kind === "replace").map(({ member }) => member);
  const staying = state.actual.filter(({ name }) => isWanted(name, state) && !replaced.includes(name));
  const releases = dataReleasesIn(state);
  const kept = dataReleasesIn({ ...state, actual: staying });

  const isNewer = (release: string): boolean =>
    compareReleases(minorVersion(release), minorVersion(to ?? release)) > 0;
  const from = releases.findLast(isNewer);
  if (from === undefined || releases.every(isNewer) || !kept.every(isNewer)) return undefined;

  // Without that member, etcd would finish the upgrade, and the rollback would fail.
  return new UsageError(
    `the cluster cannot return to etcd ${to} while the last member with that version leaves`,
    {
      remedy: `set etcd.release to ${from}, run ${quotedCommand("up")}, and then change the release`,
    },
  );
}

/** Returns an error if a member's peer URL would change, because its peers would still use the old URL. */
function movedPeers({ state: { wanted, actual, listed } }: GuardContext): UsageError | undefined {
  for (const { name, peerUrl } of wanted) {
    const known = listed.find((entry) => entry.name === name)?.peerUrls;
    const withData = actual.filter((machine) => machine.name === name && machine.data !== "none");
    const isMoved = withData.some((machine) => machine.peerUrl !== peerUrl);
    if (isMoved && known?.includes(peerUrl) === false) return movedPeerError(known.join());
  }
  return undefined;
}

export const movedPeerError = (oldUrl: string): UsageError =>
  restoreRequiredError(`the address and peer port of the member at ${oldUrl} cannot be changed`);

/**
 * Returns an error if a running member would be removed in the same run that replaces the CAs. That member would keep
 * the old CAs, so it could no longer connect to its peers, which may need its vote.
 */
function removalWithNewCas({ state, steps }: GuardContext): UsageError | undefined {
  const leaving = steps.find(({ kind, member }) => kind === "remove" && isRunning(member, state));
  if (leaving === undefined || state.mustRestartTogether !== true) return undefined;
  return new UsageError(`${leaving.member} cannot be removed while the members get new CAs`, {
    remedy: `put ${leaving.member} back in the definition, run the same command again, and then remove it`,
  });
}

/**
 * The most unused space that bbolt preallocates at the end of a database file: `AllocSize` in
 * https://github.com/etcd-io/bbolt.
 */
const PREALLOCATED_BYTES = 16 * 2 ** 20;

/**
 * Returns an error if the backend quota is being changed to a size that a member's database has already reached,
 * because etcd would then reject all writes.
 */
function smallQuota({ state }: GuardContext): UsageError | undefined {
  const { wanted, actual, listed, statuses } = state;
  const text = wanted[0]?.settings[QUOTA];
  const quotaBytes = quotaIn(state);
  const tooLarge = actual.find(({ name, settings, databaseBytes = 0 }) => {
    const id = listed.find((entry) => entry.name === name)?.id;
    const status = statuses?.find(({ memberId }) => memberId === id);
    // Free pages count toward the quota too.
    const sizeBytes = status?.dbSizeBytes ?? databaseBytes - PREALLOCATED_BYTES;
    // Only a changed quota counts, so that a database that has filled its current quota does not block other changes.
    return id !== undefined && settings[QUOTA] !== text && sizeBytes >= quotaBytes;
  });
  if (tooLarge === undefined) return undefined;

  const byDefault = text === undefined ? " by default" : "";
  return new UsageError(
    `${QUOTA} is ${formatSize(quotaBytes)}${byDefault}, but the database of ${tooLarge.name} is larger: etcd would reject all writes`,
    { remedy: `set a higher quota, or delete keys, compact the history, and run ${quotedCommand("defrag")}` },
  );
}

/**
 * Returns an error if a member has a copy of another's data directory. Two members with the same ID would damage each
 * other's data.
 */
function copiedData({ state }: GuardContext): ExternalError | undefined {
  const members = state.actual
    .filter(({ name, logMemberId }) => logMemberId !== undefined && isWanted(name, state))
    .sort((a, b) => Number(b.isRunning) - Number(a.isRunning));
  for (const { name, logMemberId, dataDir } of members) {
    const owner = members.find((machine) => machine.logMemberId === logMemberId)?.name;
    if (owner !== name) {
      return new ExternalError(`${owner} and ${name} have the same data: one is a copy of the other`, {
        remedy: `members cannot share data. If ${name} has the copy, move it away and run the same command again; ${name} then gets the data from the others:\n  mv ${dataDir} ${dataDir}-copy`,
      });
    }
  }
  return undefined;
}

/**
 * Returns an error if too few members have their data to form a quorum. Without this check, the members would start
 * again as a new, empty cluster.
 */
function lostData({ state }: GuardContext): ExternalError | undefined {
  const { listed, actual, hasQuorum } = state;
  const voters = votersOf(listed);
  // Members that run with deleted files can be replaced one after another.
  if (hasQuorum && voters.length > 1) return undefined;

  const lostOf = (members: ClusterState["listed"]): ActualMember[] =>
    actual.filter(({ name, data }) => data !== "kept" && members.some((entry) => entry.name === name));
  const lost = lostOf(voters);
  // A member that is saved as a learner may have a vote, if its promotion or its removal was interrupted.
  const canElect = [voters, listed].some((all) => all.length - lostOf(all).length >= quorum(all.length));
  if (lost.length === 0 || canElect) return undefined;
  if (lost.every(({ name }) => isUnreachable(name, state))) return unreachableMajorityError(state);

  const names = (members: readonly ActualMember[]): string =>
    joinAnd(members.map(({ name }) => name).toSorted());
  const running = lost.filter((machine) => machine.isRunning);
  const run = running.length === 1 ? "runs" : "run";
  const message = `the data of ${names(lost)} is missing or not reachable, and the cluster has no quorum without it`;
  const remedy =
    running.length > 0
      ? `${names(running)} still ${run} with the deleted files: before you stop anything, save the data with ${quotedCommand("backup take")}`
      : `check that the machines are running, and that the disk for ${lost[0]?.dataDir ?? "the data"} is mounted`;
  return new LostDataError(message, { remedy });
}

function downtime({ state, steps, allowDowntime }: GuardContext): UsageError | undefined {
  const restarted = steps.find(({ kind }) => kind === "restart");
  if (allowDowntime || restarted === undefined || !restartCostsQuorum(state)) return undefined;
  return downtimeError(describeStep(restarted));
}

export const downtimeError = (message: string): UsageError =>
  new UsageError(message, { remedy: "to accept this, run the same command with --allow-downtime" });
