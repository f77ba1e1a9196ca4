import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { signalGroup, spawnWithWatchdog } from "../../../common/watchdog";
import { cannotStart, connectionRefused, failureIn, timedOut, type SsmFailure } from "./failure";

/** The two ends of an AWS Session Manager tunnel: a local port, and a port on an EC2 instance. */
export interface TunnelRoute {
  readonly region: string;
  readonly instanceId: string;
  /** Port on the instance. */
  readonly remotePort: number;
  /** Port on this machine. */
  readonly localPort: number;
}

/**
 * Matches the line that the Session Manager plugin prints when the tunnel is open.
 *
 * @see https://github.com/aws/session-manager-plugin/tree/mainline/src/sessionmanagerplugin/session/portsession
 */
const OPENED = /Port \d+ opened for sessionId/;
/** Text that the Session Manager plugin prints when an open tunnel cannot connect to the port on the EC2 instance. */
const CONNECTION_FAILED = "Connection to destination port failed";
/** How long a tunnel keeps reporting "connection refused" after the instance has refused a connection. */
const FAILURE_RELEVANT_MS = 10_000;

/** How much of the latest output of `aws ssm start-session` is kept. It is enough for all startup messages. */
const MAX_OUTPUT_CHARACTERS = 10_000;
/** Timeout for opening a tunnel. It usually takes 3 to 4 s, and much longer on a busy machine or in a far region. */
const DEADLINE_MS = 20_000;
/** How long the Session Manager plugin gets to close its session after SIGINT, before it is killed. */
const END_MS = 3000;

/** A port-forwarding tunnel to an EC2 instance, run as an `aws ssm start-session` child process. */
export class SsmTunnel {
  /** Resolves when the tunnel's `aws ssm start-session` process has exited. */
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
      { env: { ...process.env, AWS_CLI_AUTO_PROMPT: "off" } },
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

  /** Why the tunnel cannot be used: it has failed, or a connection was recently refused. Otherwise undefined. */
  get failure(): SsmFailure | undefined {
    const isRefused = performance.now() - (this.refusedAt ?? -Infinity) < FAILURE_RELEVANT_MS;
    return this.failed ?? (isRefused ? connectionRefused : undefined);
  }

  /**
   * Waits until the tunnel is open or has failed. A tunnel that takes too long to open is closed, and counts as failed.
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

  /** Closes the tunnel with SIGINT, so that its session ends cleanly. Kills its processes if they do not exit. */
  async end(): Promise<void> {
    signalGroup(this.child, "SIGINT");
    await Promise.race([this.ended, sleep(END_MS, undefined, { ref: false })]);
    this.kill();
  }

  /** Kills the tunnel's AWS CLI and Session Manager plugin with SIGKILL. */
  kill(): void {
    signalGroup(this.child, "SIGKILL");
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
}

/**
 * Maps the exit codes of a shell that cannot start a program to the equivalent Node.js error codes:
 * https://pubs.opengroup.org/onlinepubs/9699919799/utilities/V3_chap02.html#tag_18_08_02
 */
const NOT_STARTED: Readonly<Record<number, string>> = { 126: "EACCES", 127: "ENOENT" };
