import { resolve } from "node:path";
import type { CliResult } from "../support/captured-program";
import { labProblem } from "../support/lab/image/requirements";
import { CLUSTER_NAME, SshLab, THREE } from "../support/lab/ssh/ssh-lab";
import { expectSuccess } from "../support/succeeds";
import { median, row } from "./measure";

/** Compares the first `up` on three machines with a shell script. Both download etcd, and find certificates. */
export async function benchSsh(rounds: number): Promise<string[][]> {
  const problem = labProblem();
  if (problem !== undefined) {
    console.error(`skipping ssh: ${problem}`);
    return [];
  }
  const times = { script: [] as number[], up: [] as number[], verify: [] as number[] };
  for (let round = 0; round < rounds; round += 1) {
    await onEmptyMachines(async (lab) => {
      const { server, path, sha256 } = lab.mirror;
      const members = THREE.map((name) => `${name}=${lab.address(name)}`);
      const script = [
        "sh",
        resolve("test/bench/ssh-deploy.sh"),
        server.url + path,
        sha256,
        `pki/${CLUSTER_NAME}`,
      ];
      times.script.push(await timeOf(lab.start([...script, ...members]).result));
    });
    await onEmptyMachines(async (lab) => {
      times.up.push(await timeCli(lab, "up", "--yes"));
      times.verify.push(await timeCli(lab, "verify"));
    });
  }
  const [scriptMs, verifyMs] = [median(times.script), median(times.verify)];
  const limit = { label: "(1.5 × script + verify)", tookMs: 1.5 * scriptMs + verifyMs };
  return [
    row("shell script, three machines over SSH", scriptMs),
    row("verify, three machines", verifyMs),
    row("up, three empty machines over SSH", median(times.up), limit),
  ];
}

async function onEmptyMachines(measure: (lab: SshLab) => Promise<void>): Promise<void> {
  const lab = await SshLab.create();
  try {
    await timeCli(lab, "pki", "init");
    await measure(lab);
  } finally {
    await lab.dispose();
  }
}

function timeCli(lab: SshLab, ...args: readonly string[]): Promise<number> {
  return timeOf(lab.start([process.execPath, resolve("dist/bin/cdktf-etcd.js"), ...args]).result);
}

async function timeOf(command: Promise<CliResult>): Promise<number> {
  return (await expectSuccess(command)).tookMs;
}
