/** What `up` prints of Terraform's output. */
import { existsSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { tarballKey } from "../../lib/cluster/bucket";
import { defineCluster } from "../../lib/cluster/define";
import { quoteForShell } from "../../lib/common/messages";
import { programEntry } from "../../lib/common/program-entry";
import { cli, inEmptyFolder } from "../support/in-process";

interface FakeOutput {
  readonly init?: string;
  readonly plan?: readonly object[];
  readonly apply?: readonly object[];
  /** Time before the first output. @default 0 */
  readonly planSeconds?: number;
  /** A command that `apply` runs, like a provisioner. */
  readonly step?: string;
  /** @default 2, for a plan with changes */
  readonly planExitCode?: number;
}

const READ = "data.aws_partition.account_partition: Refresh complete after 0s [id=aws]";

const planned = (name: string, action = "create"): object => ({
  type: "planned_change",
  change: { action, resource: { addr: `aws_subnet.${name}`, resource_type: "aws_subnet" } },
});

const jsonLines = (messages: readonly object[]): string =>
  messages.map((message) => `${JSON.stringify(message)}\n`).join("");

/** Replaces Terraform by a program that prints this. `apply` fails. */
function useTerraform({ init = "", plan = [], apply = [], step, ...others }: FakeOutput): void {
  const { planSeconds = 0, planExitCode = 2 } = others;
  writeFileSync("init.txt", init);
  writeFileSync("plan.txt", jsonLines(plan));
  writeFileSync("apply.txt", jsonLines(apply));
  const program = [
    "#!/bin/sh",
    `[ "$1" != output ] || exec echo {}`,
    `[ "$1" != plan ] || sleep ${planSeconds}`,
    `cat "${resolve(".")}/$1.txt"`,
    step === undefined ? "" : `[ "$1" = apply ] && { ${step}; }`,
    `[ "$1" = init ] || exit ${planExitCode}`,
  ].join("\n");
  writeFileSync("terraform", program, { mode: 0o755 });
  vi.stubEnv("TERRAFORM_BINARY_NAME", resolve("terraform"));
}

beforeEach(() => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: aws\ntls: false\naws: { region: eu-central-1 }\n");
});

test("up: reports the download of a provider, and summarizes the plan", async () => {
  useTerraform({
    planSeconds: 3,
    init: [
      "Initializing provider plugins...",
      '- Finding hashicorp/aws versions matching "6.25.0"...',
      "- Installing hashicorp/aws v6.25.0...",
      "- Installed hashicorp/aws v6.25.0 (signed by HashiCorp)\n",
    ].join("\n"),
    plan: [
      { type: "apply_complete", "@message": READ, hook: { action: "read" } },
      ...["b_10", "b_9", "a_1", "b_2"].map((name) => planned(name)),
      planned("x", "delete"),
      // With the check at the end, which is a `terraform_data`.
      { type: "change_summary", "@message": "Plan: 5 to add, 0 to change, 2 to destroy." },
    ],
  });
  const { code, stdout, stderr } = await cli("up");
  expect(code, stderr).toBe(EXIT.usage);
  const output = stdout + stderr;
  expect(output).toContain("  Installing hashicorp/aws v6.25.0...\n");
  expect(output).toContain("waiting for Terraform to read the deployed resources\n");
  expect(output).toContain("Plan: 4 to add, 0 to change, 1 to destroy.\n");
  expect(output).toMatch(/DESTROY +aws_subnet +x\ncreate/);
  expect(output).not.toContain("Finding");
  expect(output).not.toContain(READ);
  expect(output).toContain("a_1, b_2, b_9 and 1 other\n");
});

test("up: does not summarize a plan that failed", async () => {
  const diagnostic = (severity: string, summary: string): object => ({
    type: "diagnostic",
    diagnostic: { severity, summary, detail: "Resource aws_ebs_volume.a has lifecycle.prevent_destroy set" },
  });
  useTerraform({
    plan: [
      { type: "change_summary", "@message": "Plan: 0 to add, 0 to change, 73 to destroy." },
      diagnostic("warning", "Check block assertion failed"),
      diagnostic("error", "Instance cannot be destroyed"),
    ],
    planExitCode: 1,
  });
  const { code, stdout, stderr } = await cli("up", "--yes");
  expect(code, stderr).toBe(EXIT.external);
  expect(stderr).toContain("error: terraform plan failed: it would destroy aws_ebs_volume.a\n");
  expect(stderr).toContain("aws.preventDestroy protects the data volumes");
  expect(stdout + stderr).not.toMatch(/to destroy\.|Check block/);
});

test("up: passes on the warning about a stopped instance", async () => {
  const detail = "Member etcd-1 is not running. To start its instance, run:\n\n  aws ec2 start-instances";
  const diagnostic = { severity: "warning", summary: "Check block assertion failed", detail };
  useTerraform({ plan: [{ type: "diagnostic", diagnostic }], planExitCode: 0 });
  const { stdout, stderr } = await cli("up", "--dry-run");
  expect(stdout + stderr).toMatch(/^warning: Member etcd-1 is not running.*\n {2}aws ec2 start-instances$/m);
});

test("up: explains once why AWS may not start instances", async () => {
  const waiting = (elapsed: number): object => ({
    type: "apply_progress",
    "@message": `aws_instance.a: Still creating... [${elapsed}s elapsed]`,
    hook: { resource: { resource_type: "aws_instance" }, action: "create", elapsed_seconds: elapsed },
  });
  useTerraform({ plan: [planned("a")], apply: [30, 40, 50].map(waiting) });
  const { stdout, stderr } = await cli("up", "--yes");
  expect((stdout + stderr).match(/(?<=\[)\d+s|no capacity/g)).toEqual(["30s", "40s", "no capacity", "50s"]);
});

test("up: escapes texts of the provider and of the state", async () => {
  const hostile = "\u001b[31mred\u009b2J\n::error::x ##vso[task]y";
  const diagnostic = { severity: "error", summary: hostile, detail: hostile, address: hostile };
  useTerraform({
    plan: [planned(hostile), { type: "diagnostic", diagnostic }],
    apply: [{ type: "provision_progress", hook: { output: `error: ${hostile}` } }],
  });
  const { stdout, stderr } = await cli("up", "--yes");
  expect(stdout + stderr).toContain("red");
  expect(stdout + stderr).not.toMatch(/[\u001b\u009b]|^\s*::.*::|##\w*\[/m);
});

test("up: changes nothing if etcd cannot be downloaded", async () => {
  vi.stubEnv("CDKTF_ETCD_CACHE_DIR", resolve("cache"));
  const definition = {
    name: "demo",
    target: "aws",
    tls: false,
    etcd: { downloadBaseUrl: "http://127.0.0.1:1" },
    aws: { region: "eu-central-1" },
  } as const;
  writeFileSync("cluster.yaml", JSON.stringify(definition));
  const addr = `aws_s3_object.tarball_object["${tarballKey(defineCluster({ ...definition, target: "aws" }))}"]`;
  const change = { action: "create", resource: { addr, resource_type: "aws_s3_object" } };
  useTerraform({ plan: [{ type: "planned_change", change }], step: `touch "${resolve("applied")}"` });
  const { code, stderr } = await cli("up", "--yes");
  expect(code, stderr).toBe(EXIT.external);
  expect(stderr).toContain("error: cannot download etcd");
  expect(existsSync("applied")).toBe(false);
});

test("up: keeps a state that Terraform could not save", async () => {
  useTerraform({ plan: [planned("a")], step: "echo '{}' > errored.tfstate" });
  const { stdout, stderr } = await cli("up", "--yes");
  const folder = /terraform -chdir=(\S+) state push errored\.tfstate/.exec(stdout + stderr)?.[1] ?? "";
  expect(existsSync(join(folder, "errored.tfstate"))).toBe(true);
});

test("up: repeats the error of a step at the end", async () => {
  // Fails, because the variable with the URL is missing.
  const step = [process.execPath, ...programEntry("cdktf-etcd"), "aws", "fetch-tarball"]
    .map(quoteForShell)
    .join(" ");
  useTerraform({ plan: [planned("a")], step });
  const { code, stderr } = await cli("up", "--yes");
  expect(code, stderr).toBe(EXIT.external);
  expect(stderr).toContain("error: terraform apply failed: this command is a step of a deploy on AWS");
});
