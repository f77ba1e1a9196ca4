/** What to report when the etcd of a local member has exited. */
import { relative } from "node:path";
import { adviceForOldEntries, exitCauseIn, lastErrors, type ExitCause } from "../../../changes/log-errors";
import { DamagedDataError, RemovedMemberError } from "../../../changes/machines";
import { compareReleases, minorVersion } from "../../../cluster/etcd-release";
import { quotedCommand } from "../../../common/advice";
import { ExternalError } from "../../../common/errors";
import { DELETE_OLD_DATA } from "../../../common/messages";
import { dataReleaseOf, OWNER_REMEDY, type MemberFolder } from "./member-folder";
import type { ProcessRecord } from "./record";

/** Advice for the user, for each known cause of an unexpected exit of etcd, such as a full disk. */
const ADVICE: Readonly<Record<ExitCause, (folder: MemberFolder) => string>> = {
  "full disk": () =>
    `free some disk space, then run the same command again; the data is kept. You can ${DELETE_OLD_DATA}`,
  permissions: () => OWNER_REMEDY,
  "port in use": () =>
    "stop the program that uses the port, or set other ports with local.clientPort and local.peerPort in the definition",
  removed: (folder) =>
    `the member was removed with \`etcdctl member remove\`. To add it again, ${moveAway(folder, "removed")}`,
  setting: () => "correct this setting in the definition, then run the same command again",
  limits: () =>
    "free some memory, or raise the limits that `ulimit -a` shows, then run the same command again",
  damage: (folder) =>
    `its data is probably damaged. If the other members are healthy, ${moveAway(folder, "damaged")}\n` +
    "Otherwise, see docs/recovery.md#lost-quorum of cdktf-etcd",
};

function moveAway({ dataDir }: MemberFolder, suffix: string): string {
  // The data need not be deleted: moving it away is enough for the member to get a fresh copy from its peers.
  const path = relative("", dataDir);
  return `move its data away and run the same command again; the member then gets the data of the others:\n  mv ${path} ${path}-${suffix}`;
}

/** Returns the member's previous etcd release if `release` is a minor upgrade, e.g. 3.5 to 3.6; otherwise undefined. */
export function upgradedFrom(folder: MemberFolder, release: string): string | undefined {
  const previous = dataReleaseOf(folder)?.release;
  const isUpgrade =
    previous !== undefined && compareReleases(minorVersion(previous), minorVersion(release)) < 0;
  return isUpgrade ? previous : undefined;
}

interface Exit extends Pick<ProcessRecord, "release" | "logOffset"> {
  /** How the process exited, e.g. `with code 1`. */
  readonly how: string;
}

export function exitError(folder: MemberFolder, { how, release, logOffset }: Exit): ExternalError {
  const errors = lastErrors(folder.logFile, logOffset);
  const log = `see ${quotedCommand(`logs ${folder.memberName}`)}`;
  const previous = upgradedFrom(folder, release);
  const message = `member "${folder.memberName}": etcd exited ${how}${errors.map((line) => `\n    ${line}`).join("")}`;

  const cause = exitCauseIn(errors);
  const wayForward = adviceForOldEntries(errors, release);
  const more = wayForward === undefined ? log : `${wayForward}\n${log}`;
  if (previous !== undefined && errors.length > 0 && (cause ?? "damage") === "damage") {
    // A failed upgrade can be rolled back, because etcd keeps the data format until all members are upgraded.
    return new ExternalError(message, {
      remedy: `etcd ${release} cannot start with the data of etcd ${previous}. The data is kept: to return to the old release, undo any change of etcd.sha256, set etcd.release to ${previous} and run ${quotedCommand("up")}\n${more}`,
    });
  }
  if (wayForward !== undefined) return new ExternalError(message, { remedy: more });

  const remedy = cause === undefined ? log : `${ADVICE[cause](folder)}\n${log}`;
  if (cause === "removed") return new RemovedMemberError(message, { remedy });
  return new (cause === "damage" ? DamagedDataError : ExternalError)(message, { remedy });
}
