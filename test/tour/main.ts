/** The part of `npm run lab` that runs as root. Its arguments are the PIDs of the processes that have started it. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { withDeadline } from "../../lib/client/deadline";
import type { ClusterDefinition } from "../../lib/cluster/definition";
import { Lab } from "../support/lab/lab";
import { EXIT_REPORTED, reportError, USER_STDERR } from "./report";
import { Tour } from "./tour";

const EXIT = { ok: 0, failed: 1, interrupted: 130 } as const;
/** The clean-up takes a few seconds. */
const END_TIMEOUT_MS = 30_000;

/** The etcd settings of the shipped cluster.yaml. The visitor may have edited that file for a real account. */
const DEFINITION: ClusterDefinition = {
  name: "lab",
  target: "aws",
  members: 3,
  etcd: { metricsPort: 2381, settings: { autoCompactionMode: "periodic", autoCompactionRetention: "1h" } },
};

let lab: Lab | undefined;
let isEnding = false;

async function main(): Promise<number> {
  if (!(await download())) return EXIT.failed;

  console.log("starting the emulator");
  lab = await Lab.create({ base: DEFINITION });
  // The operator gets this address with the VPC. Until then, a synthesis would warn that it cannot reach the members.
  await lab.host.shell("ip address add 10.40.255.254/32 dev lo");

  const tour = new Tour(lab);
  await lab.syncDuring(tour.show());
  if (process.stdin.isTTY && process.stdout.isTTY) await lab.syncDuring(tour.openShell());
  return EXIT.ok;
}

/** @returns false after a failure, which the program has reported */
async function download(): Promise<boolean> {
  const contained = ["--pdeathsig", "KILL", "unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const program = spawn("setpriv", [...contained, "node", "bin/run.js", "test/tour/download.ts"], {
    // Ctrl-C ends it through this process, so that it is not reported as a failed download.
    detached: true,
    stdio: ["ignore", "inherit", "inherit", USER_STDERR],
  });
  await once(program, "exit");
  if (program.exitCode === 0) return true;
  if (program.exitCode === EXIT_REPORTED) return false;
  throw new Error("the downloads ended unexpectedly");
}

/** Everything also ends with this process. This only makes sure that it is gone when the prompt returns. */
async function removeLab(): Promise<void> {
  // `dispose` alone would wait for machines that are shutting down.
  await lab?.project.namespace.remove();
  await lab?.dispose();
}

async function end(exitCode: number, error?: unknown): Promise<void> {
  if (isEnding) return;
  isEnding = true;

  const timedOut = () => new Error(`the lab's clean-up timed out after ${END_TIMEOUT_MS / 1000} s`);
  const [removal] = await Promise.allSettled([withDeadline(removeLab(), END_TIMEOUT_MS, timedOut)]);
  const hasFailed = removal.status === "rejected";

  // Printing throws if the terminal is closed.
  try {
    if (error !== undefined) reportError(error);
    if (hasFailed) reportError(removal.reason);
    else console.log("\nThe lab is removed. Only its cache is left.");
  } finally {
    process.exit(hasFailed ? EXIT.failed : exitCode);
  }
}

const interrupt = (): void => void end(EXIT.interrupted);
const fail = (error: unknown): void => void end(EXIT.failed, error);

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, interrupt);
process.stdout.on("error", interrupt);
process.on("uncaughtException", fail);
// After Ctrl-Z and `fg`, nsenter may suspend itself again, because its child was suspended.
process.once("SIGCONT", () =>
  setInterval(() => spawnSync("pkill", ["-CONT", "--runstates=T", `--parent=${process.pid}`]), 1000),
);
setInterval(() => {
  // A process that has exited stays in /proc until it is reaped, but it has no working directory.
  if (process.argv.slice(2).some((pid) => !existsSync(`/proc/${pid}/cwd`))) interrupt();
}, 200);

main().then(end, fail);
