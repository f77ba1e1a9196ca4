/** Runs `init` of the tarball, with and without an installation, and the printed commands. npm needs its registry. */
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, inject, onTestFinished, test } from "vitest";
import { parse, parseDocument } from "yaml";
import { pack } from "../support/built-package";
import { startCaptured } from "../support/captured-program";
import { CliProject, type CliResult } from "../support/cli";
import { CdktfTerminal, expectCtrlCKeepsState } from "../support/interrupted-cdktf";
import { labProblem } from "../support/lab/image/requirements";
import { SshLab, THREE } from "../support/lab/ssh/ssh-lab";
import { NetworkNamespace } from "../support/network/network-namespace";
import { succeeds } from "../support/succeeds";
import { temporaryFolder } from "../support/temporary-folder";
import { HANG_MS } from "../support/timeouts";
import { startRegistry, type Registry } from "./support/registry";

const SLOW = { timeout: HANG_MS };
const NEEDS_LAB = { ...SLOW, skip: labProblem() !== undefined };
const env = { npm_config_prefer_offline: "true", npm_config_audit: "false", CHECKPOINT_DISABLE: "1" };

let tarball: string;
let registry: Registry;
let cache: string;
beforeAll(async () => {
  tarball = await pack();
  registry = await startRegistry(tarball);
  // With the user's cache, npx would run the build of an earlier test.
  cache = temporaryFolder("npm-cache", inject("runFolder"));
}, HANG_MS);
afterAll(() => registry?.stop());

/** Runs commands that must succeed, with a registry that has the tarball. */
function online(cwd: string, ...lines: string[]): Promise<string> {
  // `npm run` passes its own settings on.
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("npm_"));
  const npm = { npm_config_registry: registry.url, npm_config_cache: cache, npm_config_yes: "true" };
  const place = { cwd, env: { ...Object.fromEntries(inherited), ...env, ...npm } };
  return succeeds(startCaptured(["sh", "-ec", lines.join("\n")], place, HANG_MS).result);
}

async function newProject(): Promise<CliProject> {
  const project = await CliProject.createKept();
  // On a busy machine, deleting the installed packages can take longer than installing them.
  onTestFinished(() => project.dispose(), SLOW.timeout);
  return project;
}

const STARTS = ["with an installation", "without an installation"] as const;

/** Removes a project's definition, and may install the tarball. @returns a shell whose commands must succeed */
async function newUser(
  start: (typeof STARTS)[number],
  folder: string,
  shell: (line: string) => Promise<CliResult>,
) {
  await rm(join(folder, "cluster.yaml"));
  if (start === "with an installation") await online(folder, `npm install --prefix . '${tarball}'`);
  // The shell may be in a network without a registry.
  const needsRegistry = (line: string): boolean => /^npm |^npx cdktf-etcd init/.test(line);
  return async (...lines: string[]): Promise<string> => {
    const printed = await online(folder, ...lines.filter(needsRegistry));
    return printed + (await succeeds(shell(lines.filter((line) => !needsRegistry(line)).join(" && "))));
  };
}

const commandsIn = (output: string): string[] => output.match(/(?<=^ {2}).+/gm) ?? [];

function commandsUpTo(last: string, output: string): string[] {
  const commands = commandsIn(output);
  expect(commands).toContain(last);
  return commands.slice(0, commands.indexOf(last) + 1);
}

test.for(STARTS)("init: the printed commands start a local cluster, %s", NEEDS_LAB, async (start) => {
  const project = await newProject();
  // The definition has the default ports, which may be in use on this machine.
  const namespace = await NetworkNamespace.create();
  onTestFinished(() => namespace.remove());
  const run = await newUser(
    start,
    project.folder,
    (line) => project.startProgram(namespace.command(["sh", "-c", line], project.folder)).result,
  );
  const commands = commandsIn(await run("npx cdktf-etcd init"));
  expect(await run(...commands, "cdktf-etcd monitoring")).toContain(
    "cluster demo on this machine is healthy",
  );
  expect(await run("npx cdktf-etcd init")).toMatch(/^all files already exist\n\nStart the cluster/);
  await run("npx cdktf-etcd down");
});

test.for(STARTS)("init --target ssh: the printed commands plan a deploy, %s", NEEDS_LAB, async (start) => {
  const lab = await SshLab.create();
  onTestFinished(() => lab.dispose(), SLOW.timeout);
  const read = (): Promise<string> => readFile(join(lab.folder, "cluster.yaml"), "utf8");
  const { etcd: mirror } = parse(await read()) as { etcd: object };
  const run = await newUser(start, lab.folder, (line) => lab.shell(line));
  const printed = await run("npx cdktf-etcd init --target ssh prod");

  const definition = parseDocument(await read());
  THREE.forEach((name, index) => definition.setIn(["members", index, "address"], lab.address(name)));
  for (const [key, value] of Object.entries(mirror)) definition.setIn(["etcd", key], value);
  await lab.write("cluster.yaml", definition.toString());
  const plan = await run(...commandsUpTo("npx cdktf-etcd up --dry-run", printed));
  for (const name of THREE) expect(plan).toContain(`${name}: create, new cluster`);
});

test.for(STARTS)("init --target aws: the printed commands synthesize the stack, %s", SLOW, async (start) => {
  const project = await newProject();
  const run = await newUser(start, project.folder, (line) =>
    project.shell(line, { env, timeoutMs: SLOW.timeout }),
  );
  await run(...commandsUpTo("npx cdktf synth", await run("npx cdktf-etcd init --target aws locks")));

  const stack = await run("cat cdktf.out/stacks/locks-aws/cdk.tf.json");
  const { resource } = JSON.parse(stack) as { resource: Record<string, object> };
  expect(Object.keys(resource["aws_instance"]!)).toHaveLength(3);
  expect(JSON.stringify(resource["aws_vpc_security_group_ingress_rule"])).not.toContain("0.0.0.0/0");
  expect(stack).toContain("node node_modules/cdktf-etcd/dist/bin/cdktf-etcd.js verify --post-deploy");
  const namespace = await NetworkNamespace.create();
  onTestFinished(() => namespace.remove());
  await expectCtrlCKeepsState(new CdktfTerminal(project.folder, namespace));
  // Users have this path in their projects, so it must not change.
  expect(await run("cat cdktf.json")).toContain("node node_modules/cdktf-etcd/dist/bin/app.js");
});

test.for([
  ["local", {}, "npx cdktf-etcd pki init"],
  ["local", { workspaces: ["*"] }, "npx cdktf-etcd pki init"],
  ["aws", { workspaces: ["*"] }, "npx cdktf-etcd pki init && npx cdktf synth"],
] as const)(
  "init --target %s: changes nothing in a parent folder with %j",
  SLOW,
  async ([target, keys, use]) => {
    const parent = temporaryFolder("parent", inject("runFolder"));
    const folder = join(parent, "etcd");
    const manifest = JSON.stringify({ name: "parent", ...keys });
    await writeFile(join(parent, "package.json"), manifest);
    await mkdir(folder);

    const printed = await online(folder, `npx cdktf-etcd init --target ${target}`);
    await online(folder, ...commandsIn(printed).filter((line) => line.startsWith("npm ")));
    // Offline, npx can only run the installed packages.
    await online(folder, "export npm_config_offline=true npm_config_cache=.cache", use);

    expect(await readFile(join(parent, "package.json"), "utf8")).toBe(manifest);
    expect(await readdir(parent)).toEqual(["etcd", "package.json"]);
  },
);
