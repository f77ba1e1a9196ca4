import { CommanderError, type Command } from "commander";
import { resolve } from "node:path";
import { setFlagsFromString } from "node:v8";
import { withSelector, type RunContext } from "../common/advice";
import { ExternalError, tryOrUndefined } from "../common/errors";
import { printNotice } from "../common/print";
import { findOnPath } from "../common/run-program";
import { writeStepError } from "../terraform/step-error";
import { EXIT } from "./exit-codes";
import { howToContinue } from "./interruption";
import { reportError } from "./report-error";

/**
 * Time after the first Ctrl-C during which further signals are ignored, because under npm one Ctrl-C arrives twice.
 * After this time, another signal ends the process immediately, without cleanup.
 */
const SAME_SIGNAL_MS = 500;

/**
 * Context of the running CLI command, from which the Ctrl-C handler reads the advice on how to continue. It is a module
 * variable because signal handlers run outside the command's async context.
 */
let running: RunContext | undefined;

function reportInterruption(): number {
  if (running?.afterInterruption !== undefined) printNotice(running.afterInterruption);
  return EXIT.interrupted;
}

/**
 * Runs the CLI, then exits explicitly: half-open etcd3 connections would otherwise keep the process alive for minutes.
 */
export async function main(argv: readonly string[]): Promise<never> {
  // `process.exit` can wait forever for this compiler's thread: https://github.com/nodejs/node/issues/54918
  // Node 20 has it off by default. Change the flag first, before any code runs often enough to be compiled.
  setFlagsFromString("--no-concurrent-sparkplug");

  const interruption = new AbortController();
  let firstSignalMs: number | undefined;
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    // Not `once`: signal-exit, a dependency of execa, kills the process if a signal has no other listener.
    process.on(name, () => {
      firstSignalMs ??= performance.now();
      if (performance.now() - firstSignalMs > SAME_SIGNAL_MS) process.exit(reportInterruption());
      interruption.abort();
    });
  }

  const flushes = [process.stdout, process.stderr].map(guardOutput);
  const code = await runCli(argv, interruption.signal);
  const outcome = await Promise.all(flushes.map((flush) => flush())).then(() => code, reportError);
  process.exit(outcome);
}

/** Parses `argv`, runs the command, prints any error, and returns the exit code. */
export async function runCli(argv: readonly string[], signal: AbortSignal): Promise<number> {
  let result: number = EXIT.ok;
  let command: Command;
  try {
    checkPlatform();
    checkNode(process.versions.node);

    const { program } = await import("./program.js");
    const commands = await program(argv, async (body) => {
      const code = await withSelector({ ...command.optsWithGlobals(), program: programPath() }, (context) => {
        running = context;
        context.afterInterruption = howToContinue(command);
        return body(signal);
      });
      if (typeof code === "number") result = code;
    });
    commands.hook("preAction", (_, selected) => void (command = selected));

    await commands.parseAsync([...argv], { from: "user" });
    return result;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.ok : EXIT.usage;

    const code = reportError(error);
    const [message = ""] = (error instanceof Error ? error.message : String(error)).split("\n");
    writeStepError(message);
    return signal.aborted ? reportInterruption() : code;
  }
}

/**
 * Returns `bin/cdktf-etcd` if the CLI runs from its source checkout and is not in PATH (as with `npm run local`), else
 * undefined. Messages use this path when they tell the user which command to run.
 */
function programPath(): string | undefined {
  const file = "bin/cdktf-etcd";
  // `resolve` throws if the current folder was deleted.
  const isInCheckout = tryOrUndefined(() => require.main?.filename === resolve(file));
  return isInCheckout && findOnPath("cdktf-etcd").length === 0 ? file : undefined;
}

/** Refuses native Windows, because the commands need a POSIX shell and file modes. */
function checkPlatform(): void {
  if (process.platform !== "win32") return;
  throw new ExternalError("Windows is not supported", {
    remedy: "use WSL 2, and keep the project in your Linux home folder",
  });
}

/**
 * Throws a clear error if Node is older than 20.9. Debian 12 and Ubuntu 24.04 ship Node 18, which cannot load the rest
 * of the CLI.
 */
function checkNode(version: string): void {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  if (major < 20 || (major === 20 && minor < 9)) {
    throw new ExternalError(`Node ${version} is too old`, {
      remedy: "install Node 20.9 or newer (https://nodejs.org/en/download)",
    });
  }
}

/**
 * Catches write errors on stdout or stderr, so that they do not crash the process in the middle of a command.
 *
 * @returns a function that waits for pending output (`process.exit` does not), and rejects if output was lost
 */
function guardOutput(stream: NodeJS.WriteStream): () => Promise<void> {
  let lost: NodeJS.ErrnoException | undefined;
  stream.on("error", (error: NodeJS.ErrnoException) => {
    // EPIPE: the reader has exited (`| head`), which is not a reason to abort a deploy.
    if (error.code !== "EPIPE") lost ??= error;
  });
  return async () => {
    // Not `once(stream, "drain")`, which is not emitted after an error. The callback is always called.
    await new Promise((resolve) => stream.write("", resolve));
    if (lost !== undefined) {
      throw new ExternalError(`cannot write the output: ${lost.message}`, { cause: lost });
    }
  };
}
