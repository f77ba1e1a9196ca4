/** A deploy only succeeds without a verified cluster if the definition says so. */
import { appendFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { OPERATOR, pkiLayout } from "../../lib/cluster/pki-layout";
import { CliProject } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder, writeState } from "../support/in-process";
import { blackHole } from "../support/network/listeners";
import { RawCluster } from "../support/raw-cluster";
import { succeeds } from "../support/succeeds";

const REGION = "eu-west-1";
const AWS = { region: REGION, vpcId: "", subnetIds: [], routeTableIds: [], securityGroupId: "", bucket: "b" };

function deployed(endpoint: string, definition: object, outputs?: object): void {
  inEmptyFolder();
  writeFileSync(
    "cluster.yaml",
    JSON.stringify({ name: "demo", target: "aws", members: 1, aws: { region: REGION }, ...definition }),
  );
  const members = [{ name: "etcd-0", endpoint, peerUrl: endpoint, address: "127.0.0.1" }];
  writeState("aws", {
    schemaVersion: 2,
    name: "demo",
    target: "aws",
    members,
    learners: [],
    aws: AWS,
    ...outputs,
  });
}

const check = () => cli(..."verify --post-deploy --wait 1s --call-timeout 500ms".split(" "));

test("post-deploy check: fails if no member is reachable, and names turning it off last", async () => {
  const firewall = await blackHole();
  onTestFinished(() => firewall.stop());
  deployed(firewall.endpoint, { tls: false });
  const { code, stdout } = await check();
  expect(code, stdout).toBe(EXIT.unreachable);
  expect(stdout).toMatch(
    /demo on AWS is not verified.*\n.*resources exist.*\n.*sessionManager: true.*route.*\n.*postDeployCheck: false/,
  );
  expect(stdout).not.toContain("restore");
});

test("post-deploy check: starts with the consoles, and then restore, if no member responds", async () => {
  deployed("http://127.0.0.1:1", { tls: false });
  const { code, stdout } = await check();
  expect(code, stdout).toBe(EXIT.unhealthy);
  expect(stdout).toMatch(
    /^To see why a member did not start, run:\n {2}aws ec2 get-console-output .*\nno member responds; only if all have lost their data, run `cdktf-etcd restore`/,
  );
  expect(stdout.match(/get-console-output/g)).toHaveLength(1);
});

test("post-deploy check: fails without the operator's key, and names the file and the roll for auth", async () => {
  const { clientCa, client } = pkiLayout({ name: "demo", target: "aws" });
  const tls = { caFile: clientCa.certFile, ...client(OPERATOR) };
  deployed("https://127.0.0.1:1", { auth: true }, { tls });
  await cli("pki", "init");
  rmSync(tls.keyFile);
  const { code, stderr } = await check();
  expect(code, stderr).toBe(EXIT.external);
  expect(stderr).toContain(tls.keyFile);
  expect(stderr).toMatch(
    /resources exist[^]*still off, enable.*`cdktf-etcd roll`.*\n.*postDeployCheck: false/,
  );
});

test("post-deploy check: names the roll for a new release, and verify fails until then", async () => {
  const cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  onTestFinished(() => cluster.stop());
  deployed(cluster.endpoints[0]!, { tls: false }, { release: "3.6.999" });
  const verify = "verify --checks release --call-timeout 60s".split(" ");
  const { code, stdout } = await cli(...verify, "--post-deploy");
  expect(code, stdout).toBe(EXIT.ok);
  expect(stdout).toMatch(/etcd-0 .*: runs \S+ expected 3.6.999\n.*`cdktf-etcd roll`/);
  expect((await cli(...verify)).code).toBe(EXIT.unhealthy);
});

test("down: refuses a protected cluster before it plans", async () => {
  deployed("http://127.0.0.1:1", { tls: false });
  const { code, stderr } = await cli("down", "--yes", "--no-lock");
  expect(code, stderr).toBe(EXIT.usage);
  expect(stderr).toContain("error: aws.preventDestroy protects the data volumes and the bucket of demo");
});

test("postDeployCheck: false: up still applies auth, and up and roll wait for restarted members", async () => {
  const project = await CliProject.create({ members: 1, auth: true });
  const append = (line: string): void => appendFileSync(join(project.folder, "cluster.yaml"), `${line}\n`);
  const run = (...words: string[]): Promise<string> => succeeds(project.run(words));
  append("postDeployCheck: false");
  expect(await run("up")).toMatch(
    /enabled authentication\ncluster e2e on this machine is not verified.*\n\nTo verify/,
  );
  append("etcd: { settings: { maxTxnOps: 256 } }");
  expect(await run("up")).toMatch(
    /^earliest certificate expiry: .*\ncluster e2e on this machine is healthy/m,
  );
  expect(await run("roll")).toContain("cluster e2e on this machine is healthy");
});
