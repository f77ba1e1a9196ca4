/** Edits of the definition: the plan must fail for those that would harm a running cluster, and only for those. */
import { expect, test } from "vitest";
import { areAllRun } from "../../support/skip";
import type { AwsState } from "../support/aws-state";
import { instanceOf, MEMBERS, REGION, type Changes, type ClusterLife } from "./life";

const UNPROTECTED = { preventDestroy: false, terminationProtection: false };
const KEY = `arn:aws:kms:${REGION}:123456789012:key/11111111-2222-3333-4444-555555555555`;
const named = (...names: string[]) => names.map((name) => ({ name }));
const subnets = (...zones: string[]) =>
  zones.map((zone, index) => ({ cidr: `10.40.${index}.0/24`, availabilityZone: `${REGION}${zone}` }));

/** Edits whose conditions are independent share a plan, which takes long. `up` creates the same plans. */
const HARMFUL: readonly [title: string, edit: Changes, errors: readonly string[]][] = [
  [
    "turn TLS off, shrink volumes, or move a subnet to another zone",
    { tls: false, aws: { dataVolume: { size: "10GiB" }, network: { subnets: subnets("a", "c", "b") } } },
    [
      "member etcd-1 was deployed with TLS, which cannot be changed",
      "member etcd-1 has a data volume of 20GiB, which cannot shrink to 10GiB",
      `member etcd-1 has its data in ${REGION}b, and cannot move`,
    ],
  ],
  [
    "reorder members, or skip a minor version",
    { members: named("etcd-0", "etcd-2", "etcd-1"), release: "3.8.0" },
    [
      "- { name: etcd-2, address: 10.40.2.10 }\n    - { name: etcd-1, address: 10.40.1.10 }",
      "etcd supports one minor version at a time",
    ],
  ],
  [
    "move the VPC, or return to an older minor version",
    { aws: { network: { cidr: "10.50.0.0/16" } }, release: "3.5.30" },
    ["Members cannot change their addresses", "the older etcd 3.5.30 cannot read its data"],
  ],
  [
    "encrypt the volumes with another key",
    { aws: { dataVolume: { kmsKeyId: KEY } } },
    ["would replace the instances of etcd-0, etcd-1, etcd-2 at the same time"],
  ],
];

const HARMLESS: Changes = {
  // Two more members, and the others in a different order with their addresses.
  members: [
    ...[2, 0, 1].map((index) => ({ name: `etcd-${index}`, address: `10.40.${index}.10` })),
    ...named("etcd-3", "etcd-4"),
  ],
  // The same value in another unit, and a default.
  settings: { quotaBackendBytes: "2048MiB", heartbeatInterval: "100ms" },
  aws: {
    ...UNPROTECTED,
    tags: { team: "platform" },
    dataVolume: { size: "30GiB", iops: 4000, finalSnapshot: false },
    rootVolume: { size: "16GiB" },
    clientAccess: { cidrs: ["10.40.0.0/16", "10.99.0.0/16"] },
    permissionsBoundary: "arn:aws:iam::aws:policy/PowerUserAccess",
  },
};

export function testHarmfulChanges(life: () => ClusterLife, state: () => AwsState): void {
  const ec2 = (operation: string, parameters: Record<string, unknown>) =>
    life().project.emulator.response("ec2", operation, parameters);
  const idOf = (member: string): string => instanceOf(state(), member).id;
  const protect = async (Value: boolean): Promise<void> => {
    for (const member of MEMBERS)
      await ec2("modify_instance_attribute", { InstanceId: idOf(member), DisableApiTermination: { Value } });
  };
  /** The conditions must not rely on the protections that the definition can turn off. */
  async function unprotected<T>(edit: Changes, use: () => Promise<T>): Promise<T> {
    await protect(false);
    const result = await life().with({ ...edit, aws: { ...UNPROTECTED, ...edit.aws } }, use);
    await protect(true);
    return result;
  }
  const up = (edit: Changes) =>
    unprotected(edit, async () => (await life().cli("up", "--yes", "--timeout", "1s")).output);

  test("plan: fails if it would delete running members", async () => {
    const { errors } = await life().with({ members: 1 }, () => life().synthAndPlan());
    for (const member of ["etcd-1", "etcd-2"]) {
      const volume = state().volumes.find(({ tags }) => tags["Name"] === `demo-${member}-data`);
      const error = errors
        .filter((text) => text.includes(`Member ${member} is no longer in the definition`))
        .join();
      expect(error).toContain(`its instance ${idOf(member)} is running.`);
      expect(error).toContain(`would delete the instance and its data volume ${volume?.id}.`);
      expect(error).toContain("cdktf-etcd roll --target aws");
      expect(error).toContain("has termination protection");
    }
  });

  if (areAllRun)
    test("plan: fails if it would delete members that are only stopped", async () => {
      const InstanceIds = ["etcd-1", "etcd-2"].map(idOf);
      await ec2("stop_instances", { InstanceIds });
      const { errors } = await life().plan("-refresh=false");
      await ec2("start_instances", { InstanceIds });
      expect(errors.join()).toContain(`its instance ${idOf("etcd-2")} is stopped. This deploy would delete`);
    });

  test.each(HARMFUL)("plan: fails if it would %s", async (_, edit, expected) => {
    const { errors } = await unprotected(edit, () => life().synthAndPlan());
    for (const text of expected) expect(errors.join()).toContain(text);
  });

  if (areAllRun)
    test("plan: fails if it would destroy the key of the backups, even if the definition names this key", async () => {
      const bucket = { kmsKeyId: state().kmsKeys[0]?.arn };
      const { errors } = await life().with({ aws: { bucket } }, () => life().synthAndPlan());
      expect(errors.join()).toMatch(
        /aws.bucket.kmsKeyId cannot be changed[^]*\n {2}remove aws.bucket.kmsKeyId\n/,
      );
    });

  test("plan: fails if it would replace an instance with termination protection", async () => {
    // From 6.8 on, the provider stops the instance before the replacement fails.
    const { errors } = await life().with({ aws: { terminationProtection: false } }, () =>
      life().synthAndPlan("-replace=aws_instance.etcd-1_instance"),
    );
    expect(errors.join()).toContain("cannot be replaced while it has termination protection");
    expect(errors.join()).toContain(idOf("etcd-1"));
  });

  if (areAllRun)
    test("up: names a free address for a renamed member", async () => {
      expect(await up({ members: named("etcd-0", "other", "etcd-2") })).toContain(
        "- { name: other, address: 10.40.1.8 }",
      );
    });

  test("up: does not remove members if it cannot reach the cluster", async () => {
    expect(await up({ members: 1 })).toContain(
      "error: cannot remove etcd-1 and etcd-2: the members are not reachable",
    );
  });

  if (areAllRun)
    test("plan: accepts harmless edits without a warning", async () => {
      const { actions, ...plan } = await life().with(HARMLESS, async () => {
        await life().pki("init");
        return life().synthAndPlan();
      });
      expect(plan).toMatchObject({ errors: [], warnings: [] });
      expect(
        actions.filter((action) => /^(delete|replace) aws_(instance|ebs|network_int)/.test(action)),
      ).toEqual([]);
    });

  test("plan: uploads a new release, keeps the one that members run, and names what is outdated", async () => {
    const { release } = life().mirror;
    const next = release.replace(/\d+$/, "99");
    const edit = { release: next, settings: { quotaBackendBytes: "4GiB" } };
    const { actions, warnings } = await life().with(edit, () => life().synthAndPlan());
    const uploads = actions.filter((action) => action.includes("tarball_object"));
    expect(uploads).toEqual([expect.stringMatching(/^create .*-v3\.\d+\.99-linux-/)]);
    expect(warnings.join()).toContain(
      `Member etcd-1 is outdated: etcd.release ${release} → ${next}, quotaBackendBytes 2GiB → 4GiB.`,
    );
  });
}
