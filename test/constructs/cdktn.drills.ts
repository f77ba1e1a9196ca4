import { mkdtemp, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { transform } from "esbuild";
import { expect, inject, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { installPackage } from "../support/built-package";

async function run(cwd: string, program: string, ...args: string[]): Promise<void> {
  const env = { ...process.env, CDKTF_OUTDIR: "cdktf.out" };
  const { stdout, stderr, exitCode } = await runProgram(program, args, { cwd, env });
  expect(exitCode, `${stdout}\n${stderr}`).toBe(0);
}

/** Synthesizes all examples. Leaves out the top-level comments, which contain the version of CDKTF. */
async function configurationsIn(project: string): Promise<Record<string, object>> {
  for (const example of (await readdir("examples")).filter((file) => file.endsWith(".ts"))) {
    const { code } = await transform(await readFile(join("examples", example)), {
      loader: "ts",
      format: "cjs",
    });
    await writeFile(join(project, "main.js"), code);
    // Otherwise, linked packages would always load CDKTF.
    await run(project, process.execPath, "--preserve-symlinks", "main.js");
  }
  const stacks = join(project, "cdktf.out", "stacks");
  const configurations: Record<string, object> = {};
  for (const stack of await readdir(stacks)) {
    const text = await readFile(join(stacks, stack, "cdk.tf.json"), "utf8");
    configurations[stack] = { ...(JSON.parse(text) as object), "//": undefined };
  }
  return configurations;
}

test(
  "examples: cdktn, installed as docs/cdktn.md describes, writes the same configuration",
  { timeout: 900_000 },
  async () => {
    const cdktf = await mkdtemp(join(inject("runFolder"), "cdktf-"));
    await installPackage(cdktf);
    for (const stack of Object.keys(await configurationsIn(cdktf)))
      await run(
        cdktf,
        process.execPath,
        "node_modules/.bin/cdktf-etcd",
        "pki",
        "init",
        "--stack",
        `cdktf.out/stacks/${stack}`,
      );

    const cdktn = await mkdtemp(join(inject("runFolder"), "cdktn-"));
    // Without this file, npm installs packages into a folder above.
    await writeFile(join(cdktn, "package.json"), "{}");
    const [, install = ""] =
      /^npm (install .*cdktf@npm:.*)$/m.exec(await readFile("docs/cdktn.md", "utf8")) ?? [];
    await run(cdktn, "npm", ...install.split(" "), "--ignore-scripts", "--no-audit", "--no-fund");
    // The links come last, because npm would delete what they lead to.
    const installed = await readdir(join(cdktn, "node_modules"));
    for (const name of await readdir(join(cdktf, "node_modules")))
      if (!installed.includes(name))
        await symlink(join(cdktf, "node_modules", name), join(cdktn, "node_modules", name));
    await symlink(join(cdktf, "pki"), join(cdktn, "pki"));

    expect(await configurationsIn(cdktn)).toEqual(await configurationsIn(cdktf));
  },
);
