import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";

/** Runs the shim in a Node without glibc. A stand-in for node-pty ends the process. */
function spawnWithoutGlibc(platform: NodeJS.Platform) {
  const program = `
    Object.defineProperty(process, "platform", { value: "${platform}" });
    process.report.getReport = () => ({ header: {} });
    require = () => ({ spawn: () => process.exit(0) });
    ${readFileSync("templates/wait-for-terraform/index.js", "utf8")}
    console.log("loaded");
    exports.spawn();`;
  return runProgram(process.execPath, ["-e", program]);
}

test("wait-for-terraform: loads on Alpine, but refuses to start Terraform", async () => {
  const { exitCode, stdout, stderr } = await spawnWithoutGlibc("linux");
  expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: "loaded" });
  expect(stderr).toMatch(/^error: .*needs glibc.*\n {2}use .*node:24.*$/);
});

test("wait-for-terraform: starts Terraform on macOS", async () => {
  expect(await spawnWithoutGlibc("darwin")).toMatchObject({ exitCode: 0, stderr: "" });
});
