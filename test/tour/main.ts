/** The part of `npm run lab` that runs as root. Its arguments are the PIDs of the processes that have started it. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { parse } from "yaml";
import type { ClusterDefinition } from "../../lib/cluster/definition";
import { Lab } from "../support/lab/lab";
import { reportError, USER_STDERR } from "./report";
import { Tour } from "./tour";

const EXIT = { ok: 0, failed: 1, interrupted: 130 } as const;
/** The clean-up takes a few seconds. */
const END_TIMEOUT_MS = 30_000;

let lab: Lab | undefined;
let isEnding = false;

async function main(): Promise<number> {
  if (!(await download())) return EXIT.failed;

  console.log("starting the emulator");
  const shipped = parse(readFileSync("cluster.yaml", "utf8")) as ClusterDefinition;
  lab = await Lab.create({ base: { ...shipped, name: "lab" } });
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
  return program.exitCode === 0;
}

/** Everything also ends with this process. This only makes sure that it is gone when the prompt returns. */
async function end(exitCode: number, error?: unknown): Promise<void> {
  if (isEnding) return;
  isEnding = true;
  setTimeout(() => process.exit(exitCode), END_TIMEOUT_MS);

  try {
    // `dispose` alone would wait for machines that are shutting down.
    await lab?.project.namespace.remove();
    await lab?.dispose();
    if (error !== undefined) reportError(error);
    console.log("\nThe lab is removed. Only its cache is left.");
  } finally {
    process.exit(exitCode);
  }
}

const interrupt = (): void => void end(EXIT.interrupted);
const fail = (error: unknown): void => void end(EXIT.failed, error);

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, interrupt);
process.stdout.on("error", interrupt);
process.on("uncaughtException", fail);
// After Ctrl-Z and `fg`, nsenter may suspend itself again, because its child was suspended.
process.on("SIGCONT", () =>
  setTimeout(() => spawnSync("pkill", ["-CONT", "--parent", `${process.pid}`]), 1000),
);
setInterval(() => {
  // A process that has exited stays in /proc until it is reaped, but it has no working directory.
  if (process.argv.slice(2).some((pid) => !existsSync(`/proc/${pid}/cwd`))) interrupt();
}, 200);

main().then(end, fail);
