/** How commands find and read the cluster definition. test/cluster tests the rules for its content. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { beforeEach, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { STACK } from "../support/cli";
import { cli, inEmptyFolder, namesHere } from "../support/in-process";

beforeEach(() => void inEmptyFolder());

/** Returns the name and target of the cluster that `render` uses. */
async function rendered(...options: string[]): Promise<string> {
  const { stdout, stderr } = await cli("render", "etcd-0", "--file", "etcd.env", ...options);
  const [, name] = /^ETCD_INITIAL_CLUSTER_TOKEN="?([\w-]+)/m.exec(stdout) ?? [];
  return `${name} on ${stdout.includes(".cdktf-etcd/") ? "local" : "aws"}${stderr.includes("error") ? stderr : ""}`;
}

test("definition: taken from the option, then $CDKTF_ETCD_CLUSTER, then cluster.yaml", async () => {
  for (const name of ["cluster", "variable", "option"])
    // Some editors write a byte order mark.
    writeFileSync(`${name}.yaml`, `\ufeffname: ${name}\ntarget: local\n`);
  vi.stubEnv("CDKTF_ETCD_CLUSTER", "");
  expect(await rendered()).toBe("cluster on local");
  vi.stubEnv("CDKTF_ETCD_CLUSTER", "variable.yaml");
  expect(await rendered()).toBe("variable on local");
  expect(await rendered("--cluster", "option.yaml")).toBe("option on local");
});

test("definition: an error names the variable that selects a missing file", async () => {
  vi.stubEnv("CDKTF_ETCD_CLUSTER", "production");
  expect(await rendered()).toContain(
    "cannot read the cluster definition production (from CDKTF_ETCD_CLUSTER)",
  );
});

test("ssh.membersFrom: reads Terraform's outputs, and reports their mistakes with that file", async () => {
  writeFileSync("cluster.yaml", "name: a\ntarget: ssh\nssh: { membersFrom: out.json }\n");
  const render = (outputs: object): ReturnType<typeof cli> => {
    writeFileSync("out.json", JSON.stringify(outputs));
    return cli("render", "one");
  };
  expect((await cli("render", "one")).stderr).toContain("cannot read ssh.membersFrom out.json");
  const members = [{ name: "one", address: "192.0.2.1", hostKey: null }];
  for (const outputs of [{ etcd_members: { value: members } }, { stack: { etcd_members: members } }])
    expect((await render(outputs)).stdout).toContain("ETCD_INITIAL_CLUSTER=one=https://192.0.2.1:2380\n");
  expect((await render({})).stderr).toContain("out.json has no output etcd_members");
  expect((await render({ etcd_members: [{ name: "one" }] })).stderr).toContain(
    "out.json etcd_members[0].address: is required",
  );
});

test("ssh.membersFrom: cannot be combined with members", async () => {
  writeFileSync("cluster.yaml", "name: a\ntarget: ssh\nssh: { membersFrom: out.json }\nmembers: 3\n");
  const { stderr } = await cli("render", "one");
  expect(stderr).toMatch(/members: cannot be combined with ssh\.membersFrom\s+remove one of them/);
});

test.each([
  "hunter2-secret\n",
  '{"token": hunter2}',
  '"hunter2"',
  '{"token": "hunter2"}',
  '{"etcd_members": "hunter2"}',
  "!hunter2",
  "*hunter2",
  "|hunter2",
  "%hunter2\n---\n",
  "[default]\nkey = hunter2\n",
])("errors: do not quote a file that was named by mistake: %j", async (secret) => {
  writeFileSync("secret", secret);
  writeFileSync("cluster.yaml", "name: a\ntarget: ssh\nssh: { membersFrom: secret }\n");
  const commands = ["render one", "status --outputs-file secret"];
  // JSON is valid YAML, and the errors of a definition name its values.
  if (!secret.includes("{")) commands.push("render one --cluster secret");
  for (const command of commands) {
    const { code, stdout, stderr } = await cli(...command.split(" "));
    expect(code).not.toBe(0);
    expect(stderr).toContain("secret");
    expect(stdout + stderr).not.toContain("hunter");
  }
});

const MANY = `name: Demo Cluster
target: azure
members: 8
etcd:
  settings:
    heartbeatInterval: 500
    electionTimeout: soon
    hartbeatInterval: 5
`;

test.each<[string, string | Buffer, string[]]>([
  ["an empty file", "\n  \n", ["cluster.yaml:1:1: the file is empty"]],
  [
    "a missing target",
    "name: demo\naws: { region: eu-central-1 }\n",
    ['cluster.yaml:1:1 target: is missing; it must be "aws", "local" or "ssh"'],
  ],
  ["a list", "- name: demo\n", ["cluster.yaml:1"]],
  [
    "1 MB of garbage",
    "k9#}{ \n".repeat(150_000),
    ["cluster.yaml:1:1: the file is too large: 1050000 characters"],
  ],
  [
    "text that is not UTF-8",
    Buffer.from("name: d\xe9mo\n", "latin1"),
    ["error: cannot read the cluster definition cluster.yaml: it is not UTF-8 text", "  save it as UTF-8"],
  ],
  ["broken YAML", "name: demo\nmembers: [a, b\n", ["cluster.yaml:"]],
  [
    "many errors",
    MANY,
    [
      "cluster.yaml:1:7 name: ",
      'cluster.yaml:2:9 target: must be "aws", "local" or "ssh", got "azure"',
      "cluster.yaml:3:10 members: ",
      "cluster.yaml:7:22 etcd.settings.electionTimeout: ",
      "cluster.yaml:8:5 etcd.settings.hartbeatInterval: ",
      '    did you mean "heartbeatInterval"?',
    ],
  ],
])("up, render and verify: reject %s and change nothing", async (_, text, lines) => {
  writeFileSync("cluster.yaml", text);
  for (const argv of [["up"], ["render", "etcd-0"], ["verify"]]) {
    const { code, stdout, stderr } = await cli(...argv);
    expect(code, stderr).toBe(EXIT.usage);
    expect(stdout).toBe("");
    for (const line of lines) expect(`\n${stderr}`).toContain(`\n${line}`);
    expect(stderr).not.toMatch(STACK);
    expect(stderr.length).toBeLessThan(8_000);
    expect(namesHere()).toEqual(["cluster.yaml"]);
  }
});

test.each<[string, () => void, string, string]>([
  ["no file", () => undefined, "no such file or directory", "go to the folder that contains it"],
  ["a folder", () => mkdirSync("cluster.yaml"), "it is a folder", "correct the path"],
  [
    "a link to itself",
    () => symlinkSync("cluster.yaml", "cluster.yaml"),
    "too many symbolic links encountered",
    "correct the path",
  ],
])("definition: every command rejects %s", async (_, make, reason, remedy) => {
  make();
  for (const argv of [["up"], ["down"], ["render", "etcd-0"], ["verify"], ["status"]]) {
    const { code, stderr } = await cli(...argv);
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain(`error: cannot read the cluster definition cluster.yaml: ${reason}`);
    expect(stderr).toContain(`\n  ${remedy}`);
  }
});
