/** Scans the synthesized stacks with checkov, and compares its findings with the exceptions in docs/security.md. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack } from "cdktf";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { EtcdCluster } from "../../lib";
import { runProgram } from "../../lib/common/run-program";
import { pythonWith } from "../support/aws/python";
import { buildApp } from "../support/build-app";
import { aws, REGION, VARIANTS } from "../support/definitions";
import { HANG_MS } from "../support/timeouts";
import { useProject } from "../support/use-project";

const RELEASE = "3.4.5";

const page = readFileSync("docs/security.md", "utf8");

useProject();

interface Report {
  readonly summary: { readonly parsing_errors: number };
  readonly results: Record<"passed_checks" | "failed_checks", { check_id: string; file_path: string }[]>;
}

test(
  "checkov: parses all stacks, and finds only the documented exceptions",
  { timeout: HANG_MS },
  async () => {
    // Each stack takes seconds. Together, these have all kinds of resources.
    const variants = [
      VARIANTS["every key"],
      VARIANTS["existing VPC with route tables, Session Manager and a mirror"],
    ];
    for (const [index, definition] of variants.entries()) {
      const cluster = aws({ ...definition, name: `demo-${index}`, members: 1, learners: [] });
      (await buildApp(cluster, { outdir: "cdktf.out" })).synth();
    }
    const app = new App({ outdir: "cdktf.out" });
    const own = new TerraformStack(app, "own");
    new AwsProvider(own, "aws", { region: REGION });
    new EtcdCluster(own, "etcd", {
      name: "own",
      members: 1,
      aws: { network: { internet: "public" }, dns: { domain: "etcd.example.internal" } },
    });
    app.synth();
    expect(readFileSync("cdktf.out/stacks/demo-0-aws/versions.tf", "utf8")).toContain('">= 1.10.0"');

    // Most of the installed modules are never loaded, so compiling them would only take time.
    const python = await pythonWith(`checkov-${RELEASE}`, ["--no-compile", `checkov==${RELEASE}`]);
    const [, options = ""] = /checkov (--directory .*)$/m.exec(page) ?? [];
    const args = ["-m", "checkov.main", ...options.split(" "), "--skip-download", "--output=json"];
    const env = { ...process.env, CKV_SKIP_PACKAGE_UPDATE_CHECK: "true" };
    const { stdout, stderr } = await runProgram(python, args, { env });
    expect(stdout, stderr).toContain('"results"');
    const { summary, results } = JSON.parse(stdout) as Report;
    expect(summary.parsing_errors, stderr).toBe(0);
    expect(new Set(results.passed_checks.map(({ file_path }) => file_path)).size).toBe(variants.length + 1);
    expect(new Set(results.failed_checks.map(({ check_id }) => check_id))).toEqual(
      new Set(page.match(/(?<=^\| `)CKV\w+/gm)),
    );
  },
);
