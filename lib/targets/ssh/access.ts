/** Finds what would keep a member from starting again after an admin has changed its machine, and how to repair it. */
import { constants } from "node:fs";
import { quotedCommand } from "../../common/advice";
import type { Diagnostic } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { dataPaths, MACHINE } from "../../rendering/machine-layout";
import { lines, type Call, type Facts } from "./host";

/** The owners, modes and mounts on a member's machine, as they affect its next start. */
export interface Access {
  /** Why the next start would fail, whether or not `up` can repair it; undefined if it would not. */
  readonly startProblem: string | undefined;
  /** Remote commands that repair the owners and modes of our own files. They are safe while etcd runs. */
  readonly repairs: readonly Call[];
  /** Whether `/etc/etcd` has links that root would follow at the next start of etcd. */
  readonly hasLinkedMarkers: boolean;
  /** Whether etcd runs with a group ID that the group etcd no longer has. */
  readonly hasOldGroup: boolean;
  /** Why the rest of the repair needs a restart; undefined if it does not. */
  readonly restartReason: string | undefined;
  /** A problem that `up` cannot repair; undefined if there is none. */
  readonly blocker: Diagnostic | undefined;
}

/** A file that `up` has installed, with its numeric owner and group. */
interface OwnFile {
  readonly path: string;
  readonly mode: number;
  readonly user: string;
  readonly group: string;
}

const KEY_MODE = 0o640;
const NO_ACCOUNT = "the user or group etcd does not exist";

/** Parses the output of the remote shell functions `inspect` and `inspect_keys`. */
export function parseAccess(facts: Facts, dataFolder: string): Access {
  const { runningGroup = "", group, missingAccount, missingMount = "" } = facts;
  const hasOldGroup = runningGroup !== "" && runningGroup !== group;
  const hasLinkedMarkers = Boolean(facts["linkedMarkers"]);
  const files = ownFiles(facts);
  const keys = files.filter(({ path }) => path.startsWith(`${MACHINE.tlsFolder}/`));
  const wrong = files.filter((file) => !keys.includes(file) && needsRepair(file, facts));

  const repairs = wrong.map(({ path }): Call => ["repair_file", path, modeOf(path).toString(8)]);
  if (missingAccount !== undefined) repairs.unshift(["create_user"]);
  if (hasLinkedMarkers) repairs.unshift(["protect_config"]);
  // This writes all keys again, for the group of the running etcd.
  if (keys.some((key) => isWrongKey(key, facts, hasOldGroup))) repairs.push(["put_tls"]);

  const denied = ["deniedPrograms", "deniedOwnKeys", "deniedData"].flatMap((name) => lines(facts[name]));
  const blocker = missingMount === "" ? accessBlocker(facts) : missingDisk(missingMount, dataFolder);
  let startProblem = denied.length > 0 ? cannotUse(denied) : undefined;
  if (missingAccount !== undefined) startProblem = NO_ACCOUNT;

  return {
    startProblem: blocker?.message ?? startProblem,
    repairs,
    hasLinkedMarkers,
    hasOldGroup,
    restartReason: restartReasonOf(facts, hasOldGroup),
    blocker,
  };
}

/** Names what the repairs change, e.g. `the owners and modes of /usr/local/bin/etcd`. */
export function describeRepairs({ repairs }: Access): string {
  const paths = repairs.flatMap(([name, path]) => {
    if (name === "protect_config") return "/etc/etcd/*";
    if (name === "put_tls") return `${MACHINE.tlsFolder}/*`;
    return name === "repair_file" ? String(path) : [];
  });
  return paths.length === 0 ? "the user etcd" : `the owners and modes of ${joinAnd(paths)}`;
}

function ownFiles({ modes }: Facts): OwnFile[] {
  return lines(modes).map((line) => {
    const [mode = "", user = "", group = "", path = ""] = line.split(" ");
    return { path, mode: parseInt(mode, 8), user, group };
  });
}

const isProgram = (path: string): boolean =>
  [MACHINE.binFolder, MACHINE.programFolder].some((folder) => path.startsWith(`${folder}/`));

const modeOf = (path: string): number => (isProgram(path) ? 0o755 : 0o644);

/** Whether a file belongs to root, and allows no more than `mode`. A stricter mode can stay if it does no harm. */
const isProtected = (file: OwnFile, mode: number): boolean => file.user === "0" && (file.mode & ~mode) === 0;

/** Whether a program or configuration file is not protected, or has a mode that keeps it from running. */
function needsRepair(file: OwnFile, { deniedPrograms }: Facts): boolean {
  const { path, mode } = file;
  if (!isProtected(file, modeOf(path))) return true;
  const cannotRun = lines(deniedPrograms).includes(path) || (mode & constants.S_IXUSR) === 0;
  return isProgram(path) && cannotRun && mode !== modeOf(path);
}

/** Whether a certificate or key is not protected, or the running etcd cannot read it. */
function isWrongKey(
  key: OwnFile,
  { runningGroup, group, deniedOwnKeys }: Facts,
  hasOldGroup: boolean,
): boolean {
  const isReadable = hasOldGroup
    ? (key.mode & constants.S_IRGRP) !== 0
    : !lines(deniedOwnKeys).includes(key.path);
  return !isProtected(key, KEY_MODE) || key.group !== (runningGroup || group) || !isReadable;
}

function restartReasonOf({ missingAccount, deniedData }: Facts, hasOldGroup: boolean): string | undefined {
  if (missingAccount !== undefined) return NO_ACCOUNT;
  if (deniedData !== undefined) return "the user etcd cannot use its data";
  return hasOldGroup ? "the group etcd has a new ID" : undefined;
}

const cannotUse = (paths: readonly string[]): string => `the user etcd cannot use ${joinAnd(paths)}`;

function missingDisk(mountPoint: string, dataFolder: string): Diagnostic {
  // A log on the root disk is data that the admin has moved, or an old copy that lacks acknowledged writes. Only the
  // admin knows which, so the command changes nothing then.
  const logs = `${dataPaths(dataFolder).dataDir}/member/wal/*.wal`;
  const page = "docs/recovery.md#a-missing-disk";
  const refuse = `echo "the root disk has a log: see ${page}" >&2; exit 1`;
  return {
    message: `its data was on a disk at ${mountPoint}, which is not mounted`,
    remedy: [
      `mount that disk at ${mountPoint}, also at boot, and run the same command again`,
      "only if that disk is lost, mount a new one in its place",
      `if you have moved the data, or want to use the root disk, read ${page}, and first run this on that machine:`,
      `  \`sudo sh -c 'if ls ${logs} 2>/dev/null; then ${refuse}; fi; rm ${MACHINE.mountFile}'\``,
    ].join("\n"),
  };
}

/** Returns a shell command for root that moves a member's data directory to a new folder beside it. */
export function moveDataCommand(dataFolder: string): string {
  const { dataDir, oldDataPrefix } = dataPaths(dataFolder);
  return `mv -T ${dataDir} ${oldDataPrefix}$(date -u +%Y%m%dT%H%M%SZ)`;
}

/** Returns the first problem with permissions that `up` cannot repair. */
function accessBlocker(facts: Facts): Diagnostic | undefined {
  const { deniedPrograms, deniedGivenKeys, lockedData, userNamespaces, unit = "" } = facts;
  const up = quotedCommand("up");

  // `up` installs missing programs, and repairs their modes.
  const programs = ownFiles(facts)
    .filter((file) => lines(deniedPrograms).includes(file.path) && !needsRepair(file, facts))
    .map(({ path }) => path);
  if (programs.length > 0) {
    return {
      message: `cannot run ${joinAnd(programs)}`,
      remedy: `remove the cause, such as the mount option noexec, a closed folder or an ACL, and run ${up}`,
    };
  }

  const givenKeys = lines(deniedGivenKeys);
  if (givenKeys.length > 0) {
    // The running etcd may have an earlier group ID, and would then lose its access.
    return {
      message: cannotUse(givenKeys),
      remedy: `on one machine at a time, let the group etcd read these files, and run ${up}`,
    };
  }

  if (lockedData !== undefined) {
    return {
      message: cannotUse([lockedData]),
      remedy: `on one machine at a time, remove the cause, such as a read-only disk, \`chattr +i\` or a link, and run ${up}`,
    };
  }

  if (userNamespaces === "0" && /^PrivateUsers=yes$/m.test(unit)) {
    return {
      message: "user namespaces are turned off, and etcd.service needs them",
      remedy: `set PrivateUsers=no under [Service] with \`sudo systemctl edit etcd\`; then test one member with ${quotedCommand("roll MEMBER")}`,
    };
  }
  return undefined;
}
