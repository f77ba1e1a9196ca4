/** The first deploy of an own stack, and the plans that guard its data. The tests run in order. */
import { readFile } from "node:fs/promises";
import { describe, expect, test } from "vitest";
import { ACCOUNT_ID } from "../../support/aws/emulator";
import { DEPLOY, endsHealthy, printed } from "../../support/aws/shared-steps";
import { labProblem } from "../../support/lab/image/requirements";
import { REGION } from "../../support/lab/lab-definition";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";
import { account, lab, plan, terminal, useExistingVpc } from "./support/existing-vpc";

describe.skipIf(labProblem() !== undefined)("own stack in an existing VPC", { timeout: STEP_MS }, () => {
  stopAfterFailure();
  useExistingVpc();

  test("cdktf deploy: boots the member, enables authentication, and prints the command that verifies", async () => {
    await terminal.succeeds("node main.js");
    const pkiInit = printed(/^npx cdktf-etcd pki init.*/m, await readFile("docs/own-stack.md", "utf8"));
    await terminal.succeeds(pkiInit);
    const screen = await endsHealthy(terminal, "demo", DEPLOY);
    const status =
      "npx cdktf-etcd etcdctl --stack cdktf.out/stacks/platform auth status --command-timeout=1m";
    expect(await terminal.succeeds(status)).toContain("Status: true");
    await terminal.succeeds(printed(/npx cdktf-etcd verify --stack [\w./]+/, screen));
  });

  test("cdktf deploy: creates only an S3 endpoint in the existing VPC", async () => {
    const { vpcs, subnets, vpcEndpoints, instances, internetGateways, roles, volumes } =
      await lab.project.readBack();
    expect([vpcs.length, subnets.length, internetGateways.length]).toEqual([1, 1, 0]);
    expect(vpcEndpoints).toMatchObject([{ type: "Gateway", vpcId: vpcs[0]?.id }]);
    expect(vpcEndpoints[0]?.routeTableIds).toHaveLength(1);
    expect(instances).toMatchObject([
      { privateIp: "10.9.1.10", availabilityZone: `${REGION}b`, placementGroup: null },
    ]);
    expect(volumes.map(({ tags }) => tags["team"])).toEqual(["platform", "platform"]);
    expect(roles).toMatchObject([{ path: "/platform/", permissionsBoundary: account.permissionsBoundary }]);
  });

  test("credentials of a member: only give access to the bucket from the VPC", async () => {
    const { emulator } = lab.project;
    const credentials = await emulator.roleCredentials(`etcd-demo-etcd-0-${REGION}`);
    const parameters = { Bucket: `etcd-demo-${ACCOUNT_ID}-${REGION}`, Prefix: "status/etcd-0/" };
    const request = { service: "s3", operation: "list_objects_v2", parameters, credentials };
    expect(await emulator.call({ ...request, fromVpc: true })).toMatchObject({ ok: true });
    expect(await emulator.call(request)).toMatchObject({ ok: false, code: "AccessDenied" });
  });

  test("plan: fails if the bucket gets a different key, and names the deployed one", async () => {
    const { kmsKeyId } = account.bucket;
    for (const bucket of [{ kmsKeyId: kmsKeyId.replace(/key\/.*/, "key/other") }, {}]) {
      const { errors } = await plan({ aws: { bucket } }, "-refresh=false");
      expect(errors).toEqual([expect.stringContaining(`  set aws.bucket.kmsKeyId: ${kmsKeyId}\n`)]);
    }
  });

  test("plan: fails if the construct is removed, and says what to do", async () => {
    const { errors } = await plan({ isRemoved: true });
    expect(errors.join()).toMatch(/put_the_EtcdCluster_back.*deploy_it_with_preventDestroy_false/);
  });

  test("plan: fails for a renamed construct even without the lock, and with a new tag of the aspect", async () => {
    // This is the state of a cluster with preventDestroy: false, or from an earlier release.
    const state = "terraform -chdir=cdktf.out/stacks/platform state";
    await terminal.succeeds(`${state} rm $(${state} list | grep etcd_lock_)`);
    const { errors } = await plan({ id: "renamed", team: "other" }, "-refresh=false");
    expect(errors.join()).toContain("Member etcd-0 already has an instance");
    expect(errors.join()).not.toContain("different name");
  });
});
