import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, expect } from "vitest";
import { runProgram, type ProgramResult } from "../../../lib/common/run-program";
import { installPackage } from "../../support/built-package";
import { defaultEtcd } from "../../support/etcd";
import { RawCluster } from "../../support/raw-cluster";
import { temporaryFolder } from "../../support/temporary-folder";
import { HANG_MS } from "../../support/timeouts";

export const TSC = resolve("node_modules/typescript/bin/tsc");

export let cluster: RawCluster;
export let project: string;

/** Installs the package in {@link project}, and runs {@link cluster}, for all tests of a file. */
export function usePackage(): void {
  beforeAll(async () => {
    const folder = temporaryFolder("package");
    project = join(folder, "project");
    await installPackage(project);
    cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  }, HANG_MS);
  afterAll(async () => {
    await cluster?.stop();
    await rm(join(project, ".."), { recursive: true });
  });
}

export async function mustEnd(
  file: string,
  args: readonly string[],
  cwd = resolve("."),
): Promise<ProgramResult> {
  const result = await runProgram(file, args, { cwd });
  expect(result.exitCode, `${result.stdout}\n${result.stderr}`).toBe(0);
  return result;
}
