import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { runProgram } from "../../lib/common/run-program";
import { buildApp } from "../support/build-app";
import { cli, inEmptyFolder } from "../support/in-process";
import { onAws } from "../support/pki-project";
import { stubPlatform } from "../support/stubs";

const REFUSAL =
  "error: Windows is not supported\n  use WSL 2, and keep the project in your Linux home folder";

test("Windows: the CLI says to use WSL 2, but a stack can be synthesized", async () => {
  inEmptyFolder();
  stubPlatform("win32");
  expect(await cli("pki", "init")).toEqual({ code: EXIT.external, stdout: "", stderr: `${REFUSAL}\n` });

  (await buildApp(onAws({ members: 1 }))).synth();
  expect(existsSync("cdktf.out/stacks/demo-aws/cdk.tf.json")).toBe(true);
});

test("Windows: the npm scripts of a clone say to use WSL 2", async () => {
  const preload = 'data:text/javascript,Object.defineProperty(process, "platform", { value: "win32" })';
  const result = await runProgram(process.execPath, ["--import", preload, "bin/packages.js"]);
  expect(result).toMatchObject({ exitCode: EXIT.external, stderr: REFUSAL });
});
