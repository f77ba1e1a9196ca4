import { spawn, type ChildProcess } from "node:child_process";
import { TEST_MS } from "./timeouts";

export interface CliResult {
  /** `null` if a signal terminated the program. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** Both streams, in order. */
  readonly output: string;
  readonly tookMs: number;
}

export interface RunningCli {
  readonly child: ChildProcess;
  /** Returns the output so far. */
  output(): string;
  readonly result: Promise<CliResult>;
}

/** Starts a program in its own process group, like an interactive shell. */
export function startCaptured(
  words: readonly string[],
  options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv },
  timeoutMs = TEST_MS,
): RunningCli {
  const [program = "", ...args] = words;
  const began = performance.now();
  const child = spawn(program, args, { ...options, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  const timer = setTimeout(() => endGroup(child, "SIGKILL"), timeoutMs);
  let [stdout, stderr, output] = ["", "", ""];
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    stdout += text;
    output += text;
  });
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    stderr += text;
    output += text;
  });
  const result = new Promise<CliResult>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code) => {
      clearTimeout(timer);
      resolve({ code, stdout, stderr, output, tookMs: performance.now() - began });
    });
  });
  return { child, output: () => output, result };
}

/** Sends a signal to the process group of a running program. */
export function endGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  process.kill(-child.pid, signal);
}
