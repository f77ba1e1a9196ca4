import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import {
  accessSync,
  chmodSync,
  closeSync,
  constants,
  existsSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { EtcdBinary } from "../../../binaries/etcd-source";
import { lastErrors } from "../../../changes/log-errors";
import { WAIT_LONGER } from "../../../changes/time-limit";
import { addressOf, secureContextOf } from "../../../client";
import { quotedCommand } from "../../../common/advice";
import { ExternalError } from "../../../common/errors";
import { getVersion, type VersionOptions } from "../../../common/version-probe";
import { explainSystemError } from "../../../common/messages";
import { pollUntil } from "../../../common/poll";
import { makePrivateFolder } from "../../../common/private-folder";
import { startTimeOf } from "../../../common/process-identity";
import { MACHINE } from "../../../rendering/machine-layout";
import { parseEnvFile } from "../../../rendering/parse-env-file";
import { exitError, upgradedFrom } from "./exit";
import { hasData, hasWal, writeDataRelease, type MemberFolder } from "./member-folder";
import { isRunning, readRecord, removeRecord, writeRecord, type ProcessRecord } from "./record";
import { stopProcess } from "./stop";

const POLL_MS = 50;
/** Timeout of one request for etcd's version. It is long enough for a member that is still starting. */
const VERSION_TIMEOUT_MS = 1000;
/**
 * How long to let an upgraded etcd replay its write-ahead log before checking that it is still running. The value
 * includes a large margin for busy machines.
 */
const REPLAY_MS = 2_000;
const LOG_KEPT_BYTES = 10 * 1024 * 1024;

export interface ProcessOptions extends EtcdBinary {
  readonly folder: MemberFolder;
  /** Content of `etcd.env`. `ETCD_DATA_DIR` must be `folder.dataDir`. */
  readonly env: string;
  /** Hashes of the CA certificates that etcd will load, to detect a later change of CA. See project/trust.ts. */
  readonly trust: string;
  /** Turn off the initial corruption check for this start only; `etcd.env` keeps the setting. @default false */
  readonly skipCorruptCheck?: boolean;
  /** Aborts the start and stops the process. */
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: (line: string) => void;
  /** How long to wait until etcd responds on its peer URL. */
  readonly timeoutMs: number;
}

/**
 * Starts a member's etcd as a detached process, which outlives this program and the terminal. Resolves when etcd
 * responds on its peer URL, even without a quorum. Does nothing if the member is already running.
 *
 * @throws ExternalError if it does not start. The log and any existing data are kept.
 */
export async function startMember(options: ProcessOptions): Promise<ProcessRecord> {
  const { folder, onProgress } = options;
  const state = readRecord(folder);
  if (state.kind === "running") return state.record;
  if (state.kind === "unknown") onProgress?.(`${state.problem}; replacing it`);

  try {
    makePrivateFolder(folder.path);
    const record = await startProcess(options);
    writeDataRelease(folder, record);
    onProgress?.(`started as process ${record.pid}, log file ${relative("", folder.logFile)}`);
    return record;
  } catch (error) {
    throw explainSystemError(`member "${folder.memberName}"`, error);
  }
}

async function startProcess(options: ProcessOptions): Promise<ProcessRecord> {
  const { folder, etcd, release, trust } = options;
  const member = folder.memberName;
  const hadData = hasData(folder);
  const lastEnv = hadData && existsSync(folder.envFile) ? readFileSync(folder.envFile) : undefined;

  const environment = writeEnvironment(options);
  const logOffset = prepareLog(folder.logFile);
  const child = launch(options, environment);

  try {
    if (child.pid === undefined) await once(child, "spawn");
    const pid = child.pid!;
    // If etcd has already exited, waiting for it reports the error.
    const startTime = startTimeOf(pid) ?? "ended";
    const startedAt = new Date().toISOString();
    const clientUrl = environment.get("ETCD_ADVERTISE_CLIENT_URLS") ?? "";
    const peerUrl = environment.get("ETCD_INITIAL_ADVERTISE_PEER_URLS") ?? "";
    const record = { member, pid, startTime, etcd, release, trust, logOffset, startedAt, clientUrl, peerUrl };
    writeRecord(folder, record);

    child.stdin?.on("error", () => undefined).end("\n");
    await waitUntilServing(record, child, options);
    if (upgradedFrom(folder, release) !== undefined) {
      // If the new version does not support an entry of the log, etcd exits only after it has responded to its peers.
      await sleep(REPLAY_MS);
      await waitUntilServing(record, child, options);
    }

    child.unref();
    return record;
  } catch (error) {
    await endChild(child);
    removeRecord(folder);

    // Until it was interrupted, it may have accepted writes, or upgraded the data.
    if (options.signal?.aborted === true && hasWal(folder)) writeDataRelease(folder, options);
    else if (!hadData) rmSync(folder.dataDir, { recursive: true, force: true });
    // If the member is taken out of the definition next, it needs settings that work until it has left.
    if (lastEnv !== undefined) writeFileSync(folder.envFile, lastEnv);
    throw error;
  }
}

/**
 * Writes the member's `etcd.env`, and returns its variables as the environment for etcd. `skipCorruptCheck` turns off
 * the initial corruption check in the returned variables, but not in the file.
 */
function writeEnvironment({ folder, env, skipCorruptCheck }: ProcessOptions): Map<string, string> {
  // The same text is written and parsed, so that etcd gets the variables that systemd would give it on a server.
  writeFileSync(folder.envFile, env, { mode: 0o600 });
  chmodSync(folder.envFile, 0o600);
  const variables = parseEnvFile(
    skipCorruptCheck === true ? env.replace(new RegExp(MACHINE.corruptCheckPattern), "$1=false") : env,
    folder.envFile,
  );
  if (variables.get("ETCD_DATA_DIR") !== folder.dataDir) {
    throw new Error(
      `${folder.memberName}: ETCD_DATA_DIR must be ${folder.dataDir}, got ${variables.get("ETCD_DATA_DIR")}`,
    );
  }
  return variables;
}

/** Rotates the log file if it is too large, and returns the offset at which the new process will write. */
function prepareLog(logFile: string): number {
  const size = statSync(logFile, { throwIfNoEntry: false })?.size ?? 0;
  if (size <= LOG_KEPT_BYTES) return size;
  renameSync(logFile, `${logFile}.1`);
  return 0;
}

/**
 * Spawns a shell that waits for a line on its standard input, and then replaces itself with etcd. This lets the caller
 * save the PID before etcd starts, so that a killed command cannot leave an untracked etcd process.
 */
function launch(options: ProcessOptions, environment: Map<string, string>): ChildProcess {
  const { folder, etcd } = options;
  try {
    accessSync(etcd, constants.X_OK);
    if (!statSync(etcd).isFile()) throw new Error("not a file");
  } catch (cause) {
    const { code = "EACCES" } = cause as NodeJS.ErrnoException;
    throw new ExternalError(`member "${folder.memberName}": cannot start ${etcd} (${code})`, { cause });
  }

  const log = openSync(folder.logFile, "a");
  try {
    return spawn("/bin/sh", ["-c", 'read -r _ && unset PWD SHLVL _ && exec "$0" </dev/null', etcd], {
      cwd: folder.path,
      detached: true,
      stdio: ["pipe", log, log],
      // Other variables are not inherited, because ETCD_* variables of the shell would change the settings.
      env: {
        PATH: process.env["PATH"],
        HOME: process.env["HOME"],
        TZ: process.env["TZ"],
        ...Object.fromEntries(environment),
      },
    });
  } finally {
    closeSync(log);
  }
}

async function waitUntilServing(
  record: ProcessRecord,
  child: ChildProcess,
  options: ProcessOptions,
): Promise<void> {
  const { folder, signal, timeoutMs } = options;
  const connection = peerConnection(record.peerUrl, options);
  const isServing = async (): Promise<boolean> => {
    if (signal?.aborted) throw new ExternalError(`member "${folder.memberName}": start interrupted`);
    if (!isRunning(record)) throw exitError(folder, { ...record, how: await describeExit(child) });

    // A connection is not sufficient, because etcd listens before it has opened its data, which may fail. The
    // response does not need a quorum.
    return (await getVersion(addressOf(record.peerUrl), VERSION_TIMEOUT_MS, connection)) === "etcd";
  };
  if (await pollUntil(isServing, { timeoutMs, intervalMs: POLL_MS })) return;

  const reasons = lastErrors(folder.logFile, record.logOffset).map((line) => `\n    ${line}`);
  throw new ExternalError(
    `member "${folder.memberName}": etcd does not respond on ${record.peerUrl} after ${timeoutMs / 1000} s, so it was stopped${reasons.join("")}`,
    { remedy: `see ${quotedCommand(`logs ${folder.memberName}`)}\n${WAIT_LONGER}` },
  );
}

async function describeExit(child: ChildProcess): Promise<string> {
  if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
  return child.signalCode === null ? `with code ${child.exitCode}` : `after ${child.signalCode}`;
}

async function endChild(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const startTime = startTimeOf(child.pid);
  if (startTime !== undefined) await stopProcess({ pid: child.pid, startTime });
}

/**
 * Returns the connection options for probing a member's peer URL; empty without TLS. They use the member's own peer
 * certificate and source address, because etcd rejects a peer whose certificate does not match its address.
 */
function peerConnection(peerUrl: string, { env, folder }: ProcessOptions): VersionOptions {
  // etcd rejects other clients even before it has opened its data, so a rejection would not prove that it started.
  const variables = parseEnvFile(env, folder.envFile);
  const [ca, cert, key] = ["TRUSTED_CA_FILE", "CERT_FILE", "KEY_FILE"].map((name) => {
    const file = variables.get(`ETCD_PEER_${name}`);
    return file === undefined ? undefined : readFileSync(file);
  });

  const { protocol, hostname } = new URL(peerUrl);
  return protocol === "https:" ? { tls: secureContextOf({ ca, cert, key }), localAddress: hostname } : {};
}
