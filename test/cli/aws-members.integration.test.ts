import { mkdirSync, copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { pkiLayout } from "../../lib/cluster/pki-layout";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder, writeState } from "../support/in-process";
import { RawCluster } from "../support/raw-cluster";

const layout = pkiLayout({ name: "demo", target: "aws" });
const BOOTING = { name: "booting", endpoint: "https://127.0.0.1:1", peerUrl: "https://127.0.0.1:2" };

let cluster: RawCluster;
beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd(), tls: {}, size: 1 });
});
afterAll(() => cluster?.stop());
beforeEach(() => void inEmptyFolder());

const run = (line: string) => cli(...line.split(" "), "--call-timeout", "20s");
const etcdctl = (line: string) => cluster.etcdctl(line.split(" "));

function define(names: readonly string[]): void {
  const members = names.map((name) => ({ name }));
  writeFileSync(
    "cluster.yaml",
    JSON.stringify({ name: "demo", target: "aws", members, aws: { region: "eu-west-1" } }),
  );
}

/** Writes the files of a deploy to AWS, with the running member and these. */
function deployed(...added: (typeof BOOTING)[]): void {
  const { clientAuthority, operator } = cluster.secrets!;
  const tls = { caFile: layout.clientCa.certFile, ...layout.client("operator") };
  mkdirSync(dirname(tls.certFile), { recursive: true });
  copyFileSync(clientAuthority.caFile, tls.caFile);
  copyFileSync(operator.certFile, tls.certFile);
  copyFileSync(operator.keyFile, tls.keyFile);
  const members = [...cluster.members, ...added].map(({ name, endpoint, peerUrl }) => ({
    name,
    endpoint,
    peerUrl,
    address: "127.0.0.1",
  }));
  define(cluster.members.map(({ name }) => name));
  writeState("aws", { schemaVersion: 2, name: "demo", target: "aws", members, learners: [], tls });
}

test("verify: accepts joining members only at the end of a deploy", async () => {
  const learner = await cluster.addLearner("learner");
  deployed(learner, BOOTING);
  const afterDeploy = await run("verify --post-deploy");
  expect(afterDeploy.code, afterDeploy.stdout + afterDeploy.stderr).toBe(EXIT.ok);
  expect(afterDeploy.stdout).toContain("learner and booting\n  To finish, run `cdktf-etcd roll`");

  const { code, stdout } = await run("verify --checks membership,learners --output json");
  expect(code).toBe(EXIT.unhealthy);
  expect(stdout).toContain("run `cdktf-etcd up`, which adds it.");
  expect(stdout).toContain("Run `cdktf-etcd up`, which promotes it.");
});

test("verify: only warns about auth: true at the end of a deploy, and names roll", async () => {
  deployed();
  writeFileSync("cluster.yaml", readFileSync("cluster.yaml", "utf8").replace("{", '{"auth":true,'));
  const afterDeploy = await run("verify --post-deploy --checks auth-setting");
  expect(afterDeploy.code, afterDeploy.stdout + afterDeploy.stderr).toBe(EXIT.ok);
  expect(afterDeploy.stdout).toContain("Run `cdktf-etcd roll`");
  expect((await run("verify --checks one-leader")).code).toBe(EXIT.unhealthy);
  expect((await run("verify --skip auth-setting")).code).toBe(EXIT.usage);
});

test("verify: reports the missing users of members, once authentication is enabled", async () => {
  deployed();
  const verified = async () => (await run("verify --checks full-access --output json")).stdout;
  expect(await verified()).not.toContain("no member user");
  for (const user of ["root", "operator"]) {
    await etcdctl(`user add ${user} --no-password`);
    await etcdctl(`user grant-role ${user} root`);
  }
  await etcdctl("auth enable");
  expect(await verified()).toMatch(/no member user[^]*cdktf-etcd up/);
});

test("verify: reports a user with the name of a member, the role root and a password", async () => {
  deployed(BOOTING);
  await etcdctl("user add booting:secret");
  await etcdctl("user grant-role booting root");
  expect((await run("verify --checks full-access --output json")).stdout).toContain(
    "revoke-role -- booting root",
  );
});
