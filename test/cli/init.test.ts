/** test/package/init.drills.ts runs the commands that `init` prints. */
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { beforeEach, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { TARGETS } from "../../lib/cluster/cluster";
import { DEFAULT_RELEASE } from "../../lib/cluster/etcd-release";
import { loadCluster } from "../../lib/project/definition-file";
import { cli, inEmptyFolder, namesHere } from "../support/in-process";
import { skipWithout } from "../support/skip";

const read = (file: string): string => readFileSync(file, "utf8");

beforeEach(() => void inEmptyFolder());

test.each(TARGETS)("init: writes a definition for %s with which monitoring works", async (target) => {
  expect(await cli("init", "--target", target, "locks")).toMatchObject({ code: EXIT.ok, stderr: "" });
  expect(await loadCluster({})).toMatchObject({ name: "locks", target });
  expect(read("cluster.yaml")).toContain("plain HTTP");
  expect(await cli("monitoring")).toMatchObject({ code: EXIT.ok, stderr: "" });
});

test.each([
  ["aws", DEFAULT_RELEASE],
  ["ssh", DEFAULT_RELEASE],
  ["local", undefined],
])("init: for %s, sets etcd.release to %s", async (target, release) => {
  await cli("init", "--target", target);
  expect((await loadCluster({})).etcd).toMatchObject({ release, isDefaultRelease: false });
});

test("init: is the advice for a missing definition, and defaults to a local cluster", async () => {
  expect((await cli("up")).stderr).toContain("run `cdktf-etcd init`");
  expect((await cli("init")).stdout).toBe(
    "wrote cluster.yaml, .gitignore\n\nStart the cluster on this machine:\n  cdktf-etcd up\n",
  );
  expect(await loadCluster({})).toMatchObject({ name: "demo", target: "local" });
});

test("init: uses only addresses for documentation (RFC 5737) for SSH", async () => {
  await cli("init", "--target", "ssh");
  for (const { address } of (await loadCluster({})).members) expect(address).toMatch(/^192\.0\.2\./);
});

test("init: recommends aws.state before the deploy, and its comment is a valid definition", async () => {
  const { stdout } = await cli("init", "--target", "aws");
  expect(stdout).toMatch(/aws\.state.*\n.*back up terraform\.demo-aws\.tfstate[^]*npx cdktf deploy/);
  writeFileSync("cluster.yaml", read("cluster.yaml").replace("# state:", "state:"));
  expect(await loadCluster({})).toMatchObject({ aws: { state: { bucket: "my-terraform-states" } } });
});

test.each(TARGETS)("init: for %s, sets auth: true, and its example of clients is valid", async (target) => {
  await cli("init", "--target", target);
  expect(read("cluster.yaml")).toMatch(/clients[^]*docs\/applications\.md#give-an-application-access/);
  expect(await loadCluster({})).toMatchObject({ auth: true });
  expect((await loadCluster({})).clients).toBeUndefined();

  writeFileSync("cluster.yaml", read("cluster.yaml").replace(/^# (clients:\n)# /m, "$1"));
  expect((await loadCluster({})).clients).toMatchObject({ "my-app": { readWrite: ["/my-app/"] } });
});

test("init: quotes a name that YAML would not read as a string", async () => {
  await cli("init", "null");
  expect((await loadCluster({})).name).toBe("null");
});

test.each([
  [["My Cluster"], "lowercase letters"],
  [["a\ntls: false"], "lowercase letters"],
  [[""], "must be a name"],
  [["aws"], "use --target aws"],
  [["--target", "gcp"], "--target must be"],
])("init: rejects %j, and writes nothing", async (args, message) => {
  expect(await cli("init", ...args)).toMatchObject({
    code: EXIT.usage,
    stderr: expect.stringContaining(message),
  });
  expect(namesHere()).toEqual([]);
});

test.each([
  ["cluster.yaml", "a different definition", () => writeFileSync("cluster.yaml", "name: mine\n")],
  ["cluster.yaml", "a broken link", () => symlinkSync("elsewhere", "cluster.yaml")],
  ["cluster.yaml", "a folder", () => mkdirSync("cluster.yaml")],
  ["cdktf.json", "a different app", () => writeFileSync("cdktf.json", '{ "app": "npx tsx main.ts" }')],
])("init: writes nothing if %s is %s", async (file, _, create) => {
  create();
  const { code, stderr } = await cli("init", "--target", "aws");
  expect(stderr).toContain(`error: ${file} already exists`);
  expect(code).toBe(EXIT.usage);
  expect(namesHere()).toEqual([file]);
});

test("init: reports a deleted folder without a stack trace", async () => {
  mkdirSync("deleted");
  process.chdir("deleted");
  rmdirSync("../deleted");
  expect((await cli("init")).stderr).toMatch(/^error: cannot create the project/);
});

test("init: a second run changes nothing, and prints the commands again", async () => {
  const first = await cli("init", "--target", "aws");
  writeFileSync("package.json", '{ "name": "mine" }');
  const files = () =>
    readdirSync(".", { recursive: true, encoding: "utf8" }).filter((name) => /\./.test(name));
  const before = files().map(read);
  const second = await cli("init", "--target", "aws");
  expect(second.stdout).toBe(first.stdout.replace(/.*/, "all files already exist"));
  expect(files().map(read)).toEqual(before);
});

test("init: keeps an existing .gitignore, and prints the missing lines", async () => {
  writeFileSync(".gitignore", "node_modules/\r\n");
  const missing = (await cli("init")).stdout.match(/(?<=^ {2})\S+$/gm) ?? [];
  expect(read(".gitignore")).toBe("node_modules/\r\n");
  expect(missing).toContain("*.tfstate");
  expect(missing).not.toContain("node_modules/");
  appendFileSync(".gitignore", missing.join("\n"));
  expect((await cli("init")).stdout).not.toContain(".gitignore");
});

test("init: does not write through a link named .gitignore", async () => {
  symlinkSync("elsewhere", ".gitignore");
  expect((await cli("init")).stdout).toContain("  *.tfstate\n");
  expect(namesHere()).toEqual([".gitignore", "cluster.yaml"]);
});

test("init: keeps keys, state and backups out of Git, but not the provider's lock file", async (context) => {
  skipWithout(context, "git");
  await cli("init", "--target", "aws");
  execFileSync("git", ["init", "--quiet"]);
  const stack = "cdktf.out/stacks/demo-aws";
  const secret = [
    ...["pki/demo/client-ca.key", "app.key", ".cdktf-etcd/demo/db", "backup.db", "backup.db.gz"],
    ...["terraform.demo-aws.tfstate", "terraform.demo-aws.tfstate.backup", `${stack}/plan`, "offsite.conf"],
  ];
  mkdirSync(stack, { recursive: true });
  const shared = ["cluster.yaml", "cdktf.json", `${stack}/.terraform.lock.hcl`];
  const ignored = execFileSync("git", ["check-ignore", ...secret, ...shared], { encoding: "utf8" });
  expect(ignored.trim().split("\n")).toEqual(secret);
});

test("init: uses the package of a parent folder", async () => {
  for (const folder of ["node_modules/.bin", "locks"]) mkdirSync(folder, { recursive: true });
  writeFileSync("node_modules/.bin/cdktf-etcd", "");
  process.chdir("locks");
  const { stdout } = await cli("init", "--target", "aws");
  expect(stdout).not.toContain("npm pack");
  expect(stdout).toMatch(/^( {2}npm --prefix \.\. pkg set .*\n)+ {2}npm --prefix \.\. install /m);
  expect(stdout).toContain("=file:locks/wait-for-terraform'");
  expect(read("cdktf.json")).toContain('"node ../node_modules/cdktf-etcd/dist/bin/app.js"');
  expect(read("cluster.yaml")).toContain(" ../node_modules/cdktf-etcd/docs/applications.md#");
  expect(namesHere()).not.toContain("package.json");
});

test("init: says to unset CDKTF_ETCD_CLUSTER if it selects a different cluster", async () => {
  vi.stubEnv("CDKTF_ETCD_CLUSTER", "../prod.yaml");
  expect((await cli("init")).stdout).toContain("\n  unset CDKTF_ETCD_CLUSTER\n");
});
