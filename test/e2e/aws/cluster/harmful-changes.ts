/** Edits of the definition: the plan must fail for those that would harm a running cluster, and only for those. */
import { expect, test } from "vitest";
import type { AwsState } from "../../../support/aws/aws-state";
import { instanceOf, MEMBERS, REGION, type Changes, type ClusterLife } from "../support/life";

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
    { members: named("etcd-0", "etcd-2", "etcd-1"), release: "3.9.0" },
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

  test("plan: fails if it would delete running or stopped members", async () => {
    const InstanceIds = [idOf("etcd-2")];
    await ec2("stop_instances", { InstanceIds });
    const { errors } = await life().with({ members: 1 }, () => life().synthAndPlan());
    await ec2("start_instances", { InstanceIds });
    for (const [member, status] of Object.entries({ "etcd-1": "running", "etcd-2": "stopped" })) {
      const volume = state().volumes.find(({ tags }) => tags["Name"] === `demo-${member}-data`);
      const error = errors
        .filter((text) => text.includes(`Member ${member} is no longer in the definition`))
        .join();
      expect(error).toContain(`its instance ${idOf(member)} is ${status}.`);
      expect(error).toContain(`would delete the instance and its data volume ${volume?.id}.`);
      expect(error).toContain("cdktf-etcd roll");
      expect(error).toContain("has termination protection");
    }
  });

  test.each(HARMFUL)("plan: fails if it would %s", async (_, edit, expected) => {
    const { errors } = await unprotected(edit, () => life().synthAndPlan());
    for (const text of expected) expect(errors.join()).toContain(text);
  });

  test("plan: fails if it would replace an instance with termination protection", async () => {
    // From 6.8 on, the provider stops the instance before the replacement fails.
    const { errors } = await life().with({ aws: { terminationProtection: false } }, () =>
      life().synthAndPlan("-replace=aws_instance.etcd-1_instance"),
    );
    expect(errors.join()).toContain("cannot be replaced while it has termination protection");
    expect(errors.join()).toContain(idOf("etcd-1"));
  });

  test("up: does not remove members if it cannot reach the cluster", async () => {
    expect(await up({ members: 1 })).toContain(
      "error: cannot remove etcd-1 and etcd-2: the members are not reachable",
    );
  });

  test("plan: uploads a new release, keeps the one that members run, and names what is outdated", async () => {
    const { release } = life().mirror;
    const next = release.replace(/\d+$/, "99");
    const edit = { release: next, settings: { quotaBackendBytes: "4GiB" } };
    const { actions, warnings } = await life().with(edit, () => life().synthAndPlan());
    const uploads = actions.filter((action) => action.includes("tarball_object"));
    expect(uploads).toEqual([expect.stringMatching(/^create .*-v3\.\d+\.99-linux-/)]);
    expect(warnings.join()).toContain(
      `Outdated: etcd-0, etcd-1, etcd-2 (etcd.release ${release} → ${next}, quotaBackendBytes 2GiB → 4GiB)`,
    );
  });
}
