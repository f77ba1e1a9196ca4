import { once } from "node:events";
import { createInterface } from "node:readline";
import { printNotice } from "../../common/print";

let password: Promise<string | undefined> | undefined;

/** Asks for the sudo password, once for all machines. Resolves with undefined if there is no terminal. */
export function sudoPassword(signal: AbortSignal): Promise<string | undefined> {
  return (password ??= process.stdin.isTTY ? ask(signal) : Promise.resolve(undefined));
}

async function ask(signal: AbortSignal): Promise<string | undefined> {
  // A terminal without an output does not echo.
  const lines = createInterface({ input: process.stdin, terminal: true, signal });
  lines.on("SIGINT", () => process.kill(process.pid, "SIGINT"));
  printNotice("sudo password on the members' machines:");
  const [answer] = (await Promise.race([once(lines, "line"), once(lines, "close")])) as [string?];
  lines.close();
  signal.throwIfAborted();
  return answer;
}
