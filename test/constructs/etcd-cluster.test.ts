import { IamRole } from "@cdktf/provider-aws/lib/iam-role";
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, DefaultTokenResolver, StringConcat, TerraformStack, Token, Tokenization } from "cdktf";
import { describe, expect, test } from "vitest";
import { DefinitionError, ensurePki, EtcdCluster, type EtcdClusterProps } from "../../lib";
import { aws, EXISTING_VPC, REGION, TLS } from "../support/definitions";
import { Synthesized, type Attributes } from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

const MINIMAL: EtcdClusterProps = { name: "locks", tls: false, aws: { region: REGION } };
const SUBNET = { id: "subnet-0123456789abcdefa", availabilityZone: "eu-central-1a" };

/** A stack of a user's own CDKTF app. */
function userStack(region = REGION): TerraformStack {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region });
  return stack;
}

describe("EtcdCluster in a user's stack", () => {
  test("exposes references to its resources", () => {
    const stack = userStack();
    const etcd = new EtcdCluster(stack, "etcd", MINIMAL);
    const resolve = (value: string): unknown =>
      Tokenization.resolve(value, { scope: stack, resolver: new DefaultTokenResolver(new StringConcat()) });
    expect(resolve(etcd.securityGroupId)).toMatch(
      /^\$\{aws_security_group\.etcd_security_group_members_[0-9A-F]{8}\.id\}$/,
    );
    expect(resolve(etcd.vpcId)).toMatch(/^\$\{aws_vpc\.etcd_network_vpc_[0-9A-F]{8}\.id\}$/);
    expect(etcd.subnetIds.map(resolve)).toEqual(
      [0, 1, 2].map((index) =>
        expect.stringMatching(
          // Other resources in the subnet depend on the reservation, so that they do not get a member's address.
          new RegExp(
            `^\\$\\{aws_ec2_subnet_cidr_reservation\\.etcd_network_subnet_${index}_members_.*\\.subnet_id\\}$`,
          ),
        ),
      ),
    );
    expect(etcd.routeTableIds.map(resolve)).toEqual([
      expect.stringMatching(/^\$\{aws_route_table\.etcd_network_member_routes_[0-9A-F]{8}\.id\}$/),
    ]);
    expect(resolve(etcd.bucketName)).toMatch(
      /^\$\{aws_s3_bucket\.etcd_storage_bucket_[0-9A-F]{8}\.bucket\}$/,
    );
    const { locals = {} } = Synthesized.of(stack).json;
    const valueOf = (local: string): unknown => locals[String(resolve(local)).slice("${local.".length, -1)];
    expect(valueOf(etcd.bucketArn)).toMatch(/^\$\{aws_s3_bucket\.\w+\.arn\}$/);
    expect(valueOf(etcd.bucketKeyArn)).toMatch(/^\$\{aws_kms_key\.\w+\.arn\}$/);
    const member = etcd.instances.get("etcd-1");
    expect(resolve(member?.volume.id ?? "")).toContain("aws_ebs_volume.etcd_members_etcd-1_");
    expect(resolve(member?.networkInterface.id ?? "")).toContain(
      "aws_network_interface.etcd_members_etcd-1_",
    );
    expect(resolve(member?.instance.id ?? "")).toMatch(
      /^\$\{aws_instance\.etcd_members_etcd-1_instance_[0-9A-F]{8}\.id\}$/,
    );
    expect(resolve(member?.role.name ?? "")).toMatch(
      /^\$\{aws_iam_role\.etcd_members_etcd-1_role_[0-9A-F]{8}\.name\}$/,
    );
  });

  test("accepts references to other resources", () => {
    const stack = userStack();
    const [key, subnet] = ["aws_kms_key.shared.arn", "aws_subnet.shared.id"].map((reference) =>
      Token.asString({ resolve: () => `\${${reference}}` }),
    );
    const { network } = EXISTING_VPC.aws;
    new EtcdCluster(stack, "etcd", {
      ...MINIMAL,
      aws: {
        ...EXISTING_VPC.aws,
        network: { ...network, subnets: [{ ...network!.subnets![0]!, id: subnet }] },
        dataVolume: { kmsKeyId: key },
      },
    });
    const synthesized = Synthesized.of(stack);
    for (const volume of synthesized.all("aws_ebs_volume"))
      expect(volume["kms_key_id"]).toBe("${aws_kms_key.shared.arn}");
    expect(synthesized.text).toContain("${aws_subnet.shared.id}");
  });

  test("can be used twice in a stack", () => {
    const stack = userStack();
    new EtcdCluster(stack, "locks", MINIMAL);
    new EtcdCluster(stack, "discovery", { ...MINIMAL, name: "discovery", members: 5 });
    const synthesized = Synthesized.of(stack);
    const alone = userStack();
    new EtcdCluster(alone, "locks", MINIMAL);
    expect(synthesized.all("aws_instance")).toHaveLength(8);
    expect(synthesized.all("aws_vpc")).toHaveLength(2);
    expect(
      Object.keys(synthesized.resources("terraform_data")).filter((id) => id.includes("verify")),
    ).toHaveLength(2);
    const messages = Object.values(synthesized.json.check ?? {}).map(
      ({ assert }) => assert[0]?.error_message,
    );
    expect(messages).toEqual(
      Array(2).fill(expect.stringContaining("cdktf-etcd roll --stack cdktf.out/stacks/")),
    );
    expect(Object.values(synthesized.json.output ?? {}).map(({ value }) => value)).toMatchObject(
      ["discovery", "locks"].flatMap((name): unknown[] => [
        expect.stringContaining("aws_s3_bucket"),
        { name },
        expect.stringContaining("http://10.40.0.10:2379,"),
        expect.stringContaining("etcd-0=http://10.40.0.10:2380,"),
        `npx cdktf-etcd verify --stack '${name}=cdktf.out/stacks/platform'`,
      ]),
    );
    // The second cluster does not change the first one.
    expect(synthesized.resources("aws_instance")).toMatchObject(
      Synthesized.of(alone).resources("aws_instance"),
    );
  });

  test("rejects two clusters with the same name in a region", () => {
    const stack = userStack();
    for (const id of ["blue", "green"]) new EtcdCluster(stack, id, MINIMAL);
    expect(() => Synthesized.of(stack)).toThrow(
      "[platform/green] the stack has another cluster with the name locks in eu-central-1",
    );
  });

  test("requires a supported version of the AWS provider, whatever the bindings require", () => {
    const stack = userStack();
    new EtcdCluster(stack, "etcd", MINIMAL);
    new AwsProvider(stack, "other_region", { region: "eu-west-1", alias: "other" });
    const { terraform } = Synthesized.of(stack).json as unknown as {
      terraform: { required_providers: { aws: { version: string } } };
    };
    expect(terraform.required_providers.aws.version).toMatch(
      /^>= 5\.100\.0, < 6\.67\.0, != 6\.22\.0, .*!= 6\.57\.0$/,
    );
  });

  test("ignores the tags of volumes that are in use if the provider has default tags, because plans would never be empty", () => {
    const ignored = (stack: TerraformStack): unknown => {
      new EtcdCluster(stack, "etcd", MINIMAL);
      const [instance] = Synthesized.of(stack).all("aws_instance");
      return (instance?.["lifecycle"] as { ignore_changes: string[] }).ignore_changes.at(-1);
    };
    expect(ignored(userStack())).toBe('volume_tags["Name"]');
    const stack = new TerraformStack(new App(), "tagged");
    new AwsProvider(stack, "aws", { region: REGION, defaultTags: [{ tags: { team: "platform" } }] });
    expect(ignored(stack)).toBe("volume_tags");
  });

  test("uses the domains of the AWS European Sovereign Cloud", () => {
    const stack = userStack("eusc-de-east-1");
    new EtcdCluster(stack, "etcd", { ...MINIMAL, aws: { region: "eusc-de-east-1" } });
    const { json } = Synthesized.of(stack);
    expect(JSON.stringify(json.locals)).toContain(".s3.{REGION}.amazonaws.eu");
    const policies = JSON.stringify(json.data?.["aws_iam_policy_document"]);
    // IAM rejects ec2.amazonaws.eu.
    expect(policies.match(/"ec2\.[^"]*"/g)).toEqual(['"ec2.amazonaws.com"']);
    expect(policies).toContain('"s3.eusc-de-east-1.amazonaws.com"');
  });

  test("accepts a validated cluster", () => {
    const cluster = aws({ ...EXISTING_VPC, tls: false });
    const etcd = new EtcdCluster(userStack(), "etcd", { cluster });
    expect(etcd.cluster).toMatchObject(cluster);
    expect(etcd.vpcId).toBe("vpc-0123456789abcdef0");
    expect(etcd.subnetIds).toEqual(["subnet-0123456789abcdefa"]);
    expect(etcd.routeTableIds).toEqual([]);
  });

  test("grantClient: only the application's role can read the certificate and key", () => {
    const stack = userStack();
    const etcd = new EtcdCluster(stack, "etcd", { name: "locks", aws: { region: REGION } });
    const role = new IamRole(stack, "role", { assumeRolePolicy: "{}" });
    const { caUrl, certUrl, keyUrl } = etcd.grantClient("checkout", role);
    expect(() => etcd.grantClient("checkout", "other")).toThrow("the client checkout already has a role");
    const synthesized = Synthesized.of(stack);
    const keys = synthesized.all("aws_s3_object").map(({ key }) => String(key));
    const files = ["ca.crt", "client.crt", "client.key"].map((name) => `clients/checkout/${name}`);
    expect(keys).toEqual(expect.arrayContaining(files));
    expect([caUrl, certUrl, keyUrl]).toEqual(files.map((key) => `s3://${etcd.bucketName}/${key}`));
    const policies = synthesized
      .all("aws_iam_role_policy")
      .filter((policy) => policy["role"] === "${aws_iam_role.role.name}");
    expect(policies).toHaveLength(1);
    const statements = JSON.stringify(synthesized.json.data?.["aws_iam_policy_document"]);
    expect(statements.match(/[^"]*\/clients\/[^"]*/g)).toEqual(
      Array(2).fill(expect.stringMatching(/\/clients\/checkout\/\*$/)),
    );
  });

  test.each([
    ["*", "app", "a client name must"],
    ["../etcd-0", "app", "a client name must"],
    ["app", "arn:aws:iam::111122223333:role/app", "the name of an IAM role is required"],
    ["operator", "app", "operator is reserved"],
    ["root", "app", "root is reserved"],
    ["etcd-1", "app", "etcd-1 is reserved"],
    ["app", "${aws_iam_role.app.arn}", "the name of an IAM role is required"],
  ])("grantClient: rejects client %s with role %s", (client, role, message) => {
    const etcd = new EtcdCluster(userStack(), "etcd", { name: "locks", aws: { region: REGION } });
    expect(() => etcd.grantClient(client, role)).toThrow(message);
  });

  test("grantClient: needs certificates that cdktf-etcd manages", () => {
    const etcd = new EtcdCluster(userStack(), "etcd", MINIMAL);
    expect(() => etcd.grantClient("checkout", "checkout-role")).toThrow(
      "locks has no certificates: its definition sets tls: false",
    );
  });

  test("postDeployCheck: false replaces the check at the end of a deploy with a warning", () => {
    const stack = userStack();
    new EtcdCluster(stack, "etcd", { ...MINIMAL, postDeployCheck: false });
    const { text, json } = Synthesized.of(stack);
    expect(text).not.toContain("--post-deploy");
    expect(JSON.stringify(json.output)).toContain("cluster locks on AWS is not verified");
  });

  const zones = (names: readonly string[]) => ({
    region: "eu-central-1",
    network: {
      subnets: names.map((availabilityZone, index) => ({ availabilityZone, cidr: `10.40.${index}.0/24` })),
    },
  });
  const [ONE_ZONE, TWO_ZONES] = [zones(["eu-central-1a"]), zones(["eu-central-1a", "eu-central-1b"])];
  test.each([
    ["plain HTTP", {}, 1],
    ["mutual TLS", { tls: TLS }, 0],
    ["five members in two zones", { tls: TLS, members: 5, aws: TWO_ZONES }, 1],
    ["three members in one zone", { tls: TLS, aws: ONE_ZONE }, 1],
    ["one member", { tls: TLS, members: 1 }, 0],
    ["two members", { tls: TLS, members: 2 }, 1],
    ["four members, two of them in one zone", { tls: TLS, members: 4 }, 2],
  ])("%s: has the expected number of warnings", (_, props, warnings) => {
    const etcd = new EtcdCluster(userStack(), "etcd", { ...MINIMAL, ...props });
    expect(etcd.node.metadata.filter(({ type }) => type === "@cdktf/warn")).toHaveLength(warnings);
  });

  test("warns with the size that hourly backups need, if the data volume is smaller", () => {
    const warnings = (size: `${number}GiB`, backup?: false): unknown[] => {
      const etcd = { settings: { quotaBackendBytes: "7GiB" }, backup } as const;
      const aws = { region: REGION, dataVolume: { size } };
      const { node } = new EtcdCluster(userStack(), "etcd", { ...MINIMAL, tls: TLS, etcd, aws });
      return node.metadata.filter(({ type }) => type === "@cdktf/warn").map(({ data }) => String(data));
    };
    expect(warnings("31GiB")).toEqual([expect.stringContaining("Increase aws.dataVolume.size to 32GiB")]);
    expect(warnings("32GiB")).toEqual([]);
    expect(warnings("14GiB", false)).toEqual([]);
  });

  test("refuses to synthesize as HCL, which would lack checks", () => {
    const stack = userStack();
    new EtcdCluster(stack, "etcd", MINIMAL);
    expect(() => void stack.toHclTerraform()).toThrow("does not support HCL");
  });
});

describe("certificates", () => {
  const MANAGED = { name: "locks", aws: { region: REGION } };

  /** The errors in certificates that the plan will report. */
  function unusable(props: EtcdClusterProps): string {
    const stack = userStack();
    new EtcdCluster(stack, "etcd", props);
    const locals = Object.entries(Synthesized.of(stack).json.locals ?? {});
    return (
      JSON.stringify(locals.find(([name]) => name.startsWith("etcd_unusable_certificates_per_file"))) ?? ""
    );
  }

  test("are not required for synthesis", async () => {
    const synthesize = (): Synthesized => {
      const stack = userStack();
      const etcd = new EtcdCluster(stack, "etcd", MANAGED);
      expect(etcd.endpoints[0]).toBe("https://10.40.0.10:2379");
      expect(etcd.node.metadata.filter(({ type }) => type === "@cdktf/warn")).toEqual([]);
      return Synthesized.of(stack);
    };
    const without = synthesize();
    await ensurePki(aws(MANAGED));
    // The commands need a cluster.yaml.
    expect(JSON.stringify(without.json)).toContain("pki init --stack cdktf.out/stacks/");
    expect(JSON.stringify(without.json)).not.toMatch(/run `?cdktf-etcd (pki|up)/);
    const complete = synthesize();
    expect(Object.keys(complete.resources("aws_s3_object"))).toEqual(
      Object.keys(without.resources("aws_s3_object")),
    );
    const objects = complete.all("aws_s3_object");
    // Seven blocks for each member, and one each for the CAs, the programs and the tarballs.
    expect(objects).toHaveLength(3 * 7 + 3);
    const withoutLifecycle = (all: readonly Attributes[]) => all.map((one) => ({ ...one, lifecycle: {} }));
    expect(withoutLifecycle(objects)).toEqual(withoutLifecycle(without.all("aws_s3_object")));
  });

  test("that have expired fail the plan", async () => {
    await ensurePki(aws(MANAGED));
    expect(unusable(MANAGED)).toBe("");
    const name = "expired";
    await ensurePki(aws({ name }), { now: days(-35 - 1825) });
    expect(unusable({ ...MANAGED, name })).toMatch(/server\.crt expired on[^]*pki init --stack/);
  });

  test("that expire soon cause a warning", async () => {
    const name = "old";
    await ensurePki(aws({ name }), { now: days(5 - 1825) });
    const etcd = new EtcdCluster(userStack(), "etcd", { ...MANAGED, name });
    const warnings = etcd.node.metadata
      .filter(({ type }) => type === "@cdktf/warn")
      .map(({ data }) => String(data));
    expect(warnings).toContainEqual(
      expect.stringMatching(/server\.crt expires in \d+ days.*pki renew etcd-0 --stack/),
    );
    expect(unusable({ ...MANAGED, name })).toBe("");
  });

  const days = (count: number): Date => new Date(Date.now() + count * 86_400_000);
});

describe("invalid props", () => {
  function issues(props: object): readonly string[] {
    try {
      new EtcdCluster(userStack(), "etcd", props as EtcdClusterProps);
    } catch (error) {
      if (error instanceof DefinitionError)
        return error.issues.map(({ file, path, message }) => `${file ?? ""}${path}: ${message}`);
      throw error;
    }
    throw new Error("no error");
  }

  test("fail with all errors", () => {
    const found = issues({
      name: "Locks",
      members: 8,
      etcd: { release: "3.6", settings: { heartbeatInterval: "1s", electionTimeout: "2sec" } },
      aws: { region: "eu-central-1", instancetype: "m7g.large", dataVolume: { size: "4608MiB" } },
    });
    const paths = [
      "name",
      "members",
      "etcd.release",
      "etcd.settings.electionTimeout",
      "aws.instancetype",
      "aws.dataVolume.size",
    ];
    for (const path of paths)
      expect(found).toContainEqual(expect.stringMatching(new RegExp(`^${path.replaceAll(".", "\\.")}: `)));
    expect(found).toHaveLength(paths.length);
  });

  test("fail for aws.state, which must be configured in the stack", () => {
    expect(issues({ ...MINIMAL, aws: { region: REGION, state: { bucket: "states" } } })).toEqual([
      "aws.state: is not supported by the construct: the state belongs to the stack",
    ]);
  });

  test("fail for a CIDR that is a reference", () => {
    const network = {
      vpcId: "vpc-0123456789abcdef0",
      subnets: [{ ...SUBNET, cidr: Token.asString({ resolve: () => "" }) }],
    };
    expect(issues({ ...MINIMAL, aws: { ...EXISTING_VPC.aws, network } })).toEqual([
      expect.stringMatching(
        /^aws\.network\.subnets\[0\]\.cidr: must be an IPv4 range like .*, got a reference, whose value is only known during the deploy$/,
      ),
    ]);
  });
});
