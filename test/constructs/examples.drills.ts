/** Runs the examples in a project with the installed package. */
import { existsSync } from "node:fs";
import { cp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { installPackage } from "../support/built-package";
import { longLines } from "../support/synthesized";
import { temporaryFolder } from "../support/temporary-folder";
import { Terraform } from "../support/terraform";
import { HANG_MS, SLOW_MS } from "../support/timeouts";

const TSC = resolve("node_modules/typescript/bin/tsc");
const PACKAGE = "node_modules/cdktf-etcd";

let project: string;
let examples: string[];
beforeAll(async () => {
  project = temporaryFolder("examples");
  await installPackage(project);

  examples = (await readdir("examples")).filter((file) => file.endsWith(".ts"));
  for (const file of examples) await cp(join("examples", file), join(project, file));
  const [inReadme = ""] = /(?<=```ts\n)[^`]*/.exec(await readFile("README.md", "utf8")) ?? [];
  await writeFile(join(project, "readme.ts"), inReadme);
  const files = [...examples, "readme.ts"];
  const compilerOptions = {
    target: "es2022",
    module: "node16",
    strict: true,
    exactOptionalPropertyTypes: true,
    // package.integration.test.ts checks our declaration files.
    skipLibCheck: true,
    types: ["node"],
  };
  await writeFile(join(project, "tsconfig.json"), JSON.stringify({ compilerOptions, files }));
}, HANG_MS);
afterAll(() => rm(project, { recursive: true }));

async function node(...args: string[]): Promise<string> {
  const env = { ...process.env, CDKTF_OUTDIR: "cdktf.out" };
  const { stdout, stderr, exitCode } = await runProgram(process.execPath, args, { cwd: project, env });
  expect(exitCode, `${stdout}\n${stderr}`).toBe(0);
  return stdout;
}

const stackText = (stack: string): Promise<string> =>
  readFile(join(project, "cdktf.out", "stacks", stack, "cdk.tf.json"), "utf8");

test(
  "examples: compile in strict mode, synthesize, and are listed in the README",
  { timeout: SLOW_MS },
  async () => {
    await node(TSC, "-p", ".");
    const readme = await readFile("examples/README.md", "utf8");
    for (const example of examples) {
      expect(readme).toContain(`(${example})`);
      await node(`${basename(example, ".ts")}.js`);
    }
    const stacks = await readdir(join(project, "cdktf.out", "stacks"));
    expect(stacks).toHaveLength(examples.length);
    for (const stack of stacks)
      await node(`${PACKAGE}/dist/bin/cdktf-etcd.js`, "pki", "init", "--stack", `cdktf.out/stacks/${stack}`);
    for (const file of ["checkout.key", "checkout.password"])
      expect(existsSync(join(project, "pki/shop/clients", file))).toBe(true);
    // Like `cdktf deploy`, which synthesizes again, now with the certificates.
    for (const example of examples) await node(`${basename(example, ".ts")}.js`);
    for (const stack of stacks) expect(longLines(await stackText(stack))).toEqual([]);
  },
);

test("examples: provisioners run the CLI of the installed package", async () => {
  const text = await stackText("platform");
  const program = `${PACKAGE}/dist/bin/cdktf-etcd.js`;
  for (const command of ["verify --post-deploy", "aws fetch-tarball"]) {
    expect(text).toContain(`"command": "node ${program} ${command}`);
    const words = command.split(" ").filter((word) => !word.startsWith("-"));
    expect(await node(program, ...words, "--help")).toContain(`cdktf-etcd ${words.join(" ")}`);
  }
});

test("examples: terraform validate accepts the stack", { timeout: HANG_MS }, async () => {
  const stack = join(project, "cdktf.out", "stacks", "platform");
  const terraform = await Terraform.create();
  try {
    expect(await terraform.validate(stack)).toEqual([]);
  } finally {
    await terraform.remove();
  }
});

test("README.md: its TypeScript synthesizes three instances", async () => {
  await node("readme.js");
  const { resource } = JSON.parse(await stackText("platform")) as { resource: Record<string, object> };
  expect(Object.keys(resource["aws_instance"]!)).toHaveLength(3);
  expect(await stackText("platform")).toContain('"etcd-cluster": "orders"');
});
