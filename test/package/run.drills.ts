import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { temporaryFolder } from "../support/temporary-folder";

let folder: string;
beforeEach(async () => {
  folder = temporaryFolder("run");
  await writeFile(
    join(folder, "main.ts"),
    'import { word } from "./word";\nconsole.log(word as string, process.argv.slice(2));\n',
  );
  await writeFile(join(folder, "word.ts"), 'export const word: string = "first";\n');
});
afterEach(() => rm(folder, { recursive: true }));

const run = (...args: readonly string[]) =>
  runProgram(process.execPath, [resolve("bin/run.js"), join(folder, "main.ts"), ...args]);

test("run.js: passes its arguments, and rebuilds if an imported file has changed", async () => {
  expect((await run("a", "--b")).stdout).toBe("first [ 'a', '--b' ]");
  await writeFile(join(folder, "word.ts"), 'export const word: string = "second, and longer";\n');
  expect((await run()).stdout).toContain("second");
});

test("run.js: supports several builds at the same time", async () => {
  const runs = await Promise.all(Array.from({ length: 4 }, () => run()));
  expect(runs.map(({ stdout }) => stdout)).toEqual(Array(4).fill("first []"));
});

test("run.js: reports the file and line of a syntax error, and works again after it is fixed", async () => {
  await writeFile(join(folder, "word.ts"), "export const = 1;\n");
  const broken = await run();
  expect(broken.exitCode).toBe(70);
  expect(broken.stderr).toContain("word.ts:1:13");
  expect(broken.stderr).not.toContain("    at ");
  await writeFile(join(folder, "word.ts"), 'export const word = "fixed";\n');
  expect((await run()).stdout).toContain("fixed");
});

test("run.js: __dirname is the folder of the source file", async () => {
  await writeFile(
    join(folder, "main.ts"),
    '#!/usr/bin/env node\nimport { place } from "./below/place";\nconsole.log(__dirname, place);\n',
  );
  await mkdir(join(folder, "below"));
  await writeFile(join(folder, "below", "place.ts"), "export const place = [__dirname, __filename];\n");
  expect((await run()).stdout).toBe(`${folder} [\n  '${folder}/below',\n  '${folder}/below/place.ts'\n]`);
});

test.each([
  ["an uncaught error", "fail();"],
  ["a rejected promise", "void Promise.resolve().then(fail);"],
  ["an internal error", "try { fail(); } catch (error) { reportError(error); }"],
])("run.js: the stack trace of %s names the TypeScript file and line", async (_, statement) => {
  await writeFile(
    join(folder, "fail.ts"),
    '// A comment\nexport function fail(): never {\n  throw new Error("bug");\n}\n',
  );
  await writeFile(
    join(folder, "main.ts"),
    `import { reportError } from ${JSON.stringify(resolve("lib/cli/report-error"))};
     import { fail } from "./fail";
     ${statement}\n`,
  );
  expect((await run()).stderr).toContain(`(${folder}/fail.ts:3:9)`);
});

test("run.js: the CDKTF app writes the same stack again from its cached bundle", async () => {
  await writeFile(
    join(folder, "cluster.yaml"),
    "name: demo\ntarget: aws\ntls: false\naws: { region: eu-central-1 }\n",
  );
  const synthesize = async (): Promise<string> => {
    const app = [resolve("bin/run.js"), resolve("bin/app.ts")];
    const { exitCode, stderr } = await runProgram(process.execPath, app, { cwd: folder });
    expect(exitCode, stderr).toBe(0);
    return readFile(join(folder, "cdktf.out/stacks/demo-aws/cdk.tf.json"), "utf8");
  };
  expect(await synthesize()).toBe(await synthesize());
});

test("cdktf-etcd: starts in any folder", async () => {
  const { stdout } = await runProgram(resolve("bin/cdktf-etcd"), ["--version"], { cwd: folder });
  expect(stdout).toMatch(/^\d+\.\d+\.\d+$/);
});

test("cdktf-etcd: names the oldest supported version of Node", async () => {
  const { engines } = JSON.parse(await readFile("package.json", "utf8")) as { engines: { node: string } };
  const startOn = (node: string) => {
    const versions = JSON.stringify({ ...process.versions, node });
    const program = `Object.defineProperty(process, "versions", { value: ${versions} }); require("./bin/cdktf-etcd")`;
    // Node removes `-e` and its value from the arguments.
    return runProgram(process.execPath, ["-e", program, "cdktf-etcd", "--version"]);
  };
  const oldest = engines.node.replace(">=", "");
  expect(await startOn(oldest)).toMatchObject({ exitCode: 0 });
  for (const version of ["18.20.8", "20.8.1"])
    expect(await startOn(version)).toMatchObject({
      exitCode: 4,
      stderr: `error: Node ${version} is too old\n  install Node ${oldest.replace(/\.0$/, "")} or newer (https://nodejs.org/en/download)`,
    });
});
