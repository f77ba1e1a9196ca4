import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { defaultCacheDir } from "../../lib/binaries/cache";
import { runProgram } from "../../lib/common/run-program";
import { skipWithout } from "../support/skip";
import { temporaryFolder } from "../support/temporary-folder";

const RELEASE = "1.7.12";

test("GitHub Actions: actionlint accepts our workflows, and the one in docs/aws.md", async (context) => {
  const folder = join(defaultCacheDir(), "test", "tools", `actionlint-${RELEASE}`);
  const actionlint = join(folder, "bin", "actionlint");
  if (!existsSync(actionlint)) {
    skipWithout(context, "micromamba");
    const create = ["create", "--yes", "--prefix", folder, "--channel=conda-forge", `actionlint=${RELEASE}`];
    const { exitCode, stderr } = await runProgram("micromamba", create);
    expect(exitCode, stderr).toBe(0);
  }
  const temporary = temporaryFolder("workflow");
  onTestFinished(() => rmSync(temporary, { recursive: true }));
  const documented = join(temporary, "plan.yml");
  writeFileSync(documented, /^name: Plan$[^`]*/m.exec(readFileSync("docs/aws.md", "utf8"))?.[0] ?? "");
  const ours = readdirSync(".github/workflows").map((name) => join(".github/workflows", name));
  const { exitCode, stdout, stderr } = await runProgram(actionlint, [...ours, documented]);
  expect(exitCode, stdout + stderr).toBe(0);
});
