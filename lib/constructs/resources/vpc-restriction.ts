import { DataAwsIamPolicyDocument } from "@cdktf/provider-aws/lib/data-aws-iam-policy-document";
import { DataAwsRouteTables } from "@cdktf/provider-aws/lib/data-aws-route-tables";
import { TerraformLocal, Token } from "cdktf";
import type { Construct } from "constructs";
import type { Aws, AwsCluster, AwsSubnet } from "../../cluster/cluster";
import type { Storage } from "./bucket";
import type { Network } from "./network";

/**
 * Denies members' roles access to the bucket from outside the VPC, so that credentials that were stolen from a member
 * are useless elsewhere.
 *
 * Only requests through a VPC endpoint have `aws:SourceVpc`, so this is limited to subnets with an endpoint for S3. It
 * does not apply to KMS, because there the requests come from S3.
 *
 * @returns policy documents for the roles of members in a subnet, by its CIDR
 * @see https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-keys.html#condition-keys-sourcevpc
 */
export function addVpcRestrictions(
  scope: Construct,
  { aws }: AwsCluster,
  network: Network,
  storage: Storage,
): ReadonlyMap<string, string[]> {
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
        actions: ["s3:*"],
        resources: [bucketArn, `${bucketArn}/*`],
        condition: [{ test: "StringNotEquals", variable: "aws:SourceVpc", values: [vpcId] }],
      },
    ],
  });
}

/**
 * Returns `[policy.json]` if the subnet routes S3 traffic through the cluster's gateway endpoint, or else an empty
 * list. For an existing subnet, a data source checks the route table, because the subnet may use a NAT gateway instead.
 */
function addEndpointRouteLookup(
  scope: Construct,
  { id, cidr }: AwsSubnet,
  aws: Aws,
  policy: DataAwsIamPolicyDocument,
): string[] {
  if (id === undefined) return [policy.json];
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
