import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { UsageError } from "../common/errors";
import { reasonOf } from "../common/messages";

/** Signals that `runCommand` forwards to its child process. */
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;
/** Signals that a terminal sends to all foreground processes. Forwarding them to a child would deliver them twice. */
const FROM_TERMINAL: readonly NodeJS.Signals[] = ["SIGINT", "SIGQUIT"];

const LAST_OUTPUT_MS = 1000;

interface RunOptions {
  readonly env?: NodeJS.ProcessEnv;
  /** Called when this process receives SIGINT or SIGTERM while the child process runs. */
  readonly onStop?: () => void;
  /** Gets a copy of what the command writes to stderr. */
  readonly onErrorOutput?: (text: string) => void;
}

/**
 * Runs a child process with this process's stdin, stdout and stderr, and forwards signals to it.
 *
 * @returns its exit code, or 128 + N if signal N ended it, like a shell
 * @throws {UsageError} if it cannot be started
 */
export async function runCommand(
  [program = "", ...args]: readonly string[],
  { env, onStop, onErrorOutput }: RunOptions = {},
): Promise<number> {
  const stderr = onErrorOutput === undefined ? "inherit" : "pipe";
  const child = spawn(program, args, { stdio: ["inherit", "inherit", stderr], env });
  child.stderr?.on("data", (data: Buffer) => onErrorOutput?.(data.toString()));
  child.stderr?.pipe(process.stderr, { end: false });

  const restoreSignals = takeOverSignals((name) => {
    if (name === "SIGINT" || name === "SIGTERM") onStop?.();
    if (!(hasTerminal() && FROM_TERMINAL.includes(name))) child.kill(name);
  });
  const kill = (): void => void child.kill("SIGKILL");
  process.once("exit", kill);

  const closed = once(child, "close").catch(() => undefined);
  try {
    const [code, signal] = (await once(child, "exit")) as [number, null] | [null, NodeJS.Signals];
    // The wait for the last output is limited, because background processes of the command can keep stderr open.
    if (stderr === "pipe") await Promise.race([closed, sleep(LAST_OUTPUT_MS, undefined, { ref: false })]);
    return code ?? 128 + constants.signals[signal];
  } catch (error) {
    throw new UsageError(`cannot run ${program}: ${reasonOf(error)}`, { cause: error });
  } finally {
    process.off("exit", kill);
    restoreSignals();
  }
}

/**
 * Replaces this process's signal listeners with `listener`, so that a signal does not end this process before its child
 * exits. Returns a function that restores the original listeners.
 */
function takeOverSignals(listener: (name: NodeJS.Signals) => void): () => void {
  const before = SIGNALS.map((name) => ({ name, listeners: process.listeners(name) }));
  for (const { name } of before) {
    process.removeAllListeners(name);
    process.on(name, listener);
  }
  return () => {
    for (const { name, listeners } of before) {
      process.off(name, listener);
      for (const original of listeners) {
        if (!process.listeners(name).includes(original)) process.on(name, original);
      }
    }
  };
}

/**
 * Whether stdin, stdout or stderr is a terminal, which sends SIGINT and SIGQUIT directly to child processes.
 *
 * @see https://pubs.opengroup.org/onlinepubs/9799919799/basedefs/V1_chap11.html#tag_11_01_09
 */
const hasTerminal = (): boolean => [process.stdin, process.stdout, process.stderr].some(({ isTTY }) => isTTY);
