import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { defaultCacheDir } from "../../lib/downloads/cache";
import { skipWithout } from "../support/skip";

const RELEASE = "1.7.12";

test("GitHub Actions: actionlint accepts the workflow", async (context) => {
  const folder = join(defaultCacheDir(), "test", "tools", `actionlint-${RELEASE}`);
  const actionlint = join(folder, "bin", "actionlint");
  if (!existsSync(actionlint)) {
    skipWithout(context, "micromamba");
    const create = ["create", "--yes", "--prefix", folder, "--channel=conda-forge", `actionlint=${RELEASE}`];
    const { exitCode, stderr } = await runProgram("micromamba", create);
    expect(exitCode, stderr).toBe(0);
  }
  const { exitCode, stdout, stderr } = await runProgram(actionlint, [".github/workflows/ci.yml"]);
  expect(exitCode, stdout + stderr).toBe(0);
});
