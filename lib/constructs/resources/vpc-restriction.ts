import { DataAwsIamPolicyDocument } from "@cdktf/provider-aws/lib/data-aws-iam-policy-document";
import { DataAwsRouteTables } from "@cdktf/provider-aws/lib/data-aws-route-tables";
import { TerraformLocal, Token } from "cdktf";
import type { Construct } from "constructs";
import type { Aws, AwsCluster, AwsSubnet } from "../../cluster/cluster";
import type { Storage } from "./bucket";
import type { Network } from "./network";

/**
 * Adds an IAM policy document that denies access to the bucket from outside the VPC, in case a member's credentials are
 * stolen.
 *
 * @returns a map from a subnet's CIDR to the policy documents for its members' roles
 * @see https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-keys.html#condition-keys-sourcevpc
 */
export function addVpcRestrictions(
  scope: Construct,
  { aws }: AwsCluster,
  network: Network,
  storage: Storage,
): ReadonlyMap<string, string[]> {
  // Only requests through a VPC endpoint have `aws:SourceVpc`, so the policy requires a subnet with an S3 endpoint.
  const subnets = aws.network.subnets.filter((subnet) => canHaveEndpoint(subnet, aws));
  if (subnets.length === 0) return new Map();
  const policy = addVpcOnlyPolicy(scope, network, storage);
  return new Map(subnets.map((subnet) => [subnet.cidr, addEndpointRouteLookup(scope, subnet, aws, policy)]));
}

function canHaveEndpoint({ id }: AwsSubnet, aws: Aws): boolean {
  const { vpcId, routeTableIds } = aws.network;
  if (vpcId === undefined) return true;
  // Routes that the same stack creates cannot be looked up during the first plan.
  return routeTableIds.length > 0 && ![id, ...routeTableIds].some((value) => Token.isUnresolved(value));
}

function addVpcOnlyPolicy(
  scope: Construct,
  network: Network,
  { bucketArn }: Storage,
): DataAwsIamPolicyDocument {
  // A local value, for the reason given in bucket.ts.
  const vpcId = new TerraformLocal(scope, "vpc_id", network.vpcId).asString;
  return new DataAwsIamPolicyDocument(scope, "policy", {
    statement: [
      {
        sid: "BucketOnlyFromVpc",
        effect: "Deny",
        // KMS is not restricted, because its requests come from S3.
        actions: ["s3:*"],
        resources: [bucketArn, `${bucketArn}/*`],
        condition: [{ test: "StringNotEquals", variable: "aws:SourceVpc", values: [vpcId] }],
      },
    ],
  });
}

/**
 * Returns the IAM policy documents for the members in a subnet: the VPC-only `policy` if the subnet reaches S3 through
 * the cluster's gateway endpoint, and otherwise none. For an existing subnet, adds a route table lookup to find out.
 */
function addEndpointRouteLookup(
  scope: Construct,
  { id, cidr }: AwsSubnet,
  aws: Aws,
  policy: DataAwsIamPolicyDocument,
): string[] {
  if (id === undefined) return [policy.json];
  // An existing subnet may use a NAT gateway instead, so its route table has to be checked.
  const tables = new DataAwsRouteTables(scope, `routes_${cidr.replaceAll(/[./]/g, "-")}`, {
    filter: [
      { name: "association.subnet-id", values: [id] },
      { name: "route-table-id", values: [...aws.network.routeTableIds] },
    ],
  });
  // At most one, because a subnet has one route table.
  return Token.asList(
    `\${[for id in data.aws_route_tables.${tables.friendlyUniqueId}.ids : data.aws_iam_policy_document.${policy.friendlyUniqueId}.json]}`,
  );
}
