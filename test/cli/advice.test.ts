/** Commands in advice select the cluster of the run that prints them. */
import { writeFileSync } from "node:fs";
import { beforeEach, expect, test, vi } from "vitest";
import { restore } from "../../lib/operations";
import { cli, inEmptyFolder, writeState } from "./in-process";

beforeEach(() => {
  inEmptyFolder();
  for (const name of ["a", "b"]) writeFileSync(`${name}.yaml`, `name: ${name}\n`);
});

test("advice: has the variables as options, and only options that the command accepts", async () => {
  vi.stubEnv("CDKTF_ETCD_CLUSTER", "a.yaml");
  vi.stubEnv("CDKTF_ETCD_TARGET", "local");
  const { stderr } = await cli("restore", "--from", "nothing", "--user", "root:secret");
  expect(stderr).toContain("`cdktf-etcd backup --cluster a.yaml --target local`");
});

test.each([
  ["omits the target of the definition", [], {}, ""],
  ["keeps the option --target", ["--target", "aws"], {}, " --target aws"],
  ["keeps the target of the variable", [], { CDKTF_ETCD_TARGET: "local" }, " --target local"],
])("advice: %s", async (_, options, env, expected) => {
  writeFileSync("cluster.yaml", "name: demo\ntarget: aws\naws: { region: eu-west-1 }\n");
  for (const [name, value] of Object.entries<string>(env)) vi.stubEnv(name, value);
  expect((await cli("pki", "issue", ...options)).stderr).toContain(`\`cdktf-etcd pki init${expected}\``);
  expect((await cli("status", ...options)).stderr).toContain(`\`cdktf-etcd up${expected}\``);
});

test("advice: keeps the target if ETCDCTL_ENDPOINTS would select a different cluster", async () => {
  writeFileSync(
    "cluster.yaml",
    "name: demo\ntarget: aws\netcd: { metricsPort: 2381 }\naws: { region: eu-west-1 }\n",
  );
  expect((await cli("monitoring")).stdout).toContain("cdktf-etcd verify --skip");
  vi.stubEnv("ETCDCTL_ENDPOINTS", "127.0.0.1:1");
  expect((await cli("monitoring")).stdout).toContain("cdktf-etcd verify --target aws --skip");
});

test("advice: has the user, but not the password", async () => {
  const { stderr } = await cli("grant", "app", "--read", "--user", "root:secret");
  expect(stderr).toContain("cdktf-etcd grant --user root my-app");
});

test.each([
  ["local", "aws"],
  ["aws", "local"],
] as const)(
  "advice: if the definition says %s, selects %s if the cluster was found there",
  async (defined, target) => {
    const member = { name: "a", endpoint: "http://127.0.0.1:1", peerUrl: "http://127.0.0.1:2", address: "" };
    writeFileSync("cluster.yaml", `name: demo\ntarget: ${defined}\naws: { region: eu-west-1 }\n`);
    writeState(target, { schemaVersion: 2, name: "demo", target, members: [member], learners: [] });
    expect((await cli("status", "--output", "json")).stdout).toContain(` --target ${target}\``);
  },
);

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
