import { rm } from "node:fs/promises";
import { homedir, tmpdir } from "node:os";
import { resolve } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import type { ClusterDefinition } from "../../lib/cluster/definition";
import { renderUserData } from "../../lib/rendering/member-files";
import { ALL_KEYS, aws, defaultCluster, REGION, VARIANTS } from "../support/definitions";
import { synthesize, type Synthesized } from "../support/synthesized";
import { temporaryFolder } from "../support/temporary-folder";
import { useProject } from "../support/use-project";
import { differences } from "./support/differences";

useProject();

const REPOSITORY = resolve(".");

/** Resources that do not support tags, and objects, which support only ten. */
const WITHOUT_TAGS = [
  "aws_ec2_subnet_cidr_reservation",
  "aws_iam_role_policy",
  "aws_iam_role_policy_attachment",
  "aws_kms_alias",
  "aws_route",
  "aws_route53_record",
  "aws_route_table_association",
  "aws_s3_bucket_lifecycle_configuration",
  "aws_s3_bucket_metric",
  "aws_s3_bucket_ownership_controls",
  "aws_s3_bucket_policy",
  "aws_s3_bucket_public_access_block",
  "aws_s3_bucket_server_side_encryption_configuration",
  "aws_s3_bucket_versioning",
  "aws_s3_object",
  "aws_volume_attachment",
  "terraform_data",
];

test("AwsStack: matches the snapshot for cluster.yaml", async () => {
  const cluster = defaultCluster("aws");
  const stack = await synthesize(cluster);
  const userData = cluster.members.map((member) => renderUserData(cluster, member));
  expect(stack.userData).toEqual(userData);
  await expect(userData[0]).toMatchFileSnapshot("__snapshots__/user-data.yaml");

  // A diff shows the changed lines of user data.
  expect(stack.text).toMatch(/^ +"etcd-0_user_data": \[\n +"#cloud-config",\n/m);
  const shortened = JSON.stringify(
    stack.json,
    (key, value: unknown) => {
      // The next test covers the other members.
      if (/^etcd-[12]_/.test(key)) return undefined;
      return key.endsWith("_user_data") ? "…" : value;
    },
    2,
  );
  await expect(`${shortened}\n`).toMatchFileSnapshot("__snapshots__/aws-default.tf.json");
});

test("AwsStack: the members differ only in name, address and zone", async () => {
  const { json } = await synthesize(defaultCluster("aws"));
  // This object carries the checks of the whole cluster's certificates.
  Reflect.deleteProperty(json.resource!["aws_s3_object"]!["etcd-0_data_volume"]!, "lifecycle");
  const groups = [json.locals, ...Object.values({ ...json.resource }), ...Object.values({ ...json.data })];
  const blocks = groups.flatMap((group) => Object.entries(group ?? {}));
  const [first, ...others] = ["a", "b", "c"].map((zone, index) => {
    // The test above compares the user data, which names all members.
    const own = blocks.filter(([name]) => name.startsWith(`etcd-${index}_`) && !name.endsWith("_user_data"));
    return JSON.stringify(own, undefined, 2)
      .replace(/"user data": "\w{8}"/, "HASH")
      .replaceAll(`etcd-${index}`, "NAME")
      .replaceAll(`10.40.${index}.10`, "ADDRESS")
      .replaceAll(`subnet_${index}`, "SUBNET")
      .replaceAll(`${REGION}${zone}`, "ZONE");
  });
  expect(first).toContain('"NAME_instance"');
  for (const other of others) expect(other).toBe(first);
});

/** A cluster of one member without tags, which would change every resource. */
function small({ members, etcd, ...definition }: Partial<ClusterDefinition>) {
  return aws({
    ...definition,
    members: Array.isArray(members) ? members.slice(0, 1) : 1,
    etcd: { release: "3.6.14", ...etcd },
    aws: { region: REGION, sessionManager: false, ...definition.aws, tags: {} },
  });
}

describe("AwsStack: changes compared to the defaults without Session Manager", () => {
  let defaults: Synthesized;
  beforeAll(async () => {
    defaults = await synthesize(small({}));
  });

  test.each(Object.entries(VARIANTS))("%s", async (name, definition) => {
    const changes = differences(defaults, await synthesize(small(definition)));
    await expect(changes).toMatchFileSnapshot(`__snapshots__/${name.replaceAll(/[ ,]+/g, "-")}.txt`);
  });
});

test.each([
  ["m7i.large", "amazon-linux-2023", "ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64"],
  ["m7g.large", "debian-12", "debian/release/12/latest/arm64"],
  ["a1.large", "debian-12", "debian/release/12/latest/arm64"],
  ["g5.xlarge", "debian-12", "debian/release/12/latest/amd64"],
  ["m7i.large", "debian-13", "debian/release/13/latest/amd64"],
  ["m7i.large", "ubuntu-22.04", "canonical/ubuntu/server/22.04/stable/current/amd64/hvm/ebs-gp2/ami-id"],
  ["m7g.large", "ubuntu-24.04", "canonical/ubuntu/server/24.04/stable/current/arm64/hvm/ebs-gp3/ami-id"],
] as const)("AwsStack: %s with %s uses the AMI of %s", async (instanceType, image, name) => {
  const stack = await synthesize(
    aws({ members: 1, aws: { region: REGION, instanceType, image, sessionManager: false } }),
  );
  expect(stack.data("aws_ssm_parameter")).toEqual({ ami: { name: `/aws/service/${name}` } });
});

test("AwsStack: all resources have the tags of the definition, the cluster and a name", async () => {
  const stack = await synthesize(aws(ALL_KEYS));
  for (const type of stack.types)
    for (const [name, resource] of Object.entries(stack.resources(type))) {
      const address = `${type}.${name}`;
      if (WITHOUT_TAGS.includes(type)) expect(resource, address).not.toHaveProperty("tags");
      else
        expect(resource["tags"], address).toMatchObject({
          team: "platform",
          "cost:center": "4711",
          "etcd-cluster": "demo",
          Name: expect.any(String) as string,
        });
    }
  // Objects support only ten tags, so default tags of the provider are disabled.
  for (const object of stack.all("aws_s3_object"))
    expect(object["override_provider"]).toEqual({ default_tags: { tags: {} } });
});

test.each(["every key", "existing VPC", "DNS names"] as const)(
  "AwsStack: does not depend on the project's folder: %s",
  async (variant) => {
    const cluster = aws(VARIANTS[variant]);
    const { text } = await synthesize(cluster);
    const [home, elsewhere] = [process.cwd(), temporaryFolder("elsewhere")];
    try {
      process.chdir(elsewhere);
      expect((await synthesize(cluster)).text).toBe(text);
    } finally {
      process.chdir(home);
      await rm(elsewhere, { recursive: true });
    }
    for (const folder of [home, tmpdir(), homedir(), REPOSITORY])
      expect(text).not.toMatch(new RegExp(`["' ]${folder}`));
  },
);
