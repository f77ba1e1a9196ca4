/** Runs vitest with our reporter on small test files. */
import { readFile, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { runProgram } from "../../../lib/common/run-program";
import { checkWrites } from "../load/write-check";
import { temporaryFolder } from "../temporary-folder";

const CONFIG = {
  globals: true,
  reporters: [resolve("test/support/vitest/summary-reporter.mts")],
  projects: ["quick", "integration"].map((name) => ({
    extends: true,
    test: { name, include: [`*.${name}.mjs`] },
  })),
};

/** Each file appends its name to `runs`, and can use `isFirstRun`. */
const prelude = (name: string): string => `
  import fs from "node:fs";
  const isFirstRun = !fs.readFileSync("runs", "utf8").split("\\n").includes("${name}");
  fs.appendFileSync("runs", "${name}\\n");
`;
const PASSES = 'test("passes", () => {});';
const failsOnce = (statement: string): string => `test("works", () => { if (isFirstRun) ${statement}; });`;

async function vitest(files: Readonly<Record<string, string>>, env: NodeJS.ProcessEnv = { CI: "true" }) {
  const folder = temporaryFolder("reporter");
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, "runs"), "");
  await writeFile(join(folder, "vitest.config.mjs"), `export default ${JSON.stringify({ test: CONFIG })};`);
  for (const [name, text] of Object.entries(files))
    await writeFile(join(folder, `${name}.mjs`), prelude(name) + text);
  const program = resolve("node_modules/vitest/vitest.mjs");
  const result = await runProgram(process.execPath, [program, "run"], { cwd: folder, env });
  return { ...result, runs: (await readFile(join(folder, "runs"), "utf8")).trim().split("\n") };
}

test("reporter: repeats a failed integration file after the others, and names it as flaky", async () => {
  const stopsEarly = 'test("continues", ({ skip }) => skip(isFirstRun, "the previous test failed"));';
  const { exitCode, stdout, runs } = await vitest({
    "a.integration": failsOnce('throw new Error("timed out")') + stopsEarly,
    "b.integration": PASSES,
  });
  expect(exitCode, stdout).toBe(0);
  expect(runs.slice(2)).toEqual(["a.integration"]);
  expect(stdout.split("\n").slice(-4)).toEqual([
    "FLAKY (passed in a second run) a.integration.mjs > works",
    "timed out",
    "",
    "3 passed, 0 failed, 0 skipped",
  ]);
});

test("reporter: repeats a file after a failed hook or an unhandled error", async () => {
  const { exitCode, stdout } = await vitest({
    "a.integration": `beforeAll(() => { if (isFirstRun) throw new Error("no boot"); }); ${PASSES}`,
    "b.integration": `${failsOnce('Promise.reject(new Error("closed"))')}
      afterAll(() => new Promise((done) => setImmediate(done)));`,
  });
  expect(exitCode, stdout).toBe(0);
  expect(stdout).toMatch(/^FLAKY .* a\.integration\.mjs\nno boot$/m);
  expect(stdout).toMatch(/^FLAKY .* b\.integration\.mjs\nclosed$/m);
});

test("reporter: fails if a file fails twice, even if another one is only flaky", async () => {
  const { exitCode, stdout, runs } = await vitest({
    "a.integration": 'test("works", () => { throw new Error("broken"); });',
    "b.integration": failsOnce('throw new Error("timed out")'),
  });
  expect(exitCode).toBe(1);
  expect(runs).toHaveLength(4);
  expect(stdout).toMatch(
    /FAILED a\.\S+ > works\nbroken\n\nFLAKY .*\ntimed out\n\n1 passed, 1 failed, 0 skipped$/,
  );
});

test("reporter: fails if the second run skips the test that failed", async () => {
  const skips = 'test("works", ({ skip }) => { skip(!isFirstRun); throw new Error("broken"); });';
  expect(await vitest({ "a.integration": PASSES + skips }, {})).toMatchObject({ exitCode: 1 });
});

test("reporter: does not repeat quick tests, a lost write or a lost quorum", async () => {
  const write = { key: "/a", value: "1", revision: 2, endpoint: "http://etcd-0:2379", sentMs: 0, atMs: 1 };
  const { problems } = checkWrites([write], { agreed: {}, members: [] });
  const timesOut = failsOnce('throw new Error("timed out")');
  const { exitCode, stdout, runs } = await vitest({
    "a.quick": timesOut,
    "b.integration": failsOnce(`expect(${JSON.stringify(problems)}).toEqual([])`),
    "c.integration": timesOut + failsOnce('expect(1, "lost quorum").toBe(2)'),
    "d.integration": failsOnce('expect(4, "error: the members have no quorum").toBe(0)'),
    "e.integration": failsOnce('throw new Error("failed", { cause: new Error("lost write") })'),
  });
  expect(exitCode).toBe(1);
  expect(runs).toHaveLength(5);
  expect(stdout).toMatch(/0 passed, 6 failed, 0 skipped$/);
});

test("reporter: prints why a test was skipped, and fails in CI and in the drills", async () => {
  const files = { "a.quick": `${PASSES} test("converts", ({ skip }) => skip("openssl not found in PATH"));` };
  const { exitCode, stdout } = await vitest(files, { CI: "false" });
  expect(exitCode).toBe(0);
  expect(stdout).toContain("SKIPPED a.quick.mjs > converts\n  openssl not found in PATH\n");
  expect(await vitest(files, { DRILLS: "all" })).toMatchObject({ exitCode: 1 });
  expect(await vitest(files)).toMatchObject({
    exitCode: 1,
    stdout: expect.stringContaining("in CI") as string,
  });
});
