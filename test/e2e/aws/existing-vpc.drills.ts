/** Deploys of an own stack that fail, and are repeated. The tests share the cluster and run in order. */
import { readFile } from "node:fs/promises";
import { describe, expect, test } from "vitest";
import { SHORT_CHECK } from "../../support/aws/aws-project";
import { whileDenied } from "../../support/aws/deploy-policy";
import { DEPLOY, lastScreen, printed, UNATTENDED } from "../../support/aws/shared-steps";
import { PROVIDER_VERSION } from "../../support/aws-provider";
import { labProblem } from "../../support/lab/image/requirements";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { lab, plan, terminal, useExistingVpc, writeApp } from "./support/existing-vpc";

const KEY_FILE = "pki/demo/clients/operator.key";

describe.skipIf(labProblem() !== undefined)("own stack in an existing VPC", { timeout: STEP_MS }, () => {
  stopAfterFailure();
  useExistingVpc({ aws: { clientAccess: { cidrs: ["10.9.0.0/16", "10.8.0.0/16"] } } });

  test("cdktf synth: prints the command that upgrades a lock file with the version of the bindings", async () => {
    const folder = "cdktf.out/stacks/platform";
    const output = await terminal.succeeds("npx cdktf synth");
    const locked = 'provider "registry.terraform.io/hashicorp/aws" {\n  version = "6.25.0"\n}\n';
    await lab.project.write(`${folder}/.terraform.lock.hcl`, locked);
    expect(await terminal.fails(`terraform -chdir=${folder} init`)).toContain("6.25.0");
    expect(await terminal.succeeds(printed(/terraform -chdir=[^`]+/, output))).toContain(PROVIDER_VERSION);
  });

  test("verify: reports a first deploy that has failed before the upload of etcd", async () => {
    await terminal.succeeds("npx cdktf-etcd pki init --stack cdktf.out/stacks/platform");
    const denied = { Action: "s3:PutBucketPolicy" };
    const { output } = await whileDenied(lab.project.emulator, denied, () => lab.project.shell(DEPLOY));
    expect(output).toContain("PutBucketPolicy");
    expect(output).toContain("a deploy from this machine cannot verify demo");
    expect(await terminal.fails("npx cdktf-etcd verify --stack cdktf.out/stacks/platform")).toMatch(
      /first deploy .* has not finished[^]*npx cdktf deploy platform/,
    );
  });

  test("cdktf deploy: continues in a new checkout, and names the ways out if the instance does not boot", async () => {
    await terminal.succeeds("rm -rf .cdktf-etcd cdktf.out");
    // Outside of the terminal, the lab starts no machine.
    const { code, output } = await lab.project.shell(DEPLOY, SHORT_CHECK);
    expect(code, output).toBe(1);
    expect(lastScreen(output)).toMatch(/not verified[^]*resources exist[^]*route[^]*postDeployCheck: false/);
  });

  test("cdktf deploy: repeats only the check once the instance has booted", async () => {
    await terminal.succeeds("rm -r .cdktf-etcd/tarballs");
    await lab.sync();
    const output = await terminal.succeeds(DEPLOY);
    expect(output).toContain("Resources: 1 added, 0 changed, 1 destroyed");
    expect(output).not.toContain("fetch-tarball");
    expect(output).toContain("enabled authentication");
    expect(lastScreen(output)).toContain("cluster demo on AWS is healthy");
  });

  test("verify: advises etcdctl commands that run as printed in an own stack", async () => {
    const stack = "--stack cdktf.out/stacks/platform";
    const etcdctl = `npx cdktf-etcd etcdctl ${stack}`;
    const verify = `npx cdktf-etcd verify ${stack} --strict --checks full-access`;
    await terminal.succeeds(
      `${etcdctl} user add planted --no-password && ${etcdctl} user grant-role planted root`,
    );
    await terminal.succeeds(printed(/[^`]* revoke-role [^`]*/, await terminal.fails(verify)));
    await terminal.succeeds(verify);
  });

  test("cdktf deploy: verifies after it has deleted a resource, and fails until it has the operator's key", async () => {
    await writeApp({});
    const failed = await terminal.fails(`mv ${KEY_FILE} . && ${DEPLOY}`);
    expect(failed).toMatch(/10-8-0-0-16.*: Destruction complete[^]*cluster demo on AWS is not verified/);
    expect(lastScreen(failed)).toContain(KEY_FILE);

    const deploy = printed(
      /npx cdktf deploy --outputs-file [^`]*/,
      await readFile("examples/README.md", "utf8"),
    );
    const output = await terminal.succeeds(`mv operator.key ${KEY_FILE} && ${deploy} ${UNATTENDED}`);
    expect(output).toContain("Resources: 1 added, 0 changed, 1 destroyed");
    expect(await terminal.succeeds("npx cdktf-etcd connect --outputs-file FILE")).toContain("10.9.1.10");
  });

  test("plan: only restores a rule that was deleted in AWS, and repeats the check", async () => {
    const [group] = (await lab.project.readBack()).securityGroups.filter(({ name }) => name === "etcd-demo");
    const rule = group?.rules.find(({ direction, toPort }) => direction === "ingress" && toPort === 2380);
    const deleted = { GroupId: group?.id, SecurityGroupRuleIds: [rule?.id] };
    await lab.project.emulator.response("ec2", "revoke_security_group_ingress", deleted);
    const { actions } = await plan({});
    expect(actions.toSorted()).toEqual([
      expect.stringContaining("create aws_vpc_security_group_ingress_rule.etcd_security_group_peers"),
      expect.stringContaining("replace terraform_data.etcd_verify_endpoints"),
    ]);
  });
});
