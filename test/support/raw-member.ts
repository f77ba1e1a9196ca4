/** An etcd member on a loopback address, started with command line flags. */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { copyFile, rm } from "node:fs/promises";
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { TlsOptions } from "../../lib/verification";
import type { CertificateFiles } from "./certificates";

export const START_DEADLINE_MS = 60_000;
export const POLL_MS = 50;

// Stops the members even if the test is killed.
const running = new Set<ChildProcess>();
process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));

/** The certificates for clients and for peers. */
export interface MemberCertificates {
  readonly client: CertificateFiles;
  readonly peer: CertificateFiles;
}

export const DATA_DIR = "--data-dir=";

export class RawMember {
  private child: ChildProcess | undefined;
  /** The end of its output. */
  log = "";

  constructor(
    readonly name: string,
    readonly endpoint: string,
    readonly peerUrl: string,
    private readonly binary: string,
    private readonly args: readonly string[],
    /** For the readiness check. */
    private readonly tls?: TlsOptions,
    /** Files of the certificates and keys, which etcd reads for each handshake; `undefined` without TLS. */
    readonly certificates?: MemberCertificates,
    private readonly group?: number,
  ) {}

  /** Replaces the certificate for new connections. */
  async replaceCertificate(use: keyof MemberCertificates, by: CertificateFiles): Promise<void> {
    const files = this.certificates?.[use];
    if (files === undefined) throw new Error(`${this.name} has no certificates`);
    await copyFile(by.keyFile, files.keyFile);
    await copyFile(by.certFile, files.certFile);
  }

  start(): void {
    const group = this.group === undefined ? {} : { gid: this.group };
    const child = spawn(this.binary, this.args, { ...group, stdio: ["ignore", "pipe", "pipe"] });
    this.child = child;
    running.add(child);
    child.once("exit", () => running.delete(child));
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk: Buffer) => (this.log = (this.log + chunk.toString()).slice(-20_000)));
    }
  }

  get isRunning(): boolean {
    return this.child !== undefined && this.child.exitCode === null && this.child.signalCode === null;
  }

  /** Kills the process and waits until it has exited. */
  async kill(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const child = this.child;
    if (child === undefined || !this.isRunning) return;
    const gone = once(child, "exit");
    child.kill(signal);
    child.kill("SIGCONT");
    await gone;
  }

  get dataDir(): string {
    return this.args.find((arg) => arg.startsWith(DATA_DIR))?.slice(DATA_DIR.length) ?? "";
  }

  /** Deletes the data. The member must be stopped. */
  async wipe(): Promise<void> {
    await rm(this.dataDir, { recursive: true, force: true });
  }

  async restart(): Promise<void> {
    await this.kill();
    this.start();
    await this.ready();
  }

  /** Suspends the process, and waits until all its threads have stopped. */
  freeze(): void {
    const pid = this.child?.pid;
    if (pid === undefined) return;
    this.child?.kill("SIGSTOP");
    const until = Date.now() + START_DEADLINE_MS;
    while (!isStopped(pid) && Date.now() < until)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
  }

  thaw(): void {
    this.child?.kill("SIGCONT");
  }

  /** Waits until the member has a leader and serves reads. */
  async ready(): Promise<void> {
    const until = Date.now() + START_DEADLINE_MS;
    while (!(await this.reportsHealthy())) {
      const exit = this.child?.exitCode ?? this.child?.signalCode ?? undefined;
      if (exit !== undefined) throw new Error(`${this.name} exited with ${exit}:\n${this.log}`);
      if (Date.now() > until)
        throw new Error(`${this.name} is not ready after ${START_DEADLINE_MS} ms:\n${this.log}`);
      await sleep(POLL_MS);
    }
  }

  /** Returns the member's metrics: https://etcd.io/docs/v3.5/metrics/ */
  metrics(): Promise<string> {
    return httpGet(`${this.endpoint}/metrics`, this.tls);
  }

  private async reportsHealthy(): Promise<boolean> {
    try {
      const { health, reason } = JSON.parse(await httpGet(`${this.endpoint}/health`, this.tls)) as {
        health: string;
        reason?: string;
      };
      // etcd 3.5 reports a member with an alarm as unhealthy, although it is ready.
      return health === "true" || reason?.startsWith("ALARM") === true;
    } catch {
      return false;
    }
  }
}

/** The state follows the program's name in parentheses: proc(5). */
function isStopped(pid: number): boolean {
  const tasks = `/proc/${pid}/task`;
  return readdirSync(tasks).every((task) => {
    try {
      return /\) [TZX]/.test(readFileSync(join(tasks, task, "stat"), "utf8"));
    } catch {
      // The thread has just exited.
      return true;
    }
  });
}

/** Accepts any server certificate. */
function httpGet(url: string, tls: TlsOptions | undefined): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { agent: false, signal: AbortSignal.timeout(2000) } as const;
    const call =
      tls === undefined
        ? httpRequest(url, options)
        : httpsRequest(url, { ...options, cert: tls.cert, key: tls.key, rejectUnauthorized: false });
    call.on("error", reject);
    call.on("response", (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
      response.on("error", reject);
      response.on("end", () => resolve(text));
    });
    call.end();
  });
}
