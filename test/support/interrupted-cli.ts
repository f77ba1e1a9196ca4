/**
 * The CLI, which sends a signal to its process group at an exact moment. A signal from the test would arrive too late
 * for short steps. Arguments: the signal, the moment, and those of the command. The moment is `spawn`, for the start of
 * the first member's process, or a regular expression for the output so far. With the moment `question`, it sends
 * nothing, but waits for that signal before it answers yes.
 */
import childProcess, { type SpawnOptions } from "node:child_process";
import { PassThrough } from "node:stream";
import { main } from "../../lib/cli/main";

const [signal = "", moment = "", ...args] = process.argv.slice(2);

let isSent = false;
function interrupt(): void {
  if (isSent) return;
  isSent = true;
  process.stderr.write(`sending ${signal}\n`);
  process.kill(0, signal);
}

if (moment === "question") {
  const keyboard = Object.assign(new PassThrough(), { isTTY: true });
  Object.defineProperty(process, "stdin", { value: keyboard });
  process.once(signal, () => keyboard.write("y\n"));
} else if (moment === "spawn") {
  const { spawn } = childProcess;
  Object.assign(childProcess, {
    spawn(program: string, words: readonly string[], options: SpawnOptions) {
      const child = spawn(program, words, options);
      if (options.env?.["ETCD_NAME"] !== undefined) interrupt();
      return child;
    },
  });
} else {
  const write = process.stdout.write.bind(process.stdout);
  let output = "";
  process.stdout.write = (text: string, ...rest: unknown[]) => {
    // The CLI waits for the callback before it exits.
    const hasRoom = write(text, ...(rest as []));
    if (new RegExp(moment).test((output += text))) interrupt();
    return hasRoom;
  };
}

void main(args);
