import { existsSync } from "node:fs";
import { delimiter, resolve } from "node:path";
import { ExternalError } from "./errors";

/** Returns all files with this name in PATH, like `which -a`. If `program` is a path, returns it if it exists. */
export function findOnPath(program: string): string[] {
  const folders = (process.env["PATH"] ?? "").split(delimiter).filter((folder) => folder !== "");
  const files = program.includes("/") ? [program] : folders.map((folder) => resolve(folder, program));
  return [...new Set(files)].filter((file) => existsSync(file));
}

/** The result of running an external program. There is no exit code if it could not start or a signal killed it. */
export interface ProgramResult {
  readonly exitCode: number | undefined;
  readonly stdout: string;
  readonly stderr: string;
  /** Why the program failed, in one line; undefined if the exit code is 0. */
  readonly failure: string | undefined;
}

interface RunOptions {
  readonly cwd?: string;
  /** The program's complete environment; nothing is inherited if this is set. @default - this process's environment */
  readonly env?: NodeJS.ProcessEnv;
  /** Time after which the program is terminated. @default 600000 */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Runs a program without a shell and without a terminal.
 *
 * @throws ExternalError if `signal` aborts. Other failures are part of the result.
 */
export async function runProgram(
  file: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<ProgramResult> {
  const { execa } = await import("execa");
  const timeoutMs = options.timeoutMs ?? 600_000;
  const result = await execa(file, args, {
    reject: false,
    stdin: "ignore",
    timeout: timeoutMs,
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    ...(options.env === undefined ? {} : { env: options.env, extendEnv: false }),
    ...(options.signal === undefined ? {} : { cancelSignal: options.signal }),
  });
  if (result.isCanceled) throw new ExternalError(`interrupted while running ${file}`);
  return {
    exitCode: result.exitCode,
    stdout: result.stdout,
    stderr: result.stderr,
    failure: describeFailure(),
  };

  function describeFailure(): string | undefined {
    if (!result.failed) return undefined;
    if (result.timedOut) return `timed out after ${timeoutMs / 1000} s`;
    const lastOutput = lastLine(result.stderr) ?? lastLine(result.stdout);
    const details = lastOutput === undefined ? "" : `: ${lastOutput}`;
    if (result.signal !== undefined) return `terminated by ${result.signal}${details}`;
    if (result.exitCode !== undefined) return `exit code ${result.exitCode}${details}`;
    return START_FAILURES[result.code ?? ""] ?? `cannot be started (${result.code ?? "unknown reason"})`;
  }
}

const START_FAILURES: Readonly<Record<string, string>> = {
  ENOENT: "not found (or a required loader or library is missing)",
  EACCES: "not executable (permission denied)",
  ENOEXEC: "built for another architecture (exec format error)",
};

/** Returns the last non-empty line of a program's output, trimmed. */
export function lastLine(text: string): string | undefined {
  return text
    .split("\n")
    .map((line) => line.trim())
    .findLast((line) => line !== "");
}
