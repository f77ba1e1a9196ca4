/** Commands with `--stack`, in a project without `cluster.yaml`. The drill own-stack deploys one. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack } from "cdktf";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { beforeEach, expect, test, vi } from "vitest";
import { EtcdCluster, type EtcdClusterProps } from "../../lib";
import { EXIT } from "../../lib/cli/exit-codes";
import { quotedCommand, withSelector } from "../../lib/common/advice";
import { down, up } from "../../lib/operations";
import { OUTPUTS_VARIABLE } from "../../lib/terraform/deploy-variables";
import { failureAdvice } from "../../lib/terraform/failure-advice";
import { cli, inEmptyFolder } from "../support/in-process";

const FOLDER = "cdktf.out/stacks/platform";
const STACK = ["--stack", FOLDER];
const SHOP = { name: "shop", aws: { region: "eu-central-1" } };
const ENDPOINT = "http://127.0.0.1:1";
const MEMBER = { name: "etcd-0", endpoint: ENDPOINT, peerUrl: "http://127.0.0.1:2", address: "127.0.0.1" };
const AWS = { ...SHOP.aws, vpcId: "", subnetIds: [], routeTableIds: [], securityGroupId: "", bucket: "b" };
const OUTPUTS = { schemaVersion: 2, name: "shop", target: "aws", members: [MEMBER], learners: [] };

beforeEach(() => void inEmptyFolder());

function synth(
  clusters: readonly EtcdClusterProps[] = [SHOP],
  extend?: (etcd: EtcdCluster) => void,
  id?: string,
): void {
  const app = new App({ outdir: "cdktf.out" });
  const stack = new TerraformStack(app, "platform");
  new AwsProvider(stack, "aws", { region: "eu-central-1" });
  for (const props of clusters) {
    const etcd = new EtcdCluster(stack, id ?? props.name, props);
    extend?.(etcd);
  }
  app.synth();
}

let shopFiles: (readonly [string, string])[] | undefined;

/** Like `synth()`, but synthesizes only once. The files name the project's folder. */
function copyStack(): void {
  if (shopFiles === undefined) {
    synth();
    const names = readdirSync(FOLDER).filter((name) => name !== "assets");
    shopFiles = ["cdktf.out/manifest.json", ...names.map((name) => `${FOLDER}/${name}`)].map((file) => [
      file,
      readFileSync(file, "utf8").replaceAll(process.cwd(), "<project>"),
    ]);
  }
  mkdirSync(FOLDER, { recursive: true });
  for (const [file, text] of shopFiles) writeFileSync(file, text.replaceAll("<project>", process.cwd()));
}

/** Writes the state of CDKTF's default backend, as a deploy of the only cluster would. */
function deploy(value: object = OUTPUTS): void {
  const { output } = JSON.parse(readFileSync(`${FOLDER}/cdk.tf.json`, "utf8")) as { output: object };
  const name = Object.keys(output).find((key) => key.includes("etcd_cluster"))!;
  writeFileSync("terraform.platform.tfstate", JSON.stringify({ outputs: { [name]: { value } } }));
}

test("monitoring --stack: takes the members from the stack", async () => {
  synth([{ ...SHOP, etcd: { metricsPort: 2381 } }]);
  const { stdout } = await cli("monitoring", ...STACK);
  expect(stdout).toContain(`npx cdktf-etcd verify --stack ${FOLDER} --skip`);
  expect(readFileSync("monitoring/shop.prometheus.yml", "utf8").match(/ 10\.[\d.]+:2381$/gm)).toHaveLength(3);
});

test("pki --stack: creates, lists and renews certificates before the first deploy", async () => {
  synth([SHOP], (etcd) => etcd.grantClient("checkout", "checkout-role"));
  expect(await cli("pki", "init", ...STACK)).toMatchObject({ code: EXIT.ok, stderr: "" });
  expect(readFileSync("pki/shop/deployment", "utf8")).toBe("eu-central-1 platform\n");
  expect((await cli("pki", "issue", "--client", "reports", ...STACK)).code).toBe(EXIT.ok);
  expect((await cli("pki", "renew", "etcd-1", ...STACK)).stdout).toMatch(
    /^using pki\/shop .*\nrenewed pki\/shop\/.*etcd-1/,
  );
  const { stdout } = await cli("pki", "list", ...STACK);
  for (const owner of ["etcd-2", "operator", "checkout", "reports"])
    expect(stdout).toMatch(new RegExp(`^${owner} .* valid$`, "m"));
});

test("plan: advises a command that creates the missing certificates", async () => {
  copyStack();
  const [, command = ""] =
    /To create them, run npx cdktf-etcd (.*?)\. If/.exec(readFileSync(`${FOLDER}/cdk.tf.json`, "utf8")) ?? [];
  expect((await cli(...command.split(" "))).code).toBe(EXIT.ok);
  expect(existsSync("pki/shop/peer-ca.crt")).toBe(true);
});

test("render --stack: prints the same as for a cluster.yaml", async () => {
  synth([{ ...SHOP, etcd: { settings: { quotaBackendBytes: "4GiB" } } }]);
  const ofStack = await cli("render", "etcd-1", ...STACK);
  writeFileSync(
    "cluster.yaml",
    "name: shop\ntarget: aws\naws: { region: eu-central-1 }\netcd: { settings: { quotaBackendBytes: 4GiB } }\n",
  );
  expect(ofStack.stdout).toContain("ETCD_QUOTA_BACKEND_BYTES=4294967296");
  expect(ofStack).toEqual(await cli("render", "etcd-1"));
});

test("--stack: reads the endpoints from the stack's state, and ignores variables for other clusters", async () => {
  copyStack();
  deploy();
  vi.stubEnv("CDKTF_ETCD_CLUSTER", "other.yaml");
  vi.stubEnv("ETCDCTL_ENDPOINTS", "http://127.0.0.1:3");
  for (const command of ["status", "verify", "connect"])
    expect((await cli(command, "--output", "json", ...STACK)).stdout).toContain(ENDPOINT);
});

test.each([
  ...["backup", "backup take", "backup get", "restore", "verify", "status", "defrag", "grant", "connect"],
  ...["etcdctl", "pki rotate-ca"],
])("%s --stack: reports a cluster that is not deployed, with the commands to deploy it", async (command) => {
  copyStack();
  const { code, stderr } = await cli(
    ...command.split(" "),
    ...STACK,
    ...(command === "etcdctl" ? ["get", "a"] : []),
  );
  expect(code).not.toBe(EXIT.ok);
  expect(stderr).toContain("cluster shop on AWS is not deployed (no terraform.platform.tfstate)");
  expect(stderr).toContain("`npx cdktf deploy platform");
});

test("--stack: does not take the stack's other resources for an unfinished deploy", async () => {
  copyStack();
  const resources = [{ mode: "managed", type: "aws_s3_bucket", name: "images", instances: [{}] }];
  writeFileSync("terraform.platform.tfstate", JSON.stringify({ resources }));
  expect((await cli("backup", ...STACK)).stderr).toContain("is not deployed");
});

test("--stack: the advice for `up` also runs `roll` if the deploy fails, as it does for an unhealthy cluster", async () => {
  copyStack();
  const [, advice = ""] = /`(npx cdktf deploy .*?)`/.exec((await cli("status", ...STACK)).stderr) ?? [];
  const { stdout } = spawnSync("/bin/sh", ["-c", `npx() { echo "$@"; false; }; ${advice}`]);
  expect(String(stdout)).toBe(`cdktf deploy platform\ncdktf-etcd roll --stack ${FOLDER}\n`);
});

test("--stack: is part of the commands that an error advises", async () => {
  copyStack();
  const { stderr } = await cli("restore", "--from", "nothing", ...STACK);
  expect(stderr).toContain(`\`npx cdktf-etcd backup --stack ${FOLDER}\` lists the names`);
  const advice = withSelector({ stack: `shop=${FOLDER}` }, () => failureAdvice("BucketNotEmpty"));
  expect(advice).toContain(`\`npx cdktf deploy platform; npx cdktf-etcd roll --stack 'shop=${FOLDER}'\``);
  expect(advice).toContain("then `npx cdktf deploy platform` without the EtcdCluster");
  expect(quotedCommand("etcdctl alarm disarm", { stack: FOLDER })).toBe(
    `\`npx cdktf-etcd etcdctl --stack ${FOLDER} alarm disarm\``,
  );
});

test("--stack: does not advise a deploy if the cluster's construct has a new ID", async () => {
  copyStack();
  deploy({ ...OUTPUTS, aws: AWS });
  synth([SHOP], undefined, "renamed");
  for (const command of ["backup", "roll", "status"]) {
    const { stderr } = await cli(command, ...STACK);
    expect(stderr).toContain("cluster shop is deployed with a different construct path");
    expect(stderr).not.toContain("npx cdktf deploy");
  }
  copyStack();
  expect((await cli("connect", ...STACK)).stdout).toContain(ENDPOINT);
});

test("post-deploy check: advises commands for its own cluster, not for the one in cluster.yaml", async () => {
  synth([SHOP, { ...SHOP, name: "locks" }]);
  const [, words = ""] =
    /(verify --post-deploy[^"]*shop[^"]*)/.exec(readFileSync(`${FOLDER}/cdk.tf.json`, "utf8")) ?? [];
  vi.stubEnv(OUTPUTS_VARIABLE, JSON.stringify(OUTPUTS));
  const { stdout } = await cli(...words.split(" "), "--wait", "1s", "--output", "json");
  expect(stdout).toContain(`npx cdktf-etcd logs --stack 'shop=${FOLDER}'`);
});

test("--stack: selects one of several clusters by its name", async () => {
  synth([SHOP, { ...SHOP, name: "locks" }]);
  const { code, stderr } = await cli("pki", "init", ...STACK);
  expect(code).toBe(EXIT.usage);
  expect(stderr).toContain(`${FOLDER} contains several clusters: shop and locks`);
  expect((await cli("pki", "init", "--stack", /--stack '?([^\s']+)'?/.exec(stderr)![1]!)).code).toBe(EXIT.ok);
  expect([existsSync("pki/shop"), existsSync("pki/locks")]).toEqual([true, false]);
  expect((await cli("pki", "init", "--stack", `cart=${FOLDER}`)).stderr).toContain("cluster cart not found");
});

test.each([
  [["--stack", "cdktf.out"], "cdktf.out is not the folder of a synthesized stack"],
  [["--stack", ""], "is not the folder of a synthesized stack"],
  [[...STACK, "--cluster", "cluster.yaml"], "--stack cannot be combined with --cluster"],
])("status: rejects %j", async (options, message) => {
  copyStack();
  const { code, stderr } = await cli("status", ...options);
  expect(stderr).toContain(message);
  expect(code).toBe(EXIT.usage);
});

test("--stack: rejects an edited definition until the stack is synthesized again", async () => {
  copyStack();
  const file = `${FOLDER}/etcd-clusters.json`;
  writeFileSync(file, readFileSync(file, "utf8").replace('"members"', '"machines"'));
  expect((await cli("pki", "init", ...STACK)).stderr).toMatch(/was edited[^]*npx cdktf synth/);
  synth();
  expect((await cli("pki", "init", ...STACK)).code).toBe(EXIT.ok);
});

test("pki init --stack: creates no CAs outside the project's folder", async () => {
  copyStack();
  mkdirSync("other");
  process.chdir("other");
  expect((await cli("pki", "init", "--stack", `../${FOLDER}`)).stderr).toContain("belongs to the project in");
  expect(existsSync("pki")).toBe(false);
});

test("up and down: leave the user's own stack to cdktf", async () => {
  copyStack();
  const io = { signal: new AbortController().signal, onLine: () => undefined, ask: () => Promise.resolve() };
  await expect(up({ stack: FOLDER }, io)).rejects.toThrow("does not deploy your own stack");
  await expect(down({ stack: FOLDER }, io)).rejects.toThrow("does not destroy your own stack");
});
