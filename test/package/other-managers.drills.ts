/** Packing and installing with pnpm and Yarn. They come from the npm registry. */
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { expect, inject, test } from "vitest";
import { packageManifest } from "../../lib/common/package-root";
import { startCaptured } from "../support/captured-program";
import { succeeds } from "../support/succeeds";
import { temporaryFolder } from "../support/temporary-folder";
import { LONG_MS } from "../support/timeouts";
import { newRepository } from "./support/repository";

type Shell = (cwd: string, script: string) => Promise<string>;

const newFolder = (): string => temporaryFolder("manager", inject("runFolder"));

/** Installs a package manager, and returns a shell that has it in its PATH. */
async function shellWith(manager: string): Promise<Shell> {
  const folder = newFolder();
  // `npm run` passes its own settings on.
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_(?!config_registry)/.test(name));
  const env = {
    ...Object.fromEntries(inherited),
    PATH: [join(folder, "node_modules", ".bin"), process.env["PATH"]].join(delimiter),
    XDG_CACHE_HOME: folder,
    XDG_DATA_HOME: folder,
    XDG_STATE_HOME: folder,
    YARN_ENABLE_TELEMETRY: "0",
    YARN_ENABLE_IMMUTABLE_INSTALLS: "0",
  };
  const run: Shell = (cwd, script) =>
    succeeds(startCaptured(["sh", "-ec", script], { cwd, env }, LONG_MS).result);

  await run(folder, `npm install --no-audit --prefix . ${manager}`);
  return run;
}

test.each([
  ["pnpm@10", "pnpm pack"],
  ["yarn@1", "yarn pack"],
  ["@yarnpkg/cli-dist@4", "touch yarn.lock; yarn install; yarn pack"],
])("%s: builds before it packs", async (manager, pack) => {
  const run = await shellWith(manager);
  // A tiny package has our lifecycle scripts, because each real build takes a minute.
  const { scripts } = JSON.parse(readFileSync("package.json", "utf8")) as { scripts: object };
  const build = "echo new >dist/file";
  const tiny = { name: "tiny", version: "1.0.0", files: ["dist"], scripts: { ...scripts, build } };
  const folder = newFolder();
  writeFileSync(join(folder, "package.json"), JSON.stringify(tiny));

  await run(folder, `mkdir dist; echo old >dist/file; ${pack}`);
  expect(await run(folder, "tar xOf *.tgz package/dist/file")).toBe("new\n");
});

test("pnpm: an installation from Git has the command", { timeout: LONG_MS }, async () => {
  const run = await shellWith("pnpm@10");
  const repository = await newRepository();
  const commit = (await run(repository, "git rev-parse HEAD")).trim();
  const dependency = `cdktf-etcd@git+file://${repository}#${commit}`;
  const project = newFolder();
  writeFileSync(join(project, "pnpm-workspace.yaml"), `onlyBuiltDependencies: ["${dependency}"]\n`);

  await run(project, `echo {} >package.json; pnpm add '${dependency}'`);
  expect(await run(project, "node_modules/.bin/cdktf-etcd --version")).toContain(packageManifest().version);
});
