/** Installations from a clone, from the tarball and from Git, with each version of npm. npm needs its registry. */
import { existsSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { beforeAll, describe, expect, inject, onTestFinished, test } from "vitest";
import { pack } from "../support/built-package";
import { startCaptured } from "../support/captured-program";
import { CliProject } from "../support/cli";
import { CdktfTerminal, expectCtrlCKeepsState } from "../support/interrupted-cdktf";
import { NetworkNamespace } from "../support/network/network-namespace";
import { succeeds } from "../support/succeeds";
import { temporaryFolder } from "../support/temporary-folder";
import { LONG_MS } from "../support/timeouts";
import { newRepository } from "./support/repository";

function commandsUpToSynth(printed: string): string {
  const commands: string[] = printed.match(/(?<=^ {2}).+/gm) ?? [];
  return commands.slice(0, commands.indexOf("npx cdktf synth") + 1).join("\n");
}

describe.each([10, 11])("npm %i", { timeout: 2 * LONG_MS }, (major) => {
  let env: NodeJS.ProcessEnv;
  let tarball: string;

  const newFolder = (): string => temporaryFolder("npm", inject("runFolder"));
  const run = (cwd: string, script: string): Promise<string> =>
    succeeds(startCaptured(["sh", "-ec", script], { cwd, env }, LONG_MS).result);

  beforeAll(async () => {
    const folder = newFolder();
    // `npm run` passes its own settings on.
    const inherited = Object.entries(process.env).filter(([name]) => !/^npm_(?!config_registry)/.test(name));
    const PATH = [join(folder, "node_modules", ".bin"), process.env["PATH"]].join(delimiter);
    env = {
      ...Object.fromEntries(inherited),
      PATH,
      npm_config_prefer_offline: "true",
      npm_config_audit: "false",
    };
    await run(folder, `npm install --prefix . npm@${major}`);
    expect(await run(folder, "npm --version")).toMatch(new RegExp(`^${major}\\.`));
    tarball = await pack();
  }, LONG_MS);

  /** Installs the packages of a project in a clone of it, and interrupts a deploy there. */
  async function expectProtectedClone(project: string): Promise<void> {
    const clone = newFolder();
    await run(
      project,
      `rm -rf node_modules; git init -q; git add .; git checkout-index -a --prefix='${clone}/'`,
    );
    await run(clone, "npm ci --include=dev; npm ls @cdktf/node-pty-prebuilt-multiarch");

    const namespace = await NetworkNamespace.create();
    onTestFinished(() => namespace.remove());
    await expectCtrlCKeepsState(new CdktfTerminal(clone, namespace));
  }

  test("a clone of this repository: `npm ci` does not build, but `npm pack` does", async () => {
    const clone = await newRepository();
    await run(clone, "npm ci --include=dev; test ! -e dist");
    expect(await run(clone, "npm pack --dry-run")).toContain("dist/bin/cdktf-etcd.js");
  });

  test("an installation from Git: runs init, up and cdktf synth", async () => {
    const project = await CliProject.createKept({ members: 1 });
    onTestFinished(() => project.dispose(), LONG_MS);
    const { folder } = project;
    await run(folder, `npm install --prefix . 'git+file://${await newRepository()}'`);
    // Without the command, npx would look for it in the registry.
    await run(folder, "test -x node_modules/.bin/cdktf-etcd");
    expect(await succeeds(project.shell("npx cdktf-etcd up && npx cdktf-etcd down"))).toContain("is healthy");

    const printed = await run(folder, "rm cluster.yaml; npx cdktf-etcd init --target aws shop");
    await run(folder, commandsUpToSynth(printed));
    await run(folder, "test -f cdktf.out/stacks/shop-aws/cdk.tf.json");
    await run(folder, "test node_modules/@cdktf/node-pty-prebuilt-multiarch -ef wait-for-terraform");
  });

  test("a clone of this repository: keeps its state after Ctrl-C", async () => {
    const project = newFolder();
    await run(".", `cp -R package.json package-lock.json .npmrc cdktf.json templates '${project}'`);
    await expectProtectedClone(project);
  });

  test("a project from init: keeps its state after Ctrl-C", async () => {
    const project = newFolder();
    await run(project, `cp '${tarball}' .; npm init -y; npm install ./cdktf-etcd-*.tgz`);
    const printed = await run(project, "npx cdktf-etcd init --target aws");
    await run(project, printed.match(/(?<=^ {2})npm .+/gm)?.join("\n") ?? "false");
    await expectProtectedClone(project);
  });

  test("a folder of a monorepo: uses the packages above it, with its own wait-for-terraform", async () => {
    const root = newFolder();
    const project = join(root, "infra");
    await run(root, `npm install --prefix . '${tarball}'; mkdir infra; echo {} >infra/package.json`);
    const printed = await run(project, "npx cdktf-etcd init --target aws shop");
    await run(project, commandsUpToSynth(printed));

    await run(project, "test -f cdktf.out/stacks/shop-aws/cdk.tf.json");
    await run(root, "test node_modules/@cdktf/node-pty-prebuilt-multiarch -ef infra/wait-for-terraform");
    expect(existsSync(join(project, "node_modules")), "a second copy of CDKTF").toBe(false);
  });

  test("examples/README.md: protects a project that already has cdktf-cli", async () => {
    const project = newFolder();
    await run(".", `cp '${tarball}' cdktf.json '${project}'`);
    await run(
      project,
      "npm init -y; npm install --ignore-scripts ./cdktf-etcd-*.tgz cdktf constructs cdktf-cli",
    );
    const [, step = "false"] =
      /2\. Install CDKTF's.*?```sh\n(.*?)```/s.exec(readFileSync("examples/README.md", "utf8")) ?? [];
    await run(
      project,
      `${step}\ntest node_modules/@cdktf/node-pty-prebuilt-multiarch -ef wait-for-terraform`,
    );
    await expectProtectedClone(project);
  });
});
