import { existsSync } from "node:fs";
import { cp } from "node:fs/promises";
import { join, resolve } from "node:path";
import { inject } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { publishFolder } from "../../lib/downloads/cache";

/**
 * Writes a build of the package to a new folder. The package is built only once per test run. dist/ of the checkout is
 * not used, because it may be outdated.
 */
export async function writeBuild(dist: string): Promise<void> {
  const shared = join(inject("runFolder"), "dist");
  if (!existsSync(shared)) await publishFolder(shared, build);
  await cp(shared, dist, { recursive: true });
}

async function build(folder: string): Promise<void> {
  const { failure, stdout, stderr } = await runProgram(process.execPath, [
    resolve(".config/build/build.mjs"),
    folder,
  ]);
  if (failure !== undefined) throw new Error(`the build failed: ${failure}\n${stdout}\n${stderr}`);
}
