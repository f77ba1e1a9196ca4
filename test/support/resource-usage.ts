import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { CliProject, CliResult, RunningCli, RunOptions } from "./cli";
import { expectSuccess } from "./succeeds";

/** What a Node process has used, without the programs that it started. */
export interface ResourceUsage extends CliResult {
  readonly peakBytes: number;
  readonly cpuMs: number;
}

const HOOK = `process.on("exit", () => {
  require("node:fs").writeFileSync(__dirname + "/usage.json", JSON.stringify(process.resourceUsage()));
});`;

/**
 * Runs Node with these arguments in a project. It must succeed.
 *
 * @param onStart gets the running program, for example to follow its output
 */
export async function measureResources(
  project: CliProject,
  args: readonly string[],
  { onStart, ...options }: RunOptions & { readonly onStart?: (running: RunningCli) => void } = {},
): Promise<ResourceUsage> {
  await project.write("usage-hook.cjs", HOOK);
  // On Linux, the peak of a new process starts at the size of its parent. So that parent is a shell.
  const shell = ["/bin/sh", "-c", '"$@"; exit $?', "sh"];
  const node = [process.execPath, "--require", join(project.folder, "usage-hook.cjs")];
  const running = project.startProgram([...shell, ...node, ...args], options);
  onStart?.(running);
  const result = await expectSuccess(running.result, (output) => `$ node ${args.join(" ")}\n${output}`);

  const usage = JSON.parse(readFileSync(join(project.folder, "usage.json"), "utf8")) as NodeJS.ResourceUsage;
  return {
    ...result,
    peakBytes: 1024 * usage.maxRSS,
    cpuMs: (usage.userCPUTime + usage.systemCPUTime) / 1000,
  };
}
