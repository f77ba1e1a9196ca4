import type { AwsDefinition } from "../../../../lib/cluster/definition";
import type { Emulator } from "../../../support/aws/emulator";

/** The bucket for Terraform's state. */
export const STATES = "states-of-the-team";

/** Creates what a team has before its first cluster: a VPC, a KMS key and a bucket. Returns the keys that use them. */
export async function prepareAccount(emulator: Emulator) {
  const create = async (operation: string, parameters: Record<string, unknown>) =>
    Object.values(await emulator.response("ec2", operation, parameters))[0] as Record<string, string>;
  const [cidr, availabilityZone] = ["10.9.1.0/24", `${emulator.region}b`];
  const { VpcId = "" } = await create("create_vpc", { CidrBlock: "10.9.0.0/16" });
  const subnet = { VpcId, CidrBlock: cidr, AvailabilityZone: availabilityZone };
  const { SubnetId = "" } = await create("create_subnet", subnet);
  const { RouteTableId = "" } = await create("create_route_table", { VpcId });
  await create("associate_route_table", { RouteTableId, SubnetId });
  const CreateBucketConfiguration = { LocationConstraint: emulator.region };
  await emulator.response("s3", "create_bucket", { Bucket: STATES, CreateBucketConfiguration });
  const { KeyMetadata } = await emulator.response("kms", "create_key");
  return {
    placement: "none",
    permissionsBoundary: "arn:aws:iam::aws:policy/PowerUserAccess",
    rolePath: "/platform/",
    clientAccess: { cidrs: ["10.9.0.0/16"] },
    network: {
      vpcId: VpcId,
      subnets: [{ id: SubnetId, cidr, availabilityZone }],
      routeTableIds: [RouteTableId],
    },
    bucket: { kmsKeyId: (KeyMetadata as { Arn: string }).Arn },
  } satisfies Partial<AwsDefinition>;
}
