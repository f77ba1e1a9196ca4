import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { packageRoot } from "../../../lib/common/package-root";
import { unref } from "../background-program";

// Not __dirname, which is the loader's cache in a bundled program.
const LOADER = join(packageRoot(), "bin", "run.js");

/** Wraps a command line, so that the program runs in another network namespace. */
export type Wrap = (words: readonly string[]) => readonly string[];

/** Command line of a program below `test/support`, with one argument in JSON. */
export function programWords(wrap: Wrap, file: string, argument: unknown): [string, ...string[]] {
  const path = join(packageRoot(), "test", "support", file);
  const [program = "", ...args] = wrap([process.execPath, LOADER, path, JSON.stringify(argument)]);
  return [program, ...args];
}

/**
 * A background program that prints lines of JSON. It exits at the end of its standard input, and therefore with this
 * process.
 */
export class JsonProgram<Line> {
  readonly lines: Line[] = [];
  private readonly child: ChildProcess;

  constructor([file, ...args]: readonly [string, ...string[]]) {
    const child = spawn(file, args, { stdio: ["pipe", "pipe", "inherit"] });
    createInterface({ input: child.stdout }).on("line", (line) => this.lines.push(JSON.parse(line) as Line));
    unref(child);
    this.child = child;
  }

  get isRunning(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** Writes a line of JSON to the program's standard input. */
  send(value: unknown): void {
    if (this.isRunning) this.child.stdin?.write(`${JSON.stringify(value)}\n`);
  }

  async stop(): Promise<void> {
    if (!this.isRunning) return;
    this.child.ref();
    const exit = once(this.child, "exit");
    this.child.stdin?.end();
    await exit;
  }
}
