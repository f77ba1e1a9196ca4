/** Commands that use a deployed cluster although its definition has become invalid. */
import { mkdirSync, writeFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { parseValidPart } from "../../lib/cluster/valid-part";
import { skipWithout } from "../support/skip";
import { cli, inEmptyFolder, writeState } from "./in-process";

const WARNING = /^warning: cluster.yaml is invalid; using the deployed cluster .*\n {2}\S/gm;

describe("invalid definition", () => {
  const ON = {
    local: "http://127.0.0.1:1",
    aws: "http://127.0.0.1:2",
    ssh: "http://127.0.36.1:2379",
    recorded: "http://127.0.36.2:2379",
  };
  const AWS = "name: demo\ntarget: aws\naws:\n  region: eu-central-1\n";
  const MACHINES = "name: demo\ntls: false\nmembers: [{ name: a, address: 127.0.36.1 }]\n";
  const SSH = `${MACHINES}target: ssh\n`;

  function deploy(definition: string, targets: readonly ("local" | "aws")[] = ["local", "aws"]): void {
    inEmptyFolder();
    writeFileSync("cluster.yaml", definition);
    for (const target of targets) {
      const member = {
        name: "etcd-0",
        endpoint: ON[target],
        peerUrl: "http://127.0.0.1:3",
        address: "127.0.0.1",
      };
      writeState(target, { schemaVersion: 2, name: "demo", target, members: [member], learners: [] });
    }
    mkdirSync(".cdktf-etcd", { recursive: true });
    writeFileSync(".cdktf-etcd/demo.ssh.json", '{ "machines": [{ "name": "a", "address": "127.0.36.2" }] }');
  }

  async function expectUsed(endpoint: string, ...options: string[]): Promise<void> {
    const { stdout, stderr } = await cli("status", "-o", "json", ...options);
    expect(stderr.match(WARNING), stderr).toHaveLength(1);
    expect(JSON.parse(stdout)).toMatchObject({ endpoints: [{ endpoint }] });
  }

  test.for<[keyof typeof ON, string]>([
    ["local", "name: demo\nmembres: 3\n"],
    ["local", "name: demo\netcd: { settings: { electionTimeout: 300ms } }\n"],
    ["local", "name: demo\nmembers:\n  - name: a\n - name: b\n"],
    ["local", "name: demo\n<<<<<<< HEAD\nmembers: 3\n=======\nmembers: 5\n>>>>>>> main\n"],
    ["aws", `${AWS}  instanceType: x9.huge\n  kmsKeyId: a\n`],
    ["aws", `${AWS}\tinstanceType: m7g.large\n`],
    ["ssh", `${SSH}etcd: { port: 1, backup: { folder: relative } }\nssh: { identityFile: a }\n`],
    ["ssh", `${SSH}etcd:\n  settings: {\n`],
    ["recorded", SSH.replace("127.0.36.1", "127.0.36")],
    ["recorded", "name: demo\ntls: false\ntarget: ssh\nssh: { membersFrom: missing.json }\n"],
  ])("status uses the cluster (%s) of %j", async ([where, definition], context) => {
    if (definition.includes("target: ssh")) skipWithout(context, "ssh");
    deploy(definition);
    await expectUsed(ON[where]);
  });

  test("status finds the target if the definition does not name it", async () => {
    deploy("name: demo\naws: { region: eu-central-1, instanceType: 5 }\n", ["aws"]);
    await expectUsed(ON.aws);
  });

  test("status ignores an invalid target if --target is given", async () => {
    deploy("name: demo\ntarget: azure\n");
    await expectUsed(ON.local, "--target", "local");
  });

  test.each([
    "name: Demo\n",
    "name: demo\nname: other\n",
    "name: demo\n  members: 3\n",
    "name: demo\ntarget: azure\n",
    "name: demo\ntaregt: aws\n",
    "name: demo\ntarget aws\n",
    "name: demo\ntarget: local\ntarget: aws\n",
    "name: demo\netcd:\n  target: aws\n",
    "name: other\nmembers: 8\n",
    `${AWS}  stat: { bucket: states }\n`,
    `${AWS}state: { bucket: states }\n`,
    `${AWS}  state: { bucket: states, kye: a }\n`,
    `${AWS}  state: { bucket: states }\n  key: a\n`,
    `${AWS}  state: { bucket: states\n`,
    `${SSH}ssh: { port: 0 }\n`,
    `${SSH}ssh: { usr: me }\n`,
    `${SSH}ssh: { port: 2222\n`,
  ])("status, down and backup do not guess the cluster of %j", async (definition) => {
    deploy(definition);
    for (const command of ["status", "down", "backup"]) {
      const { code, stdout, stderr } = await cli(command);
      expect({ code, stdout }, stderr).toEqual({ code: EXIT.usage, stdout: "" });
      expect(stderr).toContain("in the definition; nothing was changed");
    }
  });

  test.each([AWS, SSH])("down refuses the remote cluster of %j", async (definition) => {
    deploy(`${definition}unknown: 1\n`);
    expect((await cli("down", "--yes")).stderr).toContain("1 error in the definition; nothing was changed");
  });
});

test("parseValidPart: keeps the location of a state in S3", () => {
  const text =
    "name: demo\nmembers: 8\naws: { region: eu-west-1, state: { bucket: states, key: a, kmsKeyId: 5 } }";
  const sources = { target: "aws" as const, readMembers: () => undefined, recordedMembers: () => undefined };
  expect(parseValidPart(text, sources)).toMatchObject({
    aws: { state: { bucket: "states", key: "a", region: "eu-west-1" } },
  });
});
