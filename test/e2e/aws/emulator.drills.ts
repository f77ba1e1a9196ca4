/**
 * Errors that AWS returns but moto, on which the emulator is based, does not. The emulator adds them, so that tests
 * detect invalid deploys.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { AwsAnswer, AwsCall } from "../../support/aws/boto-session";
import { Emulator } from "../../support/aws/emulator";
import { makeRole } from "../../support/aws/test-role";
import { TestVpc } from "../../support/aws/test-vpc";
import { NetworkNamespace } from "../../support/network/network-namespace";

const REGION = "eu-west-1";
const ADDRESS = "10.41.0.10";
const BUCKET = "bucket-of-the-test";
const ARN = `arn:aws:s3:::${BUCKET}`;

let namespace: NetworkNamespace;
let emulator: Emulator;
beforeAll(async () => {
  namespace = await NetworkNamespace.create();
  emulator = await Emulator.start(namespace, REGION);
});
afterAll(() => namespace?.remove());

test("S3: deletes single versions and delete markers while versioning is suspended", async () => {
  const s3 = (operation: string, parameters = {}) =>
    emulator.response("s3", operation, { Bucket: "suspended", ...parameters });
  await s3("create_bucket", { CreateBucketConfiguration: { LocationConstraint: REGION } });
  await s3("put_bucket_versioning", { VersioningConfiguration: { Status: "Enabled" } });
  const versions = [await s3("put_object", { Key: "a" }), await s3("delete_object", { Key: "a" })];
  await s3("put_bucket_versioning", { VersioningConfiguration: { Status: "Suspended" } });
  for (const { VersionId } of versions) {
    expect(JSON.stringify(await s3("list_object_versions"))).toContain(VersionId);
    await s3("delete_objects", { Delete: { Objects: [{ Key: "a", VersionId }] } });
  }
  await s3("delete_bucket");
});

const codeOf = (answer: AwsAnswer): string => (answer.ok ? "allowed" : answer.code);

describe("EC2", () => {
  /** Parameters that the requests below share. */
  let ids: Record<
    "VpcId" | "SubnetId" | "InstanceId" | "NetworkInterfaceId" | "ImageId" | "otherZone" | "attached",
    string
  >;

  beforeAll(async () => {
    const vpc = await TestVpc.create(emulator, "10.41.0.0/16");
    const InstanceId = await vpc.launch({ address: ADDRESS });
    const DisableApiTermination = { Value: true };
    await emulator.response("ec2", "modify_instance_attribute", { InstanceId, DisableApiTermination });
    const volume = async (AvailabilityZone: string): Promise<string> =>
      String((await emulator.response("ec2", "create_volume", { AvailabilityZone, Size: 1 }))["VolumeId"]);
    const attached = await volume(`${REGION}a`);
    await emulator.response("ec2", "attach_volume", { InstanceId, VolumeId: attached, Device: "/dev/sdf" });
    const { Reservations } = await emulator.response("ec2", "describe_instances");
    const [{ Instances }] = Reservations as [{ Instances: [Record<"SubnetId" | "ImageId", string>] }];
    const { NetworkInterfaces } = await emulator.response("ec2", "describe_network_interfaces");
    const [{ NetworkInterfaceId }] = NetworkInterfaces as [{ NetworkInterfaceId: string }];
    const { SubnetId, ImageId } = Instances[0];
    const { Vpc } = await emulator.response("ec2", "create_vpc", { CidrBlock: "10.42.0.0/16" });
    ids = {
      VpcId: (Vpc as { VpcId: string }).VpcId,
      SubnetId,
      ImageId,
      InstanceId,
      NetworkInterfaceId,
      attached,
      otherZone: await volume(`${REGION}b`),
    };
  });

  const addInterface =
    (PrivateIpAddress: string) =>
    ({ SubnetId }: typeof ids) => ({ SubnetId, PrivateIpAddress });
  const launch =
    (changes: Readonly<Record<string, unknown>>) =>
    ({ ImageId, NetworkInterfaceId }: typeof ids) => {
      const NetworkInterfaces = [{ DeviceIndex: 0, NetworkInterfaceId }];
      return { ImageId, MinCount: 1, MaxCount: 1, NetworkInterfaces, ...changes };
    };
  const start =
    (InstanceType: string) =>
    ({ ImageId, SubnetId }: typeof ids) => {
      const Placement = { AvailabilityZone: `${REGION}a` };
      return { ImageId, SubnetId, InstanceType, MinCount: 1, MaxCount: 1, Placement };
    };
  const attach =
    (volume: "otherZone" | "attached") =>
    ({ InstanceId, [volume]: VolumeId }: typeof ids) => ({ InstanceId, VolumeId, Device: "/dev/sdg" });

  test.each<[string, string, (known: typeof ids) => Readonly<Record<string, unknown>>, string]>([
    ["an address in use", "create_network_interface", addInterface(ADDRESS), "InvalidIPAddress.InUse"],
    ["a reserved address", "create_network_interface", addInterface("10.41.0.3"), "InvalidParameterValue"],
    [
      "an address in another subnet",
      "create_network_interface",
      addInterface("10.42.0.9"),
      "InvalidParameterValue",
    ],
    ["a network interface in use", "run_instances", launch({}), "InvalidNetworkInterface.InUse"],
    [
      "an unknown placement group",
      "run_instances",
      launch({ Placement: { GroupName: "unknown" } }),
      "InvalidPlacementGroup.Unknown",
    ],
    ["an instance type that the zone does not have", "run_instances", start("a1.large"), "Unsupported"],
    [
      "an instance type without capacity",
      "run_instances",
      start("t3.2xlarge"),
      "InsufficientInstanceCapacity",
    ],
    ["more vCPUs than the quota", "run_instances", start("m7i.12xlarge"), "VcpuLimitExceeded"],
    [
      "a subnet in an unknown zone",
      "create_subnet",
      ({ VpcId }) => ({ VpcId, CidrBlock: "10.42.0.0/24", AvailabilityZone: `${REGION}d` }),
      "InvalidParameterValue",
    ],
    ["a volume in another zone", "attach_volume", attach("otherZone"), "InvalidVolume.ZoneMismatch"],
    ["a volume in use", "attach_volume", attach("attached"), "VolumeInUse"],
    [
      "the termination of a protected instance",
      "terminate_instances",
      ({ InstanceId }) => ({ InstanceIds: [InstanceId] }),
      "OperationNotPermitted",
    ],
  ])("refuses %s", async (_what, operation, parameters, code) => {
    expect(codeOf(await emulator.call({ service: "ec2", operation, parameters: parameters(ids) }))).toBe(
      code,
    );
  });
});

describe("policies", () => {
  let keyArn: string;
  beforeAll(async () => {
    const key = await emulator.response("kms", "create_key");
    keyArn = (key["KeyMetadata"] as { Arn: string }).Arn;
    const CreateBucketConfiguration = { LocationConstraint: REGION };
    await emulator.response("s3", "create_bucket", { Bucket: BUCKET, CreateBucketConfiguration });
    const encrypted = { ServerSideEncryption: "aws:kms", SSEKMSKeyId: keyArn };
    for (const [Key, options] of [
      ["own/a", {}],
      ["own/secret", encrypted],
      ["other/a", {}],
    ] as const)
      await emulator.response("s3", "put_object", { Bucket: BUCKET, Key, Body: Key, ...options });
  });

  const read = { Effect: "Allow", Action: "s3:GetObject", Resource: `${ARN}/own/*` };
  const decrypt = (context: string) => ({
    Effect: "Allow",
    Action: "kms:Decrypt",
    Resource: keyArn,
    Condition: { StringEquals: { "kms:EncryptionContext:aws:s3:arn": context } },
  });

  test.each<[string, () => readonly Readonly<Record<string, unknown>>[], readonly string[]]>([
    ["only what a statement allows", () => [read], ["own/a"]],
    ["an encrypted object with its key", () => [read, decrypt(`${ARN}/own/secret`)], ["own/a", "own/secret"]],
    [
      "no encrypted object if it may decrypt only a different one",
      () => [read, decrypt(`${ARN}/other/a`)],
      ["own/a"],
    ],
    [
      "nothing that a statement denies",
      () => [
        { ...read, Resource: `${ARN}/*` },
        { ...read, Effect: "Deny" },
      ],
      ["other/a"],
    ],
    [
      "nothing if the statement's condition is not met",
      () => [{ ...read, Condition: { StringEquals: { "aws:SecureTransport": "false" } } }],
      [],
    ],
  ])("a role may read %s", async (title, statements, expected) => {
    const role = title.replaceAll(/\W/g, "-");
    await makeRole(emulator, role, statements());
    const credentials = await emulator.roleCredentials(role);
    const readable: string[] = [];
    for (const Key of ["own/a", "own/secret", "other/a"]) {
      const call: AwsCall = { service: "s3", operation: "get_object", parameters: { Bucket: BUCKET, Key } };
      if (codeOf(await emulator.call({ ...call, credentials })) === "allowed") readable.push(Key);
    }
    expect(readable).toEqual(expected);
  });
});
