/** Errors that `up` and `down` report before they change anything. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder, namesHere, writeState } from "../support/in-process";

beforeEach(() => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: aws\naws: { region: eu-central-1 }\n");
});

describe("up fails", () => {
  test("if Terraform is not installed", async () => {
    vi.stubEnv("PATH", dirname((await defaultEtcd()).etcd));
    const { code, stderr } = await cli("up");
    expect(code).toBe(EXIT.external);
    expect(stderr).toContain("terraform or tofu not found in PATH");
    expect(stderr).toContain("https://developer.hashicorp.com/terraform/install");
    expect(namesHere()).toEqual(["cluster.yaml"]);
  });

  test("if local.etcdPath is not etcd", async () => {
    writeFileSync("cluster.yaml", "name: demo\ntarget: local\nlocal: { etcdPath: /bin/echo }\n");
    const { code, stderr } = await cli("up");
    expect(code).toBe(EXIT.external);
    expect(stderr).toContain("local.etcdPath: /bin/echo is not etcd");
    expect(existsSync("cdktf.out")).toBe(false);
  });

  test("if cdktf.json is invalid", async () => {
    writeFileSync("cdktf.json", "{");
    vi.stubEnv("TERRAFORM_BINARY_NAME", "/bin/echo");
    const { code, stderr } = await cli("up");
    expect(code, stderr).toBe(EXIT.external);
    expect(stderr).toContain("cdktf.json is not a JSON object");
    expect(readFileSync("cdktf.json", "utf8")).toBe("{");
    expect(existsSync("cdktf.out")).toBe(false);
  });
});

describe("on AWS", () => {
  test("down: --delete-data does not override aws.preventDestroy", async () => {
    writeState("aws", { name: "demo" });
    const { code, stderr } = await cli("down", "--delete-data");
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain("error: aws.preventDestroy protects the data volumes and the bucket of demo");
    expect(stderr).toContain("set aws.preventDestroy: false, run");
    expect(existsSync("cdktf.out")).toBe(false);
  });
});

test("down: names the other clusters in the folder, and does not read their state", async () => {
  writeFileSync("cluster.yaml", "name: demo\ntarget: local\n");
  for (const folder of ["pki/demo.local", ".cdktf-etcd/old.backups"]) mkdirSync(folder, { recursive: true });
  for (const file of ["terraform.demo-aws.tfstate", ".cdktf-etcd/prod.ssh.json"]) writeFileSync(file, "{");
  expect(await cli("down")).toEqual({
    code: EXIT.ok,
    stdout:
      "cluster demo on this machine is not deployed (no .cdktf-etcd/demo/outputs.json)\n" +
      "other clusters with state in this folder: demo on AWS and prod over SSH; --cluster FILE selects one\n" +
      "if you have edited name or target, undo the edit\n" +
      "kept the certificates in pki/demo.local\n",
    stderr: "",
  });
});

test("down: names the command for the demo, unless the demo's own file was edited", async () => {
  for (const folder of ["examples", ".cdktf-etcd/demo"]) mkdirSync(folder, { recursive: true });
  writeFileSync(".cdktf-etcd/demo/cluster.json", "{}");
  for (const file of ["cluster.yaml", "examples/local.yaml"])
    writeFileSync(file, "name: mine\ntarget: local\n");

  expect((await cli("down")).stdout).toContain("run `cdktf-etcd down --cluster examples/local.yaml`\n");
  expect((await cli("down", "--cluster", "examples/local.yaml")).stdout).toMatch(/undo the edit\n$/);
});
