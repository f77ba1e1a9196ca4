/**
 * A cluster on an emulated AWS, from the first deploy until it is destroyed, with the real cdktf, Terraform and AWS
 * provider. The tests share the cluster and run in order. test/constructs tests the synthesized stack, and
 * main-path.integration.test.ts boots the instances. CI runs the first deploy and the refusals, and
 * cluster.drills.ts runs all.
 */
import { createHash } from "node:crypto";
import { appendFile, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { MEMBER_TLS_FILES } from "../../../lib/cluster/pki-layout";
import { programs } from "../../../lib/rendering/programs";
import { existingResources, type AwsState } from "../../support/aws/aws-state";
import {
  boundaryArn,
  createBoundary,
  deployPolicy,
  shippedPolicy,
  UNTESTED_ACTIONS,
  UNTESTED_STATEMENTS,
} from "../../support/aws/deploy-policy";
import { ACCOUNT_ID } from "../../support/aws/emulator";
import { lastScreen } from "../../support/aws/shared-steps";
import { onlyInDrills } from "../../support/skip";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { Checkout } from "../../support/team-checkout";
import { STEP_MS } from "../../support/timeouts";
import { testHarmfulChanges } from "./cluster/harmful-changes";
import { testMemberAccess } from "./cluster/member-access";
import { alarmsOf, expectedAlarms, TOPIC, watchedInstances } from "./support/alarms";
import { evidenceOfPlan, plannedActions } from "./support/evidence";
import { ClusterLife, instanceIds, instanceOf, MEMBERS } from "./support/life";
import type { Evidence } from "./support/private-keys";
import { findPrivateKeys } from "./support/secrets";

let life: ClusterLife;
/** The AWS resources after the last deploy. */
let state: AwsState;
beforeAll(async () => {
  life = await ClusterLife.begin();
}, STEP_MS);
afterAll(() => life?.dispose(), STEP_MS);

describe("cluster on AWS", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  test("plan: fails if the certificates are missing", async () => {
    const { errors } = await life.synthAndPlan();
    expect(errors).toHaveLength(1);
    expect(errors[0]).toContain("Certificates of demo not found:\n  pki/demo/client-ca.crt\n");
    expect(errors[0]).toContain("To create them, run cdktf-etcd pki init. If demo is already deployed, copy");
  });

  test("up: creates the cluster, and fails because it cannot verify it", async () => {
    await life.pki("init");
    const { code, output } = await life.deploy();
    expect(code, output).toBe(3);
    expect(output).toMatch(/Apply complete! Resources: \d+ added, 0 changed, 0 destroyed/);
    expect(output).toContain("cluster demo on AWS is not verified: no member is reachable");
    expect(output.match(/^for production, /gm)).toHaveLength(5);
    expect(output).toContain("back up terraform.demo-aws.tfstate");
    expect(output).toContain("run `cdktf-etcd maintain` every night");
    for (const id of Object.values(instanceIds(await life.readBack())))
      expect(output).toMatch(
        new RegExp(`^  aws ec2 get-console-output .* --region eu-central-1 --instance-id ${id}$`, "m"),
      );
    state = await life.readBack();
  });

  test("instances: have the address, zone, user data and data volume of their member", async () => {
    for (const [index, member] of MEMBERS.entries()) {
      const instance = instanceOf(state, member);
      const privateIp = `10.40.${index}.10`;
      const availabilityZone = `eu-central-1${"abc"[index]}`;
      expect(instance).toMatchObject({
        privateIp,
        availabilityZone,
        publicIp: null,
        placementGroup: "etcd-demo",
      });
      expect(instance.metadataOptions).toMatchObject({ tokens: "required", hopLimit: 1 });
      expect(dataVolume(member)).toMatchObject({
        availabilityZone,
        encrypted: true,
        attachments: [{ instanceId: instance.id, device: "/dev/sdf" }],
      });
    }
    const { stdout } = await life.cli("render", "etcd-0");
    expect(instanceOf(state, "etcd-0").userData).toBe(stdout);
    expect(await readFile(join(await life.project.synth(), "etcd-0.cloud-init.yaml"), "utf8")).toBe(stdout);
  });

  test("interface endpoints: leave the addresses of current and later members free", () => {
    const endpoints = state.interfaces.filter(({ instanceId }) => instanceId === null);
    expect(endpoints).toHaveLength(2 * MEMBERS.length);
    for (const { privateIp } of endpoints) expect(privateIp).not.toMatch(/\.1[0-5]$/);
  });

  test("bucket: contains only the release, the programs and the members' files", async () => {
    const expected: Record<string, string> = { [life.mirror.key]: life.mirror.sha256 };
    for (const { name, content } of programs()) expected[`programs/${name}`] = sha256(content);
    for (const member of MEMBERS)
      expected[`members/${member}/data-volume`] = sha256(dataVolume(member)?.id ?? "");
    expect(objectHashes()).toEqual({ ...expected, ...(await tlsFileHashes()) });
    for (const object of state.buckets[0]?.objects ?? [])
      expect(object, object.key).toMatchObject({ encryption: "aws:kms", kmsKeyId: state.kmsKeys[0]?.arn });
    const rule = (Prefix: string, expiration: object = {}) => ({
      Status: "Enabled",
      Filter: { Prefix },
      NoncurrentVersionExpiration: { NoncurrentDays: 1, ...expiration },
    });
    expect(state.buckets[0]?.lifecycleRules).toMatchObject([
      rule("members/"),
      rule("clients/"),
      rule("backups/hourly.db.gz", { NewerNoncurrentVersions: 23 }),
      { ...rule("backups/daily/", { NoncurrentDays: 30 }), Expiration: { Days: 30 } },
      rule("backups/manual/"),
      rule("restore/"),
      { Status: "Enabled", AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 } },
    ]);
  });

  test("alarms: notify if data is missing, but never reboot for it, and count uploads of the hourly backup", async () => {
    const { emulator } = life.project;
    expect(await watchedInstances(emulator)).toEqual(expectedAlarms(instanceIds(state)));
    const notifies = { TreatMissingData: "breaching", AlarmActions: [TOPIC], OKActions: [TOPIC] };
    expect(await alarmsOf(emulator)).toMatchObject({
      "etcd-demo/etcd-0/status": { MetricName: "StatusCheckFailed", ...notifies },
      "etcd-demo/etcd-0/reboot": {
        MetricName: "StatusCheckFailed_Instance",
        TreatMissingData: "notBreaching",
        AlarmActions: ["arn:aws:automate:eu-central-1:ec2:reboot"],
      },
      "etcd-demo/backup": notifies,
    });
    const filter = { Bucket: state.buckets[0]?.name, Id: "hourly-backup" };
    expect(await emulator.response("s3", "get_bucket_metrics_configuration", filter)).toMatchObject({
      MetricsConfiguration: { Filter: { Prefix: "backups/hourly.db.gz" } },
    });
  });

  testMemberAccess(() => life);

  testHarmfulChanges(
    () => life,
    () => state,
  );

  describe("certificates", () => {
    const pki = (name: string): string => join(life.project.folder, "pki", name);

    onlyInDrills(() => {
      test("plan: has only the check that up could not run, and does not need private keys unless it uploads them", async () => {
        await life.define({});
        const checkout = await Checkout.first(life.project, "demo");
        await rename(pki("demo"), pki("right"));
        await checkout.succeeds(await documented("aws.md", /mkdir -p pki .*/));
        await life.project.synth();
        expect(await life.plan()).toEqual({
          isEmpty: false,
          actions: [expect.stringContaining("verify_endpoints")],
          warnings: [],
          errors: [],
        });
      });
    });

    test("plan: fails if the CA was replaced", async () => {
      await rm(pki("demo"), { recursive: true });
      await life.pki("init");
      const { errors } = await life.synthAndPlan();
      expect(errors.join("\n")).toContain("demo was deployed with a different CA than the one");
      expect(errors.join("\n")).toContain("client-ca.crt");
      expect(errors.join("\n")).toContain("peer-ca.crt");
    });
  });

  test("down --delete-backups: deletes nothing until a deploy has lifted the bucket's protection", async () => {
    await life.define({ aws: { terminationProtection: false } });
    const { code, output } = await life.with({ aws: { preventDestroy: false } }, () => life.destroy());
    expect(code, output).toBe(2);
    expect(output).toContain("still protected, so nothing was destroyed");
    expect((await life.readBack()).volumes).toEqual(state.volumes);
  });

  onlyInDrills(() => {
    /** Changes almost all resources. */
    let planned: Evidence[];

    test("deploy: changes tags, volumes, roles, certificates and CAs in place, and a data volume as documented", async () => {
      const pki = join(life.project.folder, "pki");
      const added = await readFile(join(pki, "demo", "client-ca.crt"));
      await rm(join(pki, "demo"), { recursive: true });
      await rename(join(pki, "right"), join(pki, "demo"));
      await life.pki("renew", "--all");
      await createBoundary(life.project.emulator);
      const permissionsBoundary = boundaryArn();
      const aws = {
        tags: { team: "platform" },
        terminationProtection: false,
        preventDestroy: false,
        permissionsBoundary,
        rolePath: "/platform/",
        dataVolume: { size: "30GiB" },
      };
      await life.define({ aws, settings: { heartbeatInterval: "150ms" } });
      planned = await evidenceOfPlan(life.project.terraform, await life.project.synth(), ["-refresh=false"]);
      expect(plannedActions(planned).filter((action) => !action.startsWith("update "))).toEqual([
        "delete and create terraform_data.verify_endpoints",
      ]);

      // Like the first step of a rotation.
      const cas = ["client-ca.crt", "peer-ca.crt"].map((name) => readFile(join(pki, "demo", name)));
      await life.project.write("pki/demo/previous-cas.crt", Buffer.concat(await Promise.all(cas)));
      await appendFile(join(pki, "demo", "client-ca.crt"), added);
      const command = await documented("recovery.md", /^terraform .* state rm [^]*?npx cdktf deploy .*$/m);
      const ec2 = (operation: string, parameters: Record<string, unknown>) =>
        life.project.emulator.response("ec2", operation, parameters);
      await ec2("modify_instance_attribute", {
        InstanceId: instanceOf(state, "etcd-1").id,
        DisableApiTermination: { Value: false },
      });
      await life.define({ postDeployCheck: false, auth: true });
      const { code, output } = await life.runPrinted(command);
      expect(code, output).toBe(0);
      expect(lastScreen(output)).toMatch(
        /cluster demo on AWS is not verified.*still off, enable.*`cdktf-etcd roll --cluster cluster.yaml`/,
      );
      // An instance with its attachment and its record are replaced.
      // Its volume is only added, and the check only destroyed.
      expect(output).toMatch(/Resources: 4 added, \d+ changed, 4 destroyed/);
      const before = state;
      const [oldVolume, brokenVolume] = [dataVolume("etcd-0"), dataVolume("etcd-1")];
      state = await life.readBack();
      expect(state.volumes).toContainEqual({ ...brokenVolume, attachments: [] });
      // AWS only deletes volumes that are not in use.
      await ec2("delete_volume", { VolumeId: brokenVolume?.id });
      state = await life.readBack();
      expect(dataVolume("etcd-1")?.attachments).toMatchObject([
        { instanceId: instanceOf(state, "etcd-1").id },
      ]);
      expect(dataVolume("etcd-0")).toMatchObject({ id: oldVolume?.id, sizeGiB: 30 });
      const { "etcd-1": _, ...others } = instanceIds(before);
      expect(instanceIds(state)).toMatchObject(others);
      expect(await watchedInstances(life.project.emulator)).toEqual(expectedAlarms(instanceIds(state)));
      for (const { tags } of [...state.instances, ...state.volumes])
        expect(tags).toMatchObject({ team: "platform" });
      for (const { terminationProtection } of state.instances) expect(terminationProtection).toBe(false);
      // Another path would replace the roles of running members.
      for (const role of state.roles) expect(role).toMatchObject({ path: "/", permissionsBoundary });
      expect(objectHashes()).toMatchObject(await tlsFileHashes());
      // Only the replaced instance has the new setting.
      expect(await life.deployedSettings("etcd-1")).toMatchObject({
        "etcd.settings.heartbeatInterval": "150ms",
      });
      expect(await life.deployedSettings("etcd-0")).toMatchObject({
        "etcd.settings.heartbeatInterval": "100ms",
      });
    });

    test("up: replaces no instance if it cannot reach the members, and fails for auth even without the check", async () => {
      const { code, output } = await life.deploy();
      expect(code, output).toBe(4);
      expect(output).toMatch(/auth was not applied.*\n.*`cdktf-etcd roll`/);
      expect(output).toMatch(
        /^etcd-0: replace its instance, CA certificates \w+ → \w+, heartbeatInterval 100ms → 150ms$/m,
      );
      expect(output).toContain(
        "the steps for etcd-0 and etcd-2 remain, because the members were not reachable: run `cdktf-etcd roll",
      );
      expect(instanceIds(await life.readBack())).toEqual(instanceIds(state));
    });

    test("roll: replaces no instance if connections are refused, as by a firewall", async () => {
      await life.project.shell("ip route add local 10.40.0.0/16 dev lo");
      const { output } = await life.cli("roll", "--yes", "--timeout", "1s");
      await life.project.shell("ip route del local 10.40.0.0/16 dev lo");
      expect(output).toContain("etcd-0: not replaced, because no quorum responds");
      // All members time out together. Without a quorum, none can be removed.
      expect(output.match(/get-console-output/g), output).toHaveLength(3);
      expect(output).not.toContain("member remove");
      expect(output.match(/only if the data is damaged.*\n.*\n.*/g)).toEqual([
        expect.stringMatching(/etcd-2 may still have data.*\n.*cdktf-etcd restore --from/),
      ]);
      expect(instanceIds(await life.readBack())).toEqual(instanceIds(state));
    });

    test("private keys: are not in any file, output or request", async () => {
      expect(await findPrivateKeys(life, state, planned)).toEqual([]);
    });
  });

  test("plan: fails if it would delete members that have lost their instances", async () => {
    const InstanceIds = ["etcd-1", "etcd-2"].map((member) => instanceOf(state, member).id);
    for (const InstanceId of InstanceIds)
      await life.project.emulator.response("ec2", "modify_instance_attribute", {
        InstanceId,
        DisableApiTermination: { Value: false },
      });
    await life.project.emulator.response("ec2", "terminate_instances", { InstanceIds });
    const { errors } = await life.with({ members: 1 }, () => life.synthAndPlan());
    expect(errors.join()).toContain("A member without an instance is no longer in the definition");
  });

  onlyInDrills(() => {
    test("destroy: needs --delete-backups, deletes all resources, and does not need the certificates", async () => {
      expect(Object.keys(objectHashes())).toEqual(
        expect.arrayContaining(["status/etcd-0/joined-demo", "backups/hourly.db.gz"]),
      );
      await life.define({ members: 1 });
      await rm(join(life.project.folder, "pki"), { recursive: true });
      expect((await life.cli("down", "--yes")).output).toMatch(/would delete 1 backup[^]*backup get/);
      const { code, output } = await life.destroy();
      expect(code, output).toBe(0);
      expect(life.mirror.server.requests.filter((path) => path === life.mirror.path)).toHaveLength(1);
      expect(existingResources(await life.readBack())).toEqual({});
      expect(await alarmsOf(life.project.emulator)).toEqual({});
      const Filters = [{ Name: "tag:etcd-cluster", Values: ["demo"] }];
      const { Snapshots } = await life.project.emulator.response("ec2", "describe_snapshots", { Filters });
      expect(Snapshots).toHaveLength(MEMBERS.length);
      expect(output).toContain("kept a snapshot of each deleted data volume");
    });

    test("docs/deploy-policy.json: allows these deploys except for roles without the boundary, and no more", async () => {
      const policy = await deployPolicy("demo");
      const untested = policy.Statement.filter(({ Sid }) => UNTESTED_STATEMENTS.includes(Sid));
      const expected = [...UNTESTED_ACTIONS, ...untested.flatMap(({ Action }) => Action)];
      const { missing, unused } = await life.project.emulator.comparePolicy(policy);
      // An administrator's first deploy had no boundary.
      const roles = MEMBERS.map(
        (member) => `arn:aws:iam::${ACCOUNT_ID}:role/etcd-demo-${member}-eu-central-1`,
      );
      expect(missing.toSorted()).toEqual(
        ["CreateRole", "PutRolePolicy"].flatMap((action) => roles.map((role) => `iam:${action} ${role}`)),
      );
      expect(unused.filter((action) => !expected.includes(action))).toEqual([]);
    });

    test("docs/plan-policy.json: allows all requests that read, but no change and no decryption", async () => {
      const { emulator } = life.project;
      const { missing: all } = await emulator.comparePolicy({ Statement: [] });
      const { missing } = await emulator.comparePolicy(await shippedPolicy("plan"));
      expect(missing).toContain("kms:Decrypt *");
      expect(missing).toEqual(all.filter((request) => !/^\w+:(Describe|Get|List)/.test(request)));
    });
  });
});

/** Returns commands from a page in docs/. */
async function documented(page: string, commands: RegExp): Promise<string> {
  return commands.exec(await readFile(join(__dirname, "../../../docs", page), "utf8"))?.[0] ?? "false";
}

const sha256 = (content: string | Buffer): string => createHash("sha256").update(content).digest("hex");

const dataVolume = (member: string) =>
  state.volumes.find(({ tags }) => tags["Name"] === `demo-${member}-data`);

function objectHashes(): Record<string, string> {
  const objects = state.buckets[0]?.objects ?? [];
  return Object.fromEntries(objects.map((object) => [object.key, object.sha256]));
}

/** Hashes of the project's certificates and keys, by object key. */
async function tlsFileHashes(): Promise<Record<string, string>> {
  const hashes: Record<string, string> = {};
  for (const member of MEMBERS)
    for (const name of MEMBER_TLS_FILES) {
      const folder = name.includes("-ca.") ? "pki/demo" : `pki/demo/members/${member}`;
      hashes[`members/${member}/${name}`] = sha256(await readFile(join(life.project.folder, folder, name)));
    }
  return hashes;
}
