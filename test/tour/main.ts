/** The part of `npm run lab` that runs as root. Its arguments are the PIDs of the processes that have started it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { parse } from "yaml";
import type { ClusterDefinition } from "../../lib/cluster/definition";
import { Lab } from "../support/lab/lab";
import { reportError, USER_STDERR } from "./report";
import { Tour } from "./tour";

const EXIT = { ok: 0, failed: 1, interrupted: 130 } as const;

/**
 * Makes the host's disks read-only in the lab. In a real project, Terraform would find no resources in the emulator,
 * and overwrite the state. /media and /run are the lab's own, and `mountpoint` skips the mounts that they hide.
 */
const PROTECT_HOST = String.raw`
mounts=$(findmnt --raw --noheadings --output TARGET)
while read -r escaped; do
  printf -v target %b "$escaped"
  case $target/ in /proc/* | /sys/* | /dev/ | /dev/pts/ | /media/* | /run/*) continue ;; esac
  if [ "$target" -ef "$1" ] || [ "$target" -ef "$2/node_modules/.cache" ]; then continue; fi
  if mountpoint -q "$target"; then mount -o remount,bind,ro "$target"; fi
done <<<"$mounts"
`;

let lab: Lab | undefined;
let isEnding = false;

async function main(): Promise<number> {
  if (!(await download())) return EXIT.failed;

  console.log("starting the emulator");
  const shipped = parse(readFileSync("cluster.yaml", "utf8")) as ClusterDefinition;
  lab = await Lab.create({ base: { ...shipped, name: "lab" } });
  await lab.host.shell('exec bash -euc "$@"', PROTECT_HOST, "bash", tmpdir(), process.cwd());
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
setInterval(() => {
  // A process that has exited stays in /proc until it is reaped, but it has no working directory.
  if (process.argv.slice(2).some((pid) => !existsSync(`/proc/${pid}/cwd`))) interrupt();
}, 200);

main().then(end, fail);
