import { resolve } from "node:path";
import type { RunningCli } from "../support/captured-program";
import { CliProject } from "../support/cli";
import { labProblem } from "../support/lab/image/requirements";
import { SshLab } from "../support/lab/ssh/ssh-lab";
import { expectSuccess } from "../support/succeeds";
import { median, row } from "./measure";

interface Project {
  readonly start: (words: readonly string[]) => RunningCli;
  readonly dispose: () => Promise<void>;
}

/** Compares the outage of a restore with the start of a new cluster, which is `up` without its verification. */
export async function benchRestore(rounds: number): Promise<string[][]> {
  const local = async (): Promise<Project> => {
    const project = await CliProject.createKept({ etcd: { settings: { initialCorruptCheck: true } } });
    return { start: (words) => project.startProgram(words), dispose: () => project.dispose() };
  };
  return [
    ...(await measure("locally", local, rounds)),
    ...(labProblem() === undefined ? await measure("over SSH", () => SshLab.create(), rounds) : []),
  ];
}

async function measure(where: string, create: () => Promise<Project>, rounds: number): Promise<string[][]> {
  const [starts, outages]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    const project = await create();
    /** @returns the time of the command, and when it printed a text */
    const run = async (line: string) => {
      const running = project.start([
        process.execPath,
        resolve("dist/bin/cdktf-etcd.js"),
        ...line.split(" "),
      ]);
      const printed: (readonly [string, number])[] = [];
      running.child.stdout?.on("data", () => printed.push([running.output(), performance.now()]));
      const { tookMs } = await expectSuccess(running.result, (output) => `$ ${line}\n${output}`);
      return { tookMs, atMs: (text: string) => printed.find(([all]) => all.includes(text))?.[1] ?? NaN };
    };
    try {
      starts.push((await run("up --yes")).tookMs - (await run("verify")).tookMs);
      await run("backup take");
      const { atMs } = await run("restore --yes");
      // These lines come just before the first member stops, and just after the last one serves.
      outages.push(atMs("restored cluster") - atMs("saved the present state"));
    } finally {
      await project.dispose();
    }
  }
  const start = { label: "the start", tookMs: median(starts) };
  return [
    row(`start of a new cluster, ${where}`, start.tookMs),
    row("– outage of a restore", median(outages), start),
  ];
}
