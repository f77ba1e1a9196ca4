import { spawn, type ChildProcess, type StdioOptions } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { cannotStart, connectionRefused, failureIn, timedOut, type SsmFailure } from "./failure";

/** The ends of a tunnel. */
export interface TunnelRoute {
  readonly region: string;
  readonly instanceId: string;
  /** Port on the instance. */
  readonly remotePort: number;
  /** Port on this machine. */
  readonly localPort: number;
}

/**
 * Output of the plugin when the tunnel is open.
 * @see https://github.com/aws/session-manager-plugin/tree/mainline/src/sessionmanagerplugin/session/portsession
 */
const OPENED = /Port \d+ opened for sessionId/;
/** Output of the plugin when a connection fails. The tunnel stays open. */
const CONNECTION_FAILED = "Connection to destination port failed";
/** How long a refused connection is reported as the tunnel's failure. */
const FAILURE_RELEVANT_MS = 10_000;

/** How much of the latest output is kept. This is more than the plugin prints until the tunnel is open. */
const MAX_OUTPUT_CHARACTERS = 10_000;
/** Timeout for opening a tunnel. It usually takes 3 to 4 s, and much longer on a busy machine or in a far region. */
const DEADLINE_MS = 20_000;
/** How long the plugin can take to close the session. */
const END_MS = 3000;

/**
 * Runs `aws ssm start-session` and its plugin in a process group. Signals are sent to the group, because the plugin
 * would not exit with the CLI. The group also exits with this process.
 */
export class SsmTunnel {
  /** Resolves when the process has exited. */
  readonly ended: Promise<void>;
  private readonly child: ChildProcess;
  private readonly settled: Promise<void>;
  private settle: () => void = () => undefined;
  private failed: SsmFailure | undefined;
  private refusedAt: number | undefined;
  private output = "";

  constructor({ region, instanceId, remotePort, localPort }: TunnelRoute) {
    this.settled = new Promise((resolve) => (this.settle = resolve));

    const ports = `portNumber=${remotePort},localPortNumber=${localPort}`;
    const session = ["--target", instanceId, "--document-name", "AWS-StartPortForwardingSession"];
    this.child = spawnWithWatchdog(
      ["aws", "ssm", "start-session", "--region", region, ...session, "--parameters", ports],
      // With `cli_auto_prompt = on` in the user's configuration, the CLI would wait for input.
      { ...process.env, AWS_CLI_AUTO_PROMPT: "off" },
    );

    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => this.read(text));
    }

    this.child.once("error", ({ code }: NodeJS.ErrnoException) => this.fail(cannotStart(code)));
    // If the plugin kept running after the CLI, it would still use the port.
    this.child.once("exit", (exitCode) => {
      const code = exitCode === null ? undefined : NOT_STARTED[exitCode];
      if (code !== undefined) this.fail(cannotStart(code));
      this.kill();
    });
    this.child.once("close", () => this.fail(failureIn(this.output)));
    this.ended = once(this.child, "close").then(
      () => undefined,
      () => undefined,
    );
  }

  /** Why the tunnel cannot be used; undefined while it is open. */
  get failure(): SsmFailure | undefined {
    const isRefused = performance.now() - (this.refusedAt ?? -Infinity) < FAILURE_RELEVANT_MS;
    return this.failed ?? (isRefused ? connectionRefused : undefined);
  }

  /**
   * Waits until the tunnel is open or has failed. Closes it after the timeout.
   *
   * @returns the failure, or undefined if the tunnel is open
   */
  async opened(): Promise<SsmFailure | undefined> {
    const timer = setTimeout(() => {
      this.fail(timedOut(DEADLINE_MS, this.output));
      void this.end();
    }, DEADLINE_MS);
    await this.settled;
    clearTimeout(timer);
    return this.failed;
  }

  /** Sends SIGINT, so that the plugin closes the session. Kills the processes if they do not exit. */
  async end(): Promise<void> {
    this.signal("SIGINT");
    await Promise.race([this.ended, sleep(END_MS, undefined, { ref: false })]);
    this.kill();
  }

  /** Kills the processes immediately. */
  kill(): void {
    this.signal("SIGKILL");
  }

  private read(text: string): void {
    this.output = (this.output + text).slice(-MAX_OUTPUT_CHARACTERS);
    if (text.includes(CONNECTION_FAILED)) this.refusedAt = performance.now();
    if (OPENED.test(this.output)) this.settle();
  }

  /** Marks the tunnel as failed. Only the first failure is kept, because it causes the others. */
  private fail(failure: SsmFailure): void {
    this.failed ??= failure;
    this.settle();
  }

  private signal(signal: NodeJS.Signals): void {
    if (this.child.pid === undefined) return;
    try {
      process.kill(-this.child.pid, signal);
    } catch {
      // All processes of the group have exited.
    }
  }
}

/** Time between SIGINT and SIGKILL after this process was killed. */
const GRACE_S = 3;

/**
 * Stops the process group after this process was killed: a shell in the background waits until a pipe is closed, whose
 * other end only this process has open. Background processes of a shell ignore SIGINT, so the shell can send both
 * signals.
 */
const WATCHDOG_SCRIPT = `
(read -r _; kill -INT 0; sleep ${GRACE_S}; kill -KILL 0) <&3 >/dev/null 2>&1 &
exec "$@" 3<&-
`;

/**
 * Node's error codes for the exit codes of a shell that cannot start a program:
 * https://pubs.opengroup.org/onlinepubs/9699919799/utilities/V3_chap02.html#tag_18_08_02
 */
const NOT_STARTED: Readonly<Record<number, string>> = { 126: "EACCES", 127: "ENOENT" };

/**
 * Starts a program in a process group that exits with this process, even if this is killed. The PID is that of the
 * program and the group. The caller must kill the group when the program has exited, because the background shell is
 * still running.
 */
function spawnWithWatchdog(command: readonly string[], env: NodeJS.ProcessEnv): ChildProcess {
  // Standard input stays open, because the program may exit when it is closed.
  const stdio: StdioOptions = ["pipe", "pipe", "pipe", "pipe"];
  return spawn("/bin/sh", ["-c", WATCHDOG_SCRIPT, "sh", ...command], { detached: true, stdio, env });
}
