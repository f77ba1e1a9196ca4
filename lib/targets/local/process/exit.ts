/** What to report when the etcd of a local member has exited. */
import { relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { DamagedDataError } from "../../../changes/apply";
import { compareReleases, minorVersion } from "../../../cluster/etcd-release";
import { ExternalError } from "../../../errors";
import { isV2Refusal, v2RefusalRemedy } from "../v2-data";
import { lastErrors } from "./log-errors";
import { dataReleaseOf, memberFolder, OWNER_REMEDY, type MemberFolder } from "./member-folder";
import { readRecord, type ProcessRecord } from "./record";

interface Advice {
  /** Matched against etcd's last errors. */
  readonly pattern: RegExp;
  readonly remedy: (folder: MemberFolder) => string;
}

/**
 * The first match applies. Advice never deletes data: a member gets it from the others when its folder was moved away.
 */
const ADVICE: readonly Advice[] = [
  {
    pattern: /no space left on device/i,
    remedy: () => "free some disk space, then run the same command again; the data is kept",
  },
  { pattern: /permission denied|operation not permitted/i, remedy: () => OWNER_REMEDY },
  {
    pattern: /address already in use/i,
    remedy: () =>
      "stop the program that uses the port, or set other ports with local.clientPort and local.peerPort in the definition",
  },
  {
    pattern: /permanently removed from the cluster|member has been removed|member was removed/i,
    remedy: (folder) =>
      `the member was removed with \`etcdctl member remove\`. To add it again, ${moveAway(folder, "removed")}`,
  },
  {
    pattern: /verify(ing)? flags|invalid value|invalid flag|token provider|auth token|invalid auth options/i,
    remedy: () => "correct this setting in the definition, then run the same command again",
  },
];

const DAMAGED: Advice = {
  // etcd panics for many kinds of damage, with messages such as "cannot use none as id".
  pattern:
    /crc mismatch|corrupt|data inconsistency|invalid database|recover v3 backend|snapshot file|failed to open WAL|panic:|fatal error:/i,
  remedy: (folder) =>
    `its data is probably damaged. If the other members are healthy, ${moveAway(folder, "damaged")}\n` +
    "Otherwise restore a snapshot: see docs/lost-quorum.md of cdktf-etcd",
};

/** Whether etcd's last errors have no other explanation than damaged data. */
export const isDamagedData = (errors: readonly string[]): boolean =>
  [...ADVICE, DAMAGED].find(({ pattern }) => errors.some((line) => pattern.test(line))) === DAMAGED;

function moveAway({ dataDir }: MemberFolder, suffix: string): string {
  const path = relative("", dataDir);
  return `move its data away and run the same command again; the member then gets the data of the others:\n  mv ${path} ${path}-${suffix}`;
}

/**
 * The release that has used the data until now, if `release` has a later minor version. It can still open the data:
 * etcd only changes the format when all members run the new version.
 */
export function upgradedFrom(folder: MemberFolder, release: string): string | undefined {
  const previous = dataReleaseOf(folder)?.release;
  const isUpgrade =
    previous !== undefined && compareReleases(minorVersion(previous), minorVersion(release)) < 0;
  return isUpgrade ? previous : undefined;
}

const POLL_MS = 200;

/**
 * Watches the members of a local cluster while a deploy waits until it is healthy.
 *
 * @returns when the signal is aborted
 * @throws ExternalError when the process of a member has exited, because nothing starts it again
 */
export async function watchForExit(
  stateDir: string,
  memberNames: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    for (const name of memberNames) {
      const folder = memberFolder(stateDir, name);
      const state = readRecord(folder);
      if (state.kind === "stale") throw exitError(name, folder, { how: "after its start", ...state.record });
    }
    await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
  }
}

interface Exit extends Pick<ProcessRecord, "release" | "logOffset"> {
  /** For example `with code 1`. */
  readonly how: string;
}

export function exitError(
  memberName: string,
  folder: MemberFolder,
  { how, release, logOffset }: Exit,
): ExternalError {
  const errors = lastErrors(folder.logFile, logOffset);
  const log = `see ${relative("", folder.logFile)}`;
  const previous = upgradedFrom(folder, release);
  const upgradeFailed: Advice = {
    pattern: /^/,
    remedy: () =>
      `etcd ${release} cannot start with the data of etcd ${previous}. The data is kept: to return to the old release, ` +
      `set etcd.release to ${previous} and run cdktf-etcd up`,
  };
  const advice = [...ADVICE, previous === undefined ? DAMAGED : upgradeFailed].find(({ pattern }) =>
    errors.some((line) => pattern.test(line)),
  );
  const ErrorOfExit = advice === DAMAGED ? DamagedDataError : ExternalError;
  return new ErrorOfExit(
    `member "${memberName}": etcd exited ${how}${errors.map((line) => `\n    ${line}`).join("")}`,
    {
      remedy: isV2Refusal(errors)
        ? v2RefusalRemedy(dataReleaseOf(folder)?.release ?? "3.5")
        : advice === undefined
          ? log
          : `${advice.remedy(folder)}\n${log}`,
    },
  );
}
