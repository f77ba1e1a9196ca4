import type { ChildProcessWithoutNullStreams as Child } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createReadStream } from "node:fs";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { writeChunks } from "../../backups/chunks";
import { DEFAULT_DATA_DIR, type SshMachine } from "../../cluster/cluster";
import { ExternalError, type Diagnostic } from "../../common/errors";
import { singleQuoted } from "../../common/messages";
import { dataPaths } from "../../rendering/machine-layout";
import { renderTemplate } from "../../rendering/template";
import type { TunnelFailure } from "../../verification/options";
import { OPEN_CONFIG } from "./config-folder";
import { CONNECTION_LOST, untilPrinted, type SshConnection } from "./connection";
import { reportLongWait } from "./long-wait";

/** Name of a shell function that manages a machine over SSH; see `templates/scripts/ssh-machine.bash.hbs`. */
type MachineFunction =
  | "begin"
  | "check_data_folder"
  | "closed_folders"
  | "create_user"
  | "delete_data"
  | "delete_forcing"
  | "enable_units"
  | "inspect"
  | "inspect_disk"
  | "inspect_keys"
  | "install_binaries"
  | "listen"
  | "listeners"
  | "lock"
  | "log_files"
  | "look_up"
  | "measure_disk"
  | "prepare"
  | "protect_config"
  | "put"
  | "put_tls"
  | "reach"
  | "repair_data"
  | "repair_file"
  | "report_ca"
  | "report_certificates"
  | "require_room_to_restart"
  | "send"
  | "send_log"
  | "set_data_aside"
  | "skip_corrupt_check"
  | "stage"
  | "start_etcd"
  | "stop_etcd"
  | "stop_units"
  | "survey"
  | "uninstall";

/** Name of a shell function for backups and restores on a machine; see `templates/scripts/ssh-backups.bash.hbs`. */
type BackupFunction =
  | "check_backup_folder"
  | "database_revision"
  | "delete_backups"
  | "discard_restore"
  | "hash_backup"
  | "inspect_copy"
  | "list_backups"
  | "mark_backup"
  | "prepare_restore"
  | "reset_copy"
  | "send_old_database"
  | "start_copy"
  | "store_backup"
  | "switch_data";

/** A command to run on a machine over SSH: the name of a shell function or program, followed by its arguments. */
export type Call = readonly [MachineFunction | BackupFunction | "rm" | "systemctl", ...(string | number)[]];

/** Named results of a script that ran on a machine over SSH. The script prints each with `fact NAME VALUE`. */
export type Facts = Readonly<Partial<Record<string, string>>>;

/** Splits text, such as the output of a remote command, into its non-empty lines. */
export const lines = (fact = ""): string[] => fact.split("\n").filter((line) => line !== "");

/** How long a machine stays locked after the lock holder's last heartbeat, e.g. if the SSH connection is lost. */
export const HOLD_SECONDS = 30;
const HEARTBEAT_MS = 5000;
const SSH_FAILED = 255;
/** Exit code of an attempt to lock a machine that is already locked: `EX_TEMPFAIL` in sysexits.h. */
const LOCKED = 75;
const ROOT_MARKER = `@root-${randomUUID()}`;
/**
 * Random marker that remote scripts print before each result, to set results apart from other output. It is sent on
 * standard input, because other users of the machine could read it in a command line.
 */
const TAG = randomUUID();
/** Output of a remote script that has done its work, and now waits for this process or for etcd's leader. */
const READY = `${TAG} ready`;
const WRONG_PASSWORD = /, try again\.?$/m;

/** A lock or a listening port that this process holds on a remote machine until it calls `release`. */
export interface Held {
  readonly isHeld: () => boolean;
  readonly release: () => Promise<void>;
}

/** Thrown if a different cdktf-etcd process holds the lock on a machine. */
export class HostLockedError extends ExternalError {
  constructor(
    label: string,
    readonly holder: string,
  ) {
    super(`${label}: locked by ${holder}`);
  }
}

/** Runs commands as root on a machine. */
export class Host {
  /** This process's lock on the machine, if it has one. If the lock is lost, further remote commands are refused. */
  lock: Held | undefined;
  /**
   * Maps this machine's configured addresses to its own IP addresses, e.g. `db1.example.com` to `["10.0.0.5"]`. Empty
   * until `preflight()` has resolved them.
   */
  resolved: ReadonlyMap<string, readonly string[]> = new Map();
  private sudoFailure: TunnelFailure | undefined;
  private password: string | undefined;

  /**
   * Creates a runner for root commands on the machine at the other end of `connection`.
   *
   * @param label name for messages: the member's name, plus the address if two machines have that name
   * @param onLine prints that a call is still waiting for the machine
   */
  constructor(
    readonly label: string,
    readonly connection: SshConnection,
    private readonly dataDir: string,
    private readonly signal: AbortSignal,
    private readonly onLine?: (line: string) => void,
  ) {}

  get machine(): SshMachine {
    return this.connection.machine;
  }

  /** Why commands cannot run on this machine: SSH or sudo has failed. Undefined if both work. */
  get failure(): TunnelFailure | undefined {
    return this.connection.failure ?? this.sudoFailure;
  }

  /**
   * Checks that commands can run as root, and sets {@link failure} if not. Asks for the sudo password if needed.
   *
   * @param askPassword prompts for the password; resolves with undefined if there is no terminal
   */
  async becomeRoot(askPassword: () => Promise<string | undefined>): Promise<void> {
    if (this.failure !== undefined || this.connection.isRoot) return;

    const attempt = (): ReturnType<Host["result"]> => {
      const child = this.shell();
      child.stdin.end();
      return this.result(child);
    };
    let { code, stderr } = await attempt();
    if (code !== 0 && /(password|authentication) is required/.test(stderr)) {
      this.password = await askPassword();
      if (this.password !== undefined) ({ code, stderr } = await attempt());
    }
    if (code === 0) return;

    const reason = lastLine(stderr).replace(/^sudo(-rs)?: /, "");
    this.sudoFailure =
      code === SSH_FAILED
        ? sshFailure(stderr)
        : { message: `cannot use sudo: ${reason}`, remedy: sudoRemedy(stderr) };
  }

  /**
   * Runs shell functions as root on the machine, all in one shell. Returns the name/value pairs that they print.
   *
   * @param inputFile local file to send to the shell's standard input
   * @throws {ExternalError} if a function fails, or the connection is lost
   */
  async run(calls: readonly Call[], inputFile?: string): Promise<Facts> {
    const child = this.start(calls);
    if (inputFile === undefined) child.stdin.end();
    else {
      createReadStream(inputFile)
        .on("error", () => child.kill())
        .pipe(child.stdin);
    }

    const { code, stdout, stderr } = await this.result(child);
    if (code !== 0) throw this.error(code, stderr);

    const facts = [...stdout.matchAll(new RegExp(`${TAG} (\\w+) ([^\\0]*)\\0`, "g"))];
    return Object.fromEntries(facts.map(([, name = "", value = ""]) => [name, value]));
  }

  /** Runs commands as root like {@link run}, but the machine completes them even if the SSH connection is lost. */
  change(...calls: readonly Call[]): Promise<Facts> {
    return this.run([["begin"], ...calls]);
  }

  /** Downloads the file at `path` on the machine to the local `file`, which is created with mode 0600. */
  download(path: string, file: string, offsetBytes = 0): Promise<void> {
    return this.receive(["send", path, offsetBytes], file);
  }

  /** Runs a shell function on the machine, and saves its output in a local file with mode 0600. */
  async receive(call: Call, file: string): Promise<void> {
    const { signal } = this;
    const child = this.start([call]);
    child.stdin.end();
    const copied = pipeline(child.stdout, sentData, writeChunks(file), { signal });
    const [stderr] = await Promise.all([text(child.stderr), copied, once(child, "close", { signal })]);
    if (child.exitCode !== 0) throw this.error(child.exitCode, stderr);
  }

  /**
   * Runs a shell function on the machine, and streams its output.
   *
   * @throws {ExternalError} if the machine cannot be used, or the call fails
   */
  async *stream(call: Call): AsyncGenerator<Buffer> {
    const { failure, label } = this;
    if (failure !== undefined) throw new ExternalError(`${label}: ${failure.message}`, failure);
    const child = this.start([call]);
    const ended = Promise.all([text(child.stderr), once(child, "close")]);
    try {
      yield* sentData(child.stdout);
      const [stderr] = await ended;
      if (child.exitCode !== 0) throw this.error(child.exitCode, stderr);
    } finally {
      // This signals to the remote function that the caller has stopped reading.
      child.stdin.end();
    }
  }

  /** Starts a shell function over SSH, e.g. to hold a lock, and keeps it running until the caller calls `release()`. */
  async hold(call: Call): Promise<Held> {
    const child = this.start([call]);
    const stderr = text(child.stderr);
    const heartbeat = setInterval(() => child.stdin.write("\n"), HEARTBEAT_MS).unref();
    const ended = stderr.then(() => clearInterval(heartbeat));

    // The shell function must end by calling `hold`, which reports `ready` and then reads the heartbeats.
    if ((await untilPrinted(child, new RegExp(READY), this.signal)) === undefined) {
      throw child.exitCode === LOCKED
        ? new HostLockedError(this.label, lastLine(await stderr))
        : this.error(child.exitCode, await stderr);
    }

    return {
      isHeld: () => child.exitCode === null && child.signalCode === null,
      release: () => {
        child.stdin.end();
        return ended;
      },
    };
  }

  private start(calls: readonly Call[]): Child {
    this.signal.throwIfAborted();
    if (this.lock?.isHeld() === false) throw this.error(SSH_FAILED, "");

    const values = {
      ...dataPaths(this.dataDir),
      packageFolder: DEFAULT_DATA_DIR,
      holdSeconds: HOLD_SECONDS,
      lockedExitCode: LOCKED,
      openConfigError: singleQuoted(`${OPEN_CONFIG.message}; ${OPEN_CONFIG.remedy}`),
      tag: TAG,
    };
    const functions =
      renderTemplate("scripts/ssh-machine.bash", values) + renderTemplate("scripts/ssh-backups.bash", values);
    const commands = calls.map((call) => call.map(String).map(singleQuoted).join(" "));

    const child = this.shell();
    if (this.password !== undefined) delayInput(child);
    // Bash runs nothing before it has read the closing brace, and leaves the input after it to the calls.
    child.stdin.write(`{\n${functions}\n${commands.join("\n")}\nexit\n}\n`);
    return child;
  }

  /** Starts bash as root on the machine, with sudo if needed. */
  private shell(): Child {
    const { connection, password } = this;
    if (connection.isRoot) return this.spawn("bash -s");
    // `-k` ignores cached credentials. Otherwise, sudo could leave a password on standard input for bash to run.
    if (password === undefined) return this.spawn("env LC_ALL=C sudo -k -n bash -s");
    // sudo-rs cannot read the password if the `env` of uutils starts it.
    const child = this.spawn(
      `sh -c 'LC_ALL=C sudo -k -S -p "" bash -c "echo ${ROOT_MARKER} >&2; exec bash -s"'`,
    );
    child.stdin.write(`${password}\n`);
    return child;
  }

  private spawn(command: string): Child {
    const child = this.connection.spawn(command);
    reportLongWait(child, { label: this.label, idleMarker: READY, onLine: this.onLine });
    return child;
  }

  private async result(child: Child): Promise<{ code: number | null; stdout: string; stderr: string }> {
    const closed = once(child, "close", { signal: this.signal });
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), closed]);
    return { code: child.exitCode, stdout, stderr };
  }

  private error(code: number | null, stderr: string): ExternalError {
    if (code === SSH_FAILED || code === null) {
      const failure = sshFailure(stderr);
      return new ExternalError(`${this.label}: ${failure.message}`, failure);
    }
    return new ExternalError(`${this.label}: ${lastLine(stderr) || `exit code ${code}`}`, {
      remedy: "fix the cause on this machine, then run the same command again",
    });
  }
}

/**
 * Buffers writes to the child's standard input until sudo has started the root shell. Otherwise, sudo-rs would consume
 * the start of the script along with the password.
 */
function delayInput(child: Child): void {
  const { stdin } = child;
  const input = (child.stdin = new PassThrough().on("error", () => undefined));
  let stderr = "";
  child.stderr.on("data", function check(part: Buffer) {
    stderr += part.toString();
    if (stderr.includes(`${ROOT_MARKER}\n`)) input.pipe(stdin);
    else if (WRONG_PASSWORD.test(stderr)) stdin.end();
    else return;
    child.stderr.off("data", check);
  });
}

const sshFailure = (stderr: string): TunnelFailure =>
  stderr.includes("Session open refused")
    ? { message: "sshd refused a session", remedy: "set MaxSessions to 10 in sshd_config" }
    : CONNECTION_LOST;

function sudoRemedy(stderr: string): string {
  if (WRONG_PASSWORD.test(stderr)) return "run the same command again, and enter the correct password";
  if (stderr.includes("must have a tty")) return "turn off requiretty for this user with `sudo visudo`";
  const onTerminal = stderr.includes("is required") ? "run this on a terminal, " : "";
  return `${onTerminal}let the user run all commands with sudo and NOPASSWD, or set ssh.user: root`;
}

/** Yields a remote command's output after the marker `data follows`, so that login script output is left out. */
async function* sentData(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  const marker = `${TAG} data follows\0`;
  let head = Buffer.alloc(0);
  for await (const chunk of chunks) {
    if (head.includes(marker)) yield chunk;
    else {
      head = Buffer.concat([head, chunk]);
      if (head.includes(marker)) yield head.subarray(head.indexOf(marker) + marker.length);
    }
  }
}

/** Returns the last line of a command's error output, ignoring `tar: Exiting …`, which does not name the cause. */
const lastLine = (output: string): string =>
  output
    .split(/[\r\n]+/)
    .findLast((line) => line !== "" && line !== ROOT_MARKER && !line.startsWith("tar: Exiting")) ?? "";

/** A problem that a preflight check has found on a machine. */
export interface Problem extends Diagnostic {
  /** Whether the problem is only reported, and does not stop the run. @default false */
  readonly isWarning?: boolean;
  /** Whether the problem is an etcd installation on the machine that cdktf-etcd does not manage. @default false */
  readonly isOldEtcd?: boolean;
}
