/** Runs the examples in a project with the installed package. */
import { existsSync } from "node:fs";
import { cp, mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { writeBuild } from "../support/built-package";
import { Terraform, TERRAFORM_TIMEOUT_MS } from "../support/terraform";
import { longLines } from "./synthesized";

const TSC = resolve("node_modules/typescript/bin/tsc");
const PACKAGE = "node_modules/cdktf-etcd";

let project: string;
/** Has no links yet when npm runs in it: npm would delete what they lead to. */
let cdktnProject: string;
let examples: string[];
beforeAll(async () => {
  project = await mkdtemp(join(tmpdir(), "cdktf-etcd-examples-"));
  cdktnProject = await mkdtemp(join(tmpdir(), "cdktf-etcd-cdktn-"));
  await mkdir(join(project, PACKAGE), { recursive: true });
  for (const name of await readdir("node_modules"))
    await symlink(resolve("node_modules", name), join(project, "node_modules", name));
  await writeBuild(join(project, PACKAGE, "dist"));
  await cp("package.json", join(project, PACKAGE, "package.json"));
  // Copies only the files in `files` of package.json, to detect missing ones.
  const { files } = JSON.parse(await readFile("package.json", "utf8")) as { files: string[] };
  for (const entry of files.filter((file) => file !== "dist" && existsSync(file)))
    await cp(entry, join(project, PACKAGE, entry), { recursive: true });

  examples = (await readdir("examples")).filter((file) => file.endsWith(".ts"));
  for (const file of examples) await cp(join("examples", file), join(project, file));
  const compilerOptions = {
    target: "es2022",
    module: "node16",
    strict: true,
    exactOptionalPropertyTypes: true,
    types: ["node"],
  };
  await writeFile(join(project, "tsconfig.json"), JSON.stringify({ compilerOptions, files: examples }));
  // Without this file, npm installs packages into a folder above.
  for (const folder of [project, cdktnProject]) await writeFile(join(folder, "package.json"), "{}");
}, 2 * TERRAFORM_TIMEOUT_MS);
afterAll(() => Promise.all([project, cdktnProject].map((folder) => rm(folder, { recursive: true }))));

const node = (...args: string[]): Promise<string> => run(process.execPath, args);

async function run(program: string, args: readonly string[], cwd = project): Promise<string> {
  const env = { ...process.env, CDKTF_OUTDIR: "cdktf.out" };
  const { stdout, stderr, exitCode } = await runProgram(program, args, { cwd, env });
  expect(exitCode, `${stdout}\n${stderr}`).toBe(0);
  return stdout;
}

const stacksIn = (folder: string): Promise<string[]> => readdir(join(folder, "cdktf.out", "stacks"));
const stackText = (folder: string, stack: string): Promise<string> =>
  readFile(join(folder, "cdktf.out", "stacks", stack, "cdk.tf.json"), "utf8");
/** Without the top-level comment, which contains the version of CDKTF. */
const configurationOf = async (folder: string, stack: string): Promise<object> => ({
  ...(JSON.parse(await stackText(folder, stack)) as object),
  "//": undefined,
});

test(
  "examples: compile in strict mode, synthesize, and are listed in the README",
  { timeout: TERRAFORM_TIMEOUT_MS },
  async () => {
    await node(TSC, "-p", ".");
    const readme = await readFile("examples/README.md", "utf8");
    for (const example of examples) {
      expect(readme).toContain(`(${example})`);
      await node(`${basename(example, ".ts")}.js`);
    }
    const stacks = await stacksIn(project);
    expect(stacks).toHaveLength(examples.length);
    for (const stack of stacks)
      await node(`${PACKAGE}/dist/bin/cdktf-etcd.js`, "pki", "init", "--stack", `cdktf.out/stacks/${stack}`);
    expect(existsSync(join(project, "pki/shop/clients/checkout.key"))).toBe(true);
    // Like `cdktf deploy`, which synthesizes again, now with the certificates.
    for (const example of examples) await node(`${basename(example, ".ts")}.js`);
    for (const stack of stacks) expect(longLines(await stackText(project, stack))).toEqual([]);
  },
);

test(
  "examples: cdktn, installed as docs/cdktn.md describes, writes the same configuration",
  { timeout: TERRAFORM_TIMEOUT_MS },
  async () => {
    const page = await readFile("docs/cdktn.md", "utf8");
    const [, install = ""] = /^npm (install .*cdktf@npm:.*)$/m.exec(page) ?? [];
    await run("npm", [...install.split(" "), "--ignore-scripts", "--no-audit", "--no-fund"], cdktnProject);
    const modules = join(cdktnProject, "node_modules");
    const installed = await readdir(modules);
    for (const name of await readdir(join(project, "node_modules")))
      if (!installed.includes(name)) await symlink(join(project, "node_modules", name), join(modules, name));
    await symlink(join(project, "pki"), join(cdktnProject, "pki"));

    for (const example of examples) {
      const program = `${basename(example, ".ts")}.js`;
      await cp(join(project, program), join(cdktnProject, program));
      // Otherwise, linked packages would load CDKTF.
      await run(process.execPath, ["--preserve-symlinks", "--preserve-symlinks-main", program], cdktnProject);
    }
    for (const stack of await stacksIn(project))
      expect(await configurationOf(cdktnProject, stack)).toEqual(await configurationOf(project, stack));
  },
);

test("examples: provisioners run the CLI of the installed package", async () => {
  const text = await stackText(project, "platform");
  const program = `${PACKAGE}/dist/bin/cdktf-etcd.js`;
  for (const command of ["verify --post-deploy", "aws fetch-tarball"]) {
    expect(text).toContain(`"command": "node ${program} ${command}`);
    const words = command.split(" ").filter((word) => !word.startsWith("-"));
    expect(await node(program, ...words, "--help")).toContain(`cdktf-etcd ${words.join(" ")}`);
  }
});

test("examples: terraform validate accepts the stack", { timeout: 2 * TERRAFORM_TIMEOUT_MS }, async () => {
  const stack = join(project, "cdktf.out", "stacks", "platform");
  const terraform = await Terraform.create();
  try {
    expect(await terraform.validate(stack)).toEqual([]);
  } finally {
    await terraform.remove();
  }
});
