/**
 * The scripts of package.json with the real npm, in a checkout whose only package is a local tarball. .ci/quick-start
 * runs them with all packages.
 */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { cp, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { join } from "node:path";
import { create } from "tar";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { runProgram } from "../../lib/common/run-program";
import { startCaptured } from "../support/captured-program";
import { temporaryFolder } from "../support/temporary-folder";

const NOTICE = "npm packages are missing or outdated: running `npm ci --include=dev`";
const UP = "up --cluster examples/local.yaml";
const PRINT_ARGUMENTS = '#!/usr/bin/env node\nconsole.log(process.argv.slice(2).join(" "));\n';

let folder: string;
const at = (file: string): string => join(folder, file);
const npm = (line: string, env: NodeJS.ProcessEnv = {}) =>
  runProgram("npm", line.split(" "), {
    cwd: folder,
    env: { PATH: process.env["PATH"], HOME: folder, npm_config_offline: "true", ...env },
  });

/** Makes the checkout depend on this version of a package that stands in for vitest and cdktf. */
async function dependOn(version: string, source = `file:${version}.tgz`): Promise<void> {
  const vitest = { name: "vitest", version, bin: { vitest: "main.js", cdktf: "main.js" } };
  await writeFile(at("package/package.json"), JSON.stringify(vitest));
  await writeFile(at("package/main.js"), PRINT_ARGUMENTS);
  await create({ gzip: true, cwd: folder, file: at(`${version}.tgz`) }, ["package"]);
  const { scripts } = JSON.parse(await readFile("package.json", "utf8")) as { scripts: object };
  const devDependencies = { vitest: source };
  const installed = { ...vitest, resolved: source, dev: true };
  const packages = { "": { devDependencies }, "node_modules/vitest": installed };
  await writeFile(at("package.json"), JSON.stringify({ scripts, devDependencies }));
  await writeFile(at("package-lock.json"), JSON.stringify({ lockfileVersion: 3, packages }));
}

beforeEach(async () => {
  folder = temporaryFolder("packages");
  await cp("bin", at("bin"), { recursive: true });
  await mkdir(at("package"));
  await dependOn("1.0.0");
});
afterEach(() => rm(folder, { recursive: true }));

test("npm run local: installs missing packages once, and keeps npm's output on stderr", async () => {
  await writeFile(at("bin/cdktf-etcd"), PRINT_ARGUMENTS);
  const first = await npm("run local -- --output json", { NODE_ENV: "production" });
  expect(first.stderr).toMatch(new RegExp(`^${NOTICE}$[^]*^added 1 package`, "m"));
  expect(first.stdout.split("\n").filter((line) => !/^(>|$)/.test(line))).toEqual([`${UP} --output json`]);
  expect(await npm("run -s local")).toMatchObject({ exitCode: 0, stdout: UP, stderr: "" });
});

test.each([
  ["synth", "cdktf"],
  ["deploy", "cdktf"],
  ["verify", "cdktf-etcd"],
])("npm run %s: installs missing packages, and passes its options to %s", async (script, program) => {
  if (program === "cdktf-etcd") await writeFile(at("bin/cdktf-etcd"), PRINT_ARGUMENTS);
  const { exitCode, stdout, stderr } = await npm(`run -s ${script} -- --option`);
  expect(stderr).toContain(NOTICE);
  expect({ exitCode, stdout }).toEqual({ exitCode: 0, stdout: `${script} --option` });
});

test("npm run deploy: refuses --cluster, which cdktf would ignore, and accepts the variable", async () => {
  for (const options of ["-- --cluster a.yaml", "-- -c a.yaml", "--cluster=a.yaml", "-c a.yaml"]) {
    const { exitCode, stdout, stderr } = await npm(`run -s deploy ${options}`);
    expect({ exitCode, stdout }).toEqual({ exitCode: EXIT.usage, stdout: "" });
    expect(stderr).toContain("run CDKTF_ETCD_CLUSTER=FILE npm run deploy");
  }
  expect(await npm("run -s deploy", { CDKTF_ETCD_CLUSTER: "a.yaml" })).toMatchObject({ stdout: "deploy" });
});

test("npm test: installs packages that are missing, outdated or deleted", async () => {
  const changes = [
    () => Promise.resolve(),
    () => dependOn("2.0.0"),
    () => rm(at("node_modules/vitest"), { recursive: true }),
  ];
  for (const change of changes) {
    await change();
    const { exitCode, stdout, stderr } = await npm("test");
    expect(exitCode, stderr).toBe(0);
    expect(stderr).toContain(NOTICE);
    expect(stdout).toMatch(/^run --config/m);
  }
});

test("npm run local: shows npm's errors despite --silent, and does not continue", async () => {
  await rm(at("1.0.0.tgz"));
  const { exitCode, stdout, stderr } = await npm("run -s local");
  expect({ exitCode, stdout }).toEqual({ exitCode: EXIT.external, stdout: "" });
  expect(stderr).toMatch(/ENOENT[^]*\nerror: `npm ci --include=dev` failed\n.*$/);
});

test("npm run local: stops the installation if it gets SIGTERM", async () => {
  // A registry that never responds.
  const registry = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void registry.close());
  await once(registry, "listening");
  await dependOn("1.0.0", `http://127.0.0.1:${(registry.address() as AddressInfo).port}/vitest.tgz`);
  const env = { PATH: process.env["PATH"], HOME: folder, npm_config_update_notifier: "false" };
  const { child, result } = startCaptured(["npm", "run", "local"], { cwd: folder, env });
  const [request] = (await once(registry, "connection")) as [Socket];
  child.kill("SIGTERM");
  // Ends when all processes have closed their output.
  expect((await result).stderr).not.toContain("failed\n  fix");
  request.destroy();
});

test("other commands: do not install packages, and name the command that does", async () => {
  const advice = `error: npm packages are missing or outdated\n  run \`npm ci --include=dev\` in ${folder}`;
  const direct = () => runProgram(process.execPath, [at("bin/cdktf-etcd"), "up"]);
  expect(await direct()).toMatchObject({ exitCode: EXIT.usage, stderr: advice });
  expect(existsSync(at("node_modules"))).toBe(false);

  await npm("ci --include=dev", { NODE_ENV: "production" });
  expect((await npm("test")).stderr).not.toContain(NOTICE);
  await dependOn("2.0.0");
  expect(await direct()).toMatchObject({ exitCode: EXIT.usage, stderr: advice });
});
