import type { ChildProcess } from "node:child_process";
import type { Socket } from "node:net";

/**
 * Waits for the first line of a program's output, which it prints when it is ready.
 *
 * @throws Error with its error output if it exits before
 */
export function firstLine(program: ChildProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    let [stdout, stderr] = ["", ""];
    program.once("error", reject);
    program.once("close", (code) => {
      const name = program.spawnfile;
      reject(new Error(`${name} ended with ${String(code)} before it was ready:\n${stderr}${stdout}`));
    });
    program.stderr?.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    program.stdout?.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
      const end = stdout.indexOf("\n");
      if (end >= 0) resolve(stdout.slice(0, end));
    });
  });
}

/** Allows this process to exit while the program is running. */
export function unref(program: ChildProcess): void {
  program.unref();
  // Pipes to child processes are sockets, although their types do not include this.
  for (const stream of [program.stdin, program.stdout, program.stderr]) (stream as Socket | null)?.unref();
}
