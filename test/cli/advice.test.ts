/** Commands in advice select the cluster of the run that prints them. */
import { writeFileSync } from "node:fs";
import { beforeEach, expect, test, vi } from "vitest";
import { commandFor, withSelector } from "../../lib/common/advice";
import { restore } from "../../lib/operations";
import { cli, inEmptyFolder } from "../support/in-process";

beforeEach(() => {
  inEmptyFolder();
  for (const name of ["a", "b"]) writeFileSync(`${name}.yaml`, `name: ${name}\ntarget: local\n`);
});

test("advice: has the variable as an option, and only options that the command accepts", async () => {
  vi.stubEnv("CDKTF_ETCD_CLUSTER", "a.yaml");
  const { stderr } = await cli("restore", "--from", "nothing", "--user", "root:secret");
  expect(stderr).toContain("`cdktf-etcd backup --cluster a.yaml`");
});

test.each([
  ["omits the default definition", [], {}, ""],
  [
    "keeps an option that overrides the variable",
    ["-c", "cluster.yaml"],
    { CDKTF_ETCD_CLUSTER: "a.yaml" },
    " --cluster cluster.yaml",
  ],
])("advice: %s", async (_, options, env, expected) => {
  writeFileSync("cluster.yaml", "name: demo\ntarget: aws\naws: { region: eu-west-1 }\n");
  for (const [name, value] of Object.entries<string>(env)) vi.stubEnv(name, value);
  expect((await cli("pki", "issue", ...options)).stderr).toContain(`\`cdktf-etcd pki init${expected}\``);
  expect((await cli("status", ...options)).stderr).toContain(`\`cdktf-etcd up${expected}\``);
});

test.each(["ETCDCTL_ENDPOINTS", "ETCDCTL_DISCOVERY_SRV"])(
  "advice: names cluster.yaml if %s is set",
  async (variable) => {
    writeFileSync(
      "cluster.yaml",
      "name: demo\ntarget: aws\netcd: { metricsPort: 2381 }\naws: { region: eu-west-1 }\n",
    );
    expect((await cli("monitoring")).stdout).toContain("cdktf-etcd verify --skip");
    vi.stubEnv(variable, "127.0.0.1:1");
    expect((await cli("monitoring")).stdout).toContain("cdktf-etcd verify --cluster cluster.yaml --skip");
  },
);

test("advice: has the user, but not the password", () => {
  const command = withSelector({ user: "root:secret" }, () => commandFor("grant"));
  expect(command).toBe("cdktf-etcd grant --user root");
});

test.each([
  ["a", "local", "a.yaml"],
  ["b", "local", "FILE"],
  ["a", "aws", "FILE"],
])("advice: for the outputs of %s (%s), has --cluster %s", async (name, target, file) => {
  const member = { name: "a", endpoint: "http://127.0.0.1:1", peerUrl: "http://127.0.0.1:2", address: "" };
  const value = { schemaVersion: 2, name, target, members: [member], learners: [] };
  writeFileSync("outputs.json", JSON.stringify({ etcd_cluster: { value } }));

  const { stdout } = await cli("status", "-o", "json", "--outputs-file", "outputs.json", "-c", "a.yaml");
  expect(stdout).toContain(` --cluster ${file}\``);
  const { stderr } = await cli("connect", "-o", "patroni", "--outputs-file", "outputs.json", "-c", "a.yaml");
  expect(stderr).toContain(`\`cdktf-etcd up --cluster ${file}\``);
});

test("advice: operations that run at the same time name their own clusters", async () => {
  const io = {
    signal: new AbortController().signal,
    onLine: () => undefined,
    ask: () => Promise.resolve(),
  };
  await Promise.all(
    ["a.yaml", "b.yaml"].map((cluster) =>
      expect(restore({ cluster, from: "nothing" }, io)).rejects.toMatchObject({
        remedy: expect.stringContaining(`\`cdktf-etcd backup --cluster ${cluster}\``),
      }),
    ),
  );
});

test("advice: a dry run of an own stack does not become a deploy", async () => {
  const { stderr } = await cli("up", "--dry-run", "--stack", "stacks/platform");
  expect(stderr).toContain(
    "`npx cdktf diff platform; npx cdktf-etcd roll --dry-run --stack stacks/platform`",
  );
});
