/**
 * The CLI, which sends a signal to its process group at an exact moment. A signal from the test would arrive too late
 * for short steps. Arguments: the signal, the moment, and those of the command. The moment is `spawn`, for the start of
 * the first member's process, or a regular expression for the output so far.
 */
import childProcess, { type SpawnOptions } from "node:child_process";
import { basename } from "node:path";
import { main } from "../../lib/cli/main";

const [signal = "", moment = "", ...args] = process.argv.slice(2);

let isSent = false;
let usesSsh = false;
let isPaused = false;
process.on("SIGCONT", () => (isPaused = false));

function interrupt(): void {
  if (isSent) return;
  isSent = true;
  process.stderr.write(`sending ${signal}\n`);
  // A stopped run would lose its lock on the machines, which needs heartbeats. So only its next `ssh` is stopped.
  if (signal === "SIGSTOP" && usesSsh) isPaused = true;
  else process.kill(0, signal);
}

const { spawn } = childProcess;
Object.assign(childProcess, {
  spawn(program: string, words: readonly string[], options: SpawnOptions) {
    usesSsh ||= basename(program) === "ssh";
    // Without the options, it stays in the process group that gets SIGCONT.
    if (isPaused) return spawn("sh", ["-c", 'kill -STOP $$; exec "$@"', "sh", program, ...words]);
    const child = spawn(program, words, options);
    if (moment === "spawn" && options.env?.["ETCD_NAME"] !== undefined) interrupt();
    return child;
  },
});

if (moment !== "spawn") {
  const write = process.stdout.write.bind(process.stdout);
  let output = "";
  process.stdout.write = (text: string) => {
    const hasRoom = write(text);
    if (new RegExp(moment).test((output += text))) interrupt();
    return hasRoom;
  };
}

void main(args);
