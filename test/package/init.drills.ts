/** Installs the tarball with npm, and runs `init` and the commands that it prints. npm needs its registry. */
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { parse, parseDocument } from "yaml";
import { pack } from "../support/built-package";
import { CliProject, type CliResult } from "../support/cli";
import { CdktfTerminal, expectCtrlCKeepsState } from "../support/interrupted-cdktf";
import { labProblem } from "../support/lab/image/requirements";
import { SshLab, THREE } from "../support/lab/ssh/ssh-lab";
import { NetworkNamespace } from "../support/network/network-namespace";
import { HANG_MS } from "../support/timeouts";
import { mustEnd } from "./support/installed-package";

const SLOW = { timeout: HANG_MS };
const NEEDS_LAB = { ...SLOW, skip: labProblem() !== undefined };
const env = { npm_config_prefer_offline: "true", npm_config_audit: "false", CHECKPOINT_DISABLE: "1" };

let tarball: string;
beforeAll(async () => {
  tarball = await pack();
}, HANG_MS);

async function newProject(): Promise<CliProject> {
  const project = await CliProject.createKept();
  // On a busy machine, deleting the installed packages can take longer than installing them.
  onTestFinished(() => project.dispose(), SLOW.timeout);
  return project;
}

/** Installs the tarball in a project, and removes its definition. @returns a shell whose commands must succeed */
async function newUser(folder: string, shell: (line: string) => Promise<CliResult>) {
  await rm(join(folder, "cluster.yaml"));
  await mustEnd("npm", ["install", "--prefer-offline", "--no-audit", "--prefix", folder, tarball], folder);
  return async (...lines: string[]): Promise<string> => {
    const { code, output } = await shell(lines.join(" && "));
    expect(code, output).toBe(0);
    return output;
  };
}

const commandsIn = (output: string): string[] => output.match(/(?<=^ {2}).+/gm) ?? [];

function commandsUpTo(last: string, output: string): string[] {
  const commands = commandsIn(output);
  expect(commands).toContain(last);
  return commands.slice(0, commands.indexOf(last) + 1);
}

test("init: the printed commands start a local cluster", NEEDS_LAB, async () => {
  const project = await newProject();
  // The definition has the default ports, which may be in use on this machine.
  const namespace = await NetworkNamespace.create();
  onTestFinished(() => namespace.remove());
  const run = await newUser(
    project.folder,
    (line) => project.startProgram(namespace.command(["sh", "-c", line], project.folder)).result,
  );
  const commands = commandsIn(await run("npx cdktf-etcd init"));
  expect(await run(...commands, "cdktf-etcd monitoring")).toContain(
    "cluster demo on this machine is healthy",
  );
});

test("init --target ssh: the printed commands plan a deploy", NEEDS_LAB, async () => {
  const lab = await SshLab.create();
  onTestFinished(() => lab.dispose(), SLOW.timeout);
  const read = (): Promise<string> => readFile(join(lab.folder, "cluster.yaml"), "utf8");
  const { etcd: mirror } = parse(await read()) as { etcd: object };
  const run = await newUser(lab.folder, (line) => lab.shell(line));
  const printed = await run("npx cdktf-etcd init --target ssh prod");

  const definition = parseDocument(await read());
  THREE.forEach((name, index) => definition.setIn(["members", index, "address"], lab.address(name)));
  for (const [key, value] of Object.entries(mirror)) definition.setIn(["etcd", key], value);
  await lab.write("cluster.yaml", definition.toString());
  const plan = await run(...commandsUpTo("npx cdktf-etcd up --dry-run", printed));
  for (const name of THREE) expect(plan).toContain(`${name}: create, new cluster`);
});

test("init --target aws: the printed commands install CDKTF and synthesize the stack", SLOW, async () => {
  const project = await newProject();
  const run = await newUser(project.folder, (line) => project.shell(line, { env, timeoutMs: SLOW.timeout }));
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
