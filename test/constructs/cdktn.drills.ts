import { readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { transform } from "esbuild";
import { beforeAll, expect, inject, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { installPackage, pack } from "../support/built-package";
import { temporaryFolder } from "../support/temporary-folder";
import { HANG_MS, LONG_MS } from "../support/timeouts";

async function run(cwd: string, program: string, ...args: string[]): Promise<void> {
  const env = {
    ...process.env,
    CDKTF_OUTDIR: "cdktf.out",
    npm_config_ignore_scripts: "true",
    npm_config_audit: "false",
  };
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
    await run(project, process.execPath, "main.js");
  }
  const stacks = join(project, "cdktf.out", "stacks");
  const configurations: Record<string, object> = {};
  for (const stack of await readdir(stacks)) {
    const text = await readFile(join(stacks, stack, "cdk.tf.json"), "utf8");
    // Both names mean the same provider.
    const normalized = text.replace('"source": "hashicorp/aws"', '"source": "aws"');
    configurations[stack] = { ...(JSON.parse(normalized) as object), "//": undefined };
  }
  return configurations;
}

let withCdktf: string;
beforeAll(async () => {
  withCdktf = temporaryFolder("cdktf", inject("runFolder"));
  await installPackage(withCdktf);
  for (const stack of Object.keys(await configurationsIn(withCdktf))) {
    const args = ["pki", "init", "--stack", `cdktf.out/stacks/${stack}`];
    await run(withCdktf, process.execPath, "node_modules/.bin/cdktf-etcd", ...args);
  }
}, HANG_MS);

test.each([
  ["Switch to cdktn", ["cdktf@0.21", "constructs@10", "@cdktf/provider-aws@21"]],
  ["Start on cdktn", ["cdktn@0.24.0", "constructs@10.7", "@cdktn/provider-aws@25.7.0"]],
])(
  'docs/cdktn.md: after "%s" and `npm ci`, the examples write the same configuration',
  { timeout: LONG_MS },
  async (heading, packages) => {
    const project = temporaryFolder("cdktn", inject("runFolder"));
    // Without this file, npm installs packages into a folder above.
    await writeFile(join(project, "package.json"), "{}");
    // The provider's bindings are large, so only `npm ci` unpacks them.
    await run(project, "npm", "install", "--package-lock-only", await pack(), ...packages);
    const [, section = ""] = (await readFile("docs/cdktn.md", "utf8")).split(`## ${heading}\n`);
    const [, commands = ""] = /^```sh\n(.*?)^```$/ms.exec(section) ?? [];
    await run(project, "env", "npm_config_package_lock_only=true", "sh", "-ec", commands);
    await run(project, "npm", "ci");
    await symlink(join(withCdktf, "pki"), join(project, "pki"));

    const installed = await readFile(join(project, "node_modules/cdktf/package.json"), "utf8");
    expect(JSON.parse(installed)).toMatchObject({ name: "cdktn" });
    expect(await configurationsIn(project)).toEqual(await configurationsIn(withCdktf));
  },
);
