import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { unref } from "../../background-program";
import type { NetworkNamespace } from "../../network/network-namespace";

/** It exits at the end of its standard input, like all programs of the tests. */
const SERVE = `
exec 3<&0
{ cat >/dev/null; kill "$$"; } <&3 >/dev/null 2>&1 3<&- &
exec dnsmasq --keep-in-foreground --log-facility=- --conf-file=/dev/stdin 2>&1 3<&- <<CONFIG
$1
CONFIG
`;

/** Lines of dnsmasq's log that are kept for error messages. */
const LOG_LINES = 200;

/** dnsmasq in a namespace. It exits with the namespace. */
export class NameServer {
  private program: ChildProcess | undefined;
  private config = "";
  private lines: string[] = [];

  constructor(private readonly namespace: NetworkNamespace) {}

  /**
   * Applies this configuration. Does nothing if it has not changed.
   * @throws Error with dnsmasq's output if the configuration is invalid
   */
  async serve(config: string): Promise<void> {
    if (this.isRunning && config === this.config) return;
    await this.stop();
    const [file, ...args] = this.namespace.command(["/bin/sh", "-euc", SERVE, "sh", config], "/");
    const program = spawn(file, args, { stdio: ["pipe", "pipe", "pipe"] });
    this.program = program;
    this.config = config;
    await this.started(program);
    unref(program);
  }

  async stop(): Promise<void> {
    const { program } = this;
    if (program === undefined || !this.isRunning) return;
    program.ref();
    const exit = once(program, "exit");
    program.stdin?.end();
    await exit;
  }

  private get isRunning(): boolean {
    return this.program?.exitCode === null && this.program.signalCode === null;
  }

  private started(program: ChildProcess): Promise<void> {
    this.lines = [];
    return new Promise((resolve, reject) => {
      program.once("error", reject);
      program.once("exit", (code) => {
        program.stdin?.end();
        reject(new Error(`dnsmasq ended with ${String(code)}:\n${this.lines.join("\n")}`));
      });
      let rest = "";
      for (const stream of [program.stdout, program.stderr])
        stream?.setEncoding("utf8").on("data", (text: string) => {
          const lines = (rest + text).split("\n");
          rest = lines.pop() ?? "";
          this.lines = [...this.lines, ...lines].slice(-LOG_LINES);
          if (lines.some((line) => / started, /.test(line))) resolve();
        });
    });
  }
}
