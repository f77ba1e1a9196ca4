import { spawn, type ChildProcess, type ChildProcessByStdio } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { packageRoot } from "../../../../lib/common/package-root";
import type { Command, Report } from "./protocol";

/** Time limit for each report. The machine may be busy. */
const timeoutMs = 30_000;

// A suspended process does not notice the end of its input.
const running = new Set<ChildProcess>();
process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));

interface Waiter {
  readonly matches: (report: Report) => boolean;
  readonly resolve: (report: Report) => void;
}

/** Starts client-program.ts, sends commands to it, and keeps its reports. */
export class ClientProcess {
  readonly reports: Report[] = [];
  private readonly waiters = new Set<Waiter>();
  private readonly child: ChildProcessByStdio<Writable, Readable, Readable>;
  private stderr = "";

  constructor() {
    const program = [join(packageRoot(), "bin", "run.js"), join(__dirname, "client-program.ts")];
    // Linux shares the processor among sessions ("autogroup" in sched(7)). Without its own, the client can stall until
    // its leases expire. It exits at the end of its standard input.
    this.child = spawn(process.execPath, program, { detached: true, stdio: ["pipe", "pipe", "pipe"] });
    running.add(this.child);
    this.child.once("exit", () => running.delete(this.child));
    this.child.stderr.on("data", (chunk: Buffer) => (this.stderr += chunk.toString()));
    // The process may have been killed.
    this.child.stdin.on("error", () => undefined);
    createInterface({ input: this.child.stdout }).on("line", (line) =>
      this.receive(JSON.parse(line) as Report),
    );
  }

  send(command: Command): void {
    this.child.stdin.write(`${JSON.stringify(command)}\n`);
  }

  /** Sends a command and waits for the report of its result. */
  async run(command: Command, result: Report["kind"]): Promise<Report> {
    const from = this.reports.length;
    this.send(command);
    const matches = ({ id, kind }: Report): boolean =>
      id === command.id && (kind === result || kind === "failed");
    const report = await this.waitFor(matches, `${result} of ${command.id}`, from);
    if (report.kind === "failed") throw new Error(`${command.action} ${command.id}: ${report.message}`);
    return report;
  }

  freeze(): void {
    this.child.kill("SIGSTOP");
  }

  thaw(): void {
    this.child.kill("SIGCONT");
  }

  /** @returns the signal or the exit code */
  async stop(signal: NodeJS.Signals = "SIGKILL"): Promise<NodeJS.Signals | number | null> {
    const { child } = this;
    if (child.exitCode === null && child.signalCode === null) {
      const exit = once(child, "exit");
      child.kill(signal);
      await exit;
    }
    return child.signalCode ?? child.exitCode;
  }

  /** Returns the first matching report from index `from` on. */
  private waitFor(matches: Waiter["matches"], description: string, from: number): Promise<Report> {
    const found = this.reports.slice(from).find(matches);
    if (found !== undefined) return Promise.resolve(found);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.waiters.delete(waiter);
        const last = this.reports.slice(-5).map((report) => JSON.stringify(report));
        const message = `not reported within ${timeoutMs} ms: ${description}`;
        reject(new Error([message, ...last, this.stderr].join("\n")));
      }, timeoutMs);
      const waiter: Waiter = {
        matches,
        resolve: (report) => {
          clearTimeout(timer);
          resolve(report);
        },
      };
      this.waiters.add(waiter);
    });
  }

  private receive(report: Report): void {
    this.reports.push(report);
    for (const waiter of [...this.waiters]) {
      if (!waiter.matches(report)) continue;
      this.waiters.delete(waiter);
      waiter.resolve(report);
    }
  }
}
