import { spawn, type ChildProcessWithoutNullStreams as Child } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once, setMaxListeners } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Address } from "../../client";
import { urlHost } from "../../cluster/addresses";
import type { SshLogin, SshMachine } from "../../cluster/cluster";
import { sshDestination } from "../../cluster/outputs";
import { quotedCommand } from "../../common/advice";
import { ExternalError, tryOrUndefined } from "../../common/errors";
import { findOnPath } from "../../common/run-program";
import type { TunnelFailure } from "../../verification/options";
import { reportLongWait } from "./long-wait";

/**
 * `ssh -o` options for the shared (ControlMaster) connection to a machine, such as its 20 s keepalive timeout. They
 * override the user's SSH configuration.
 */
const MASTER_OPTIONS = [
  "ControlMaster=yes",
  "ControlPersist=no",
  "ServerAliveInterval=5",
  "ServerAliveCountMax=4",
  "ClearAllForwardings=yes",
  "ForwardAgent=no",
  "RemoteCommand=none",
  "LogLevel=INFO",
];

/** Random marker that is printed before the remote user ID, to distinguish the ID from the output of login scripts. */
const USER_TAG = `@user-${randomUUID()}`;

/**
 * Remote command that keeps the SSH master connection open: it prints the user ID, and waits until its input ends. The
 * input ends when this Node.js process exits or is killed, so the connection is never left behind.
 */
const MASTER_COMMAND = `sh -c 'echo ${USER_TAG} $(id -u); exec cat >/dev/null'`;

/** Maximum path length of the temporary folder for SSH sockets, because macOS limits socket paths to 103 bytes. */
const MAX_TMPDIR_LENGTH = 60;

/** Longest time for which the other logins wait for the first one, whose machine may be dead. */
const HEAD_START_MS = 1000;

const asOptions = (options: readonly string[]): string[] => options.flatMap((option) => ["-o", option]);

/** An OpenSSH master connection to a machine. Remote commands and port forwarding share it until this process exits. */
export class SshConnection {
  private static readonly all = new Map<string, SshConnection>();
  private static logins: Promise<unknown> = Promise.resolve();
  isRoot = false;
  /** Why the SSH connection could not be opened or was lost; undefined while it works. */
  failure: TunnelFailure | undefined;
  /** Why the machine does not respond, e.g. `No route to host`. Undefined if it responds, even to refuse the login. */
  unreachableCause: string | undefined;
  /** Local address that is forwarded to etcd's client port on the machine; undefined before {@link openTunnel}. */
  tunnel: Address | undefined;
  private readonly folder = mkdtempSync(
    join(tmpdir().length > MAX_TMPDIR_LENGTH ? "/tmp" : tmpdir(), "etcd-ssh-"),
  );
  private readonly socket = join(this.folder, "control");
  private master: Child | undefined;
  private server: Server | undefined;
  private clientPort: number | undefined;
  private errors = "";
  private isOpen = false;

  private constructor(
    readonly machine: SshMachine,
    private readonly login: SshLogin,
  ) {}

  private get destination(): string[] {
    return sshDestination(this.machine, this.login);
  }

  /** The `ssh` command line that logs in to this machine, to show in error messages. */
  get command(): string {
    return ["ssh", ...this.destination].join(" ");
  }

  /**
   * Opens SSH connections to the machines in parallel, or reuses earlier ones. A failed connection is returned with
   * {@link failure} set. On a terminal, logins that need a password or a host key confirmation are retried one at a
   * time.
   *
   * @param onLine prints that a login is still waiting for its machine
   * @throws {ExternalError} if `ssh` is not in PATH
   */
  static to(
    machines: readonly SshMachine[],
    login: SshLogin,
    signal: AbortSignal,
    onLine?: (line: string) => void,
  ): Promise<SshConnection[]> {
    // Concurrent callers take turns, so that none gets a connection whose login is still in progress.
    const opened = SshConnection.logins.then(() => SshConnection.openAll(machines, login, signal, onLine));
    SshConnection.logins = opened.catch(() => undefined);
    return opened;
  }

  private static async openAll(
    machines: readonly SshMachine[],
    login: SshLogin,
    signal: AbortSignal,
    onLine?: (line: string) => void,
  ): Promise<SshConnection[]> {
    if (findOnPath("ssh").length === 0) {
      throw new ExternalError("ssh not found in PATH", { remedy: "install the OpenSSH client" });
    }

    const { all } = SshConnection;
    if (all.size === 0) process.once("exit", () => all.forEach((connection) => connection.close()));
    setMaxListeners(0, signal);

    const connections = machines
      .filter(({ address }) => !all.has(address))
      .map((machine) => new SshConnection(machine, login));
    for (const connection of connections) all.set(connection.machine.address, connection);
    await SshConnection.openSilently(connections, signal, onLine);

    const asksAll = connections[0]?.needsPrompt === true;
    for (const connection of connections) {
      if (!connection.isOpen && (asksAll || connection.needsPrompt)) await connection.open(true, signal);
    }
    return machines.map(({ address }) => all.get(address)!);
  }

  /**
   * Logs in without prompts. If the first login needs one, the others are skipped or ended, because a jump host blocks
   * this computer after four failed logins: https://man.openbsd.org/sshd_config#PerSourcePenalties
   */
  private static async openSilently(
    [first, ...others]: readonly SshConnection[],
    signal: AbortSignal,
    onLine?: (line: string) => void,
  ): Promise<void> {
    const firstLogin = first?.open(false, signal, onLine).then(() => {
      if (first.needsPrompt) others.forEach((other) => other.cancelLogin());
    });
    if (process.stdin.isTTY) await Promise.race([firstLogin, sleep(HEAD_START_MS, null, { ref: false })]);
    if (first?.needsPrompt) return;

    await Promise.all([firstLogin, ...others.map((other) => other.open(false, signal, onLine))]);
  }

  /** Whether the login has failed, but may succeed with an answer on the terminal. */
  private get needsPrompt(): boolean {
    const canAsk = /Permission denied|Host key verification failed/.test(this.errors);
    return this.failure !== undefined && canAsk && process.stdin.isTTY;
  }

  /** Ends a silent login that is in progress. Its process group includes the `ssh` for a jump host. */
  private cancelLogin(): void {
    const pid = this.master?.pid;
    if (pid !== undefined && !this.isOpen) tryOrUndefined(() => process.kill(-pid));
  }

  private async open(mayAsk: boolean, signal: AbortSignal, onLine?: (line: string) => void): Promise<void> {
    const options = asOptions([...MASTER_OPTIONS, ...this.prepareLogin(mayAsk)]);
    const destination = this.destination.toSpliced(-1, 0, "--");
    const args = ["-T", "-S", this.socket, ...options, ...destination, MASTER_COMMAND];

    this.errors = "";
    // Detached, it has no terminal, on which the `ssh` for a jump host would ask despite BatchMode.
    const master = (this.master = spawn("ssh", args, { detached: !mayAsk }));
    master.stderr
      .setEncoding("utf8")
      .on("data", (text: string) => (this.errors = (this.errors + text).slice(-8000)));
    reportLongWait(master, { label: this.machine.name, idleMarker: USER_TAG, onLine });

    const user = await untilPrinted(master, new RegExp(`${USER_TAG} (\\d+)\n`), signal);
    this.isOpen = user !== undefined;
    this.unreachableCause = undefined;
    this.failure = this.isOpen ? undefined : this.explain();
    this.isRoot = user?.[1] === "0";
    master.once("exit", () => (this.failure ??= CONNECTION_LOST));
  }

  /**
   * Returns the `ssh` options for prompts and host key checks. If the machine has a configured `hostKey`, writes it to
   * a temporary `known_hosts` file that the options refer to.
   */
  private prepareLogin(mayAsk: boolean): string[] {
    const { hostKey } = this.machine;
    const batchMode = mayAsk ? "no" : "yes";
    const checking = mayAsk && hostKey === undefined ? "ask" : "yes";
    const options = [`BatchMode=${batchMode}`, `StrictHostKeyChecking=${checking}`];
    // The timeout includes the time that the user takes to answer the prompt of a jump host.
    options.push(`ConnectTimeout=${mayAsk ? 60 : 15}`);

    if (hostKey !== undefined) {
      const file = join(this.folder, "known_hosts");
      writeFileSync(file, `member ${hostKey}\n`);
      options.push("HostKeyAlias=member", `UserKnownHostsFile="${file}"`, "GlobalKnownHostsFile=/dev/null");
    }
    return options;
  }

  /** Starts a command on the machine over SSH. The returned process exits with 255 if the connection is lost. */
  spawn(command: string): Child {
    return this.client([], [command]);
  }

  private client(options: readonly string[], command: readonly string[] = []): Child {
    // Without its master, `ssh` would open a connection of its own.
    const shared = ["-F", "/dev/null", "-T", "-S", this.socket, "-o", "ProxyCommand=false"];
    const child = spawn("ssh", [...shared, ...options, "--", this.machine.address, ...command], {
      detached: true,
    });
    // The exit code says why the command has not read its input.
    child.stdin.on("error", () => undefined);
    return child;
  }

  /** Opens an SSH tunnel from a free local port to `host:port`, and stores the local address in {@link tunnel}. */
  async openTunnel({ host, port }: Address): Promise<void> {
    if (this.server !== undefined) return;
    this.clientPort = port;
    // `ssh` cannot choose a free port, so it listens on a Unix socket, to which this process relays the connections.
    const file = join(this.folder, "client");
    const server = (this.server = createServer({ noDelay: true }, (near) => {
      const far = connect(file);
      pipeline(near, far, () => undefined);
      pipeline(far, near, () => undefined);
    }).listen(0, "127.0.0.1"));
    await once(server, "listening");

    // The banner and the output of login scripts must not count as errors of the tunnel.
    this.errors = "";
    await once(this.client(["-O", "forward", "-L", `${file}:${urlHost(host)}:${port}`]), "exit");
    this.tunnel = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  }

  /** Why the SSH tunnel to etcd's client port does not work; undefined if `ssh` has reported no known problem. */
  get tunnelFailure(): TunnelFailure | undefined {
    if (this.failure !== undefined) return this.failure;
    const reason = [...this.errors.matchAll(/open failed: (.*)/g)].at(-1)?.[1] ?? "";
    if (reason.includes("prohibited")) {
      return {
        message: `port ${this.clientPort} is not reachable from here, and sshd does not allow tunnels`,
        remedy: "open the port for this computer, or set AllowTcpForwarding local in sshd_config",
      };
    }
    if (!reason.includes("refused")) return undefined;
    const remedy = `run ${quotedCommand("up")}, or check the member's log with ${quotedCommand("logs")}`;
    return { kind: "refused", message: "connection refused", remedy };
  }

  private close(): void {
    this.master?.kill();
    rmSync(this.folder, { recursive: true, force: true });
  }

  private explain(): TunnelFailure {
    const { command, machine } = this;
    // Only the last line is certain to come from `ssh`. The others may be the machine's banner.
    const errors = /^.*: Permission denied \(.*\)\.\s*$(?![^])/m.exec(this.errors)?.[0] ?? this.errors;

    const accept = `run \`${command}\`, and compare the fingerprint`;
    if (/Host key for member has changed|host key is known for member /.test(errors)) {
      return {
        message: "its host key differs from hostKey",
        remedy: "if the machine was replaced, update hostKey",
      };
    }
    if (errors.includes("IDENTIFICATION HAS CHANGED")) {
      const host = /Host key for ([\w.:[\]-]+) has changed/.exec(errors)?.[1] ?? machine.address;
      const remedy = `if the machine was replaced, run \`ssh-keygen -R '${host}'\`; then ${accept}`;
      return { message: "its host key has changed", remedy };
    }
    if (errors.includes("Host key verification failed")) {
      return { message: "its host key is unknown", remedy: accept };
    }

    const lines = errors.split(/[\r\n]+/).filter((line) => line !== "");
    const reason =
      lines.findLast((line) => /^ssh:|denied|open failed/.test(line)) ?? lines.at(-1) ?? "no shell";
    if (reason.includes("denied")) {
      return {
        message: `login denied: ${reason}`,
        remedy: `check ssh.user and your key with \`${command}\`; without a terminal, unlock the key with ssh-add`,
      };
    }

    // The peer UNKNOWN is the `ssh` for a jump host, which also closes the connection if the machine is dead.
    const dropped = /Connection (closed|reset) by (?!UNKNOWN)\S+ port \d+/.exec(errors)?.[0];
    const advice = dropped
      ? "sshd blocks a computer after failed logins, so wait a minute"
      : "if the machine is gone, remove the member, or give it another address";
    this.unreachableCause = dropped ?? reason.split(": ").at(-1);
    return { message: `not reachable: ${this.unreachableCause}`, remedy: `check \`${command}\`; ${advice}` };
  }
}

export const CONNECTION_LOST = {
  message: "the SSH connection was lost",
  remedy: "run the same command again",
} as const;

/** Waits until a program's output matches the pattern. Returns the match, or undefined if the program ends first. */
export function untilPrinted(
  child: Child,
  pattern: RegExp,
  signal: AbortSignal,
): Promise<string[] | undefined> {
  let text = "";
  const printed = new Promise<string[]>((resolve) =>
    child.stdout.setEncoding("utf8").on("data", (part: string) => {
      const match = pattern.exec((text += part));
      if (match !== null) resolve(match);
    }),
  );
  return Promise.race([printed, once(child, "close", { signal }).then(() => undefined)]);
}

/** Timeout for testing whether etcd's client port is reachable without an SSH tunnel. */
const DIRECT_TIMEOUT_MS = 1000;

/** Whether this computer can connect to the client port without SSH. */
export async function isDirectlyReachable({ host, port }: Address): Promise<boolean> {
  const socket = connect(port, host);
  try {
    // The timeout exceeds a round trip to any continent, and a false timeout only means that a tunnel is used.
    await once(socket, "connect", { signal: AbortSignal.timeout(DIRECT_TIMEOUT_MS) });
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
