import { DataAwsIamPolicyDocument } from "@cdktf/provider-aws/lib/data-aws-iam-policy-document";
import { DataAwsPrefixList } from "@cdktf/provider-aws/lib/data-aws-prefix-list";
import { DataAwsSubnet } from "@cdktf/provider-aws/lib/data-aws-subnet";
import { VpcEndpoint } from "@cdktf/provider-aws/lib/vpc-endpoint";
import type { ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import type { AwsCluster, AwsSubnet } from "../../cluster/cluster";
import type { Account } from "../account";
import { hclString } from "../hcl-string";
import type { ZoneChecks } from "../plan-checks/zone-checks";
import { tagsFor } from "../tags";
import type { Storage } from "./bucket";

/** A new or existing subnet in which members run, and the Terraform dependencies for resources in it. */
export interface MemberSubnet {
  readonly id: string;
  /** Zone in which the subnet was created. */
  readonly availabilityZone: string;
  /** Data sources that check that the subnet matches the definition. Resources in the subnet depend on them. */
  readonly checks: ITerraformDependable[];
  /** Routing resources, e.g. the S3 endpoint. Instances in the subnet depend on them, because they need S3 to boot. */
  readonly routes: ITerraformDependable[];
}

/** The VPC and the subnets of the members. */
export interface Network {
  readonly vpcId: string;
  subnet(definition: AwsSubnet): MemberSubnet;
  /**
   * IDs of the members' subnets, for users who want to place their own resources there. In a new VPC, Terraform
   * reserves the members' IP addresses before it creates a resource that uses these IDs.
   */
  readonly sharedSubnetIds: readonly string[];
  /** IDs of the subnets' route tables. In an existing VPC, only those that the definition lists. */
  readonly routeTableIds: readonly string[];
  /** ID of the prefix list for S3. */
  readonly s3PrefixListId: string;
}

/**
 * The cluster's network in an existing VPC. Looks up the subnets, and creates an S3 gateway endpoint if
 * `aws.network.routeTableIds` lists any route tables.
 */
export class ExistingNetwork extends Construct implements Network {
  readonly vpcId: string;
  readonly s3PrefixListId: string;
  readonly routeTableIds: readonly string[];
  readonly sharedSubnetIds: readonly string[];
  private readonly endpoint: VpcEndpoint | undefined;
  private readonly subnets: ReadonlyMap<string, DataAwsSubnet>;

  constructor(
    scope: Construct,
    id: string,
    cluster: AwsCluster,
    { vpcId, zoneChecks }: { vpcId: string; zoneChecks: ZoneChecks },
  ) {
    super(scope, id);
    const { subnets, routeTableIds } = cluster.aws.network;
    this.vpcId = vpcId;
    this.routeTableIds = routeTableIds;
    this.sharedSubnetIds = subnets.map(idOf);
    this.subnets = new Map(
      subnets.map((subnet, index) => [
        subnet.cidr,
        this.addSubnetLookup(`subnet_${index}`, subnet, zoneChecks),
      ]),
    );
    // No policy, because it would also apply to other clients that use these route tables.
    this.endpoint = routeTableIds.length === 0 ? undefined : addS3Endpoint(this, cluster);
    this.s3PrefixListId =
      this.endpoint?.prefixListId ??
      new DataAwsPrefixList(this, "s3_addresses", { name: s3ServiceName(cluster) }).id;
  }

  subnet(definition: AwsSubnet): MemberSubnet {
    const { cidr, availabilityZone } = definition;
    const found = this.subnets.get(cidr)!;
    const routes = this.endpoint === undefined ? [] : [this.endpoint];
    // Not the ID from the data source: if that was unknown during the plan, Terraform would replace the network
    // interfaces.
    return { id: idOf(definition), availabilityZone, checks: [found], routes };
  }

  /** Adds a data source that fails the plan if an existing subnet's zone, CIDR or VPC differs from the definition. */
  private addSubnetLookup(id: string, subnet: AwsSubnet, zoneChecks: ZoneChecks): DataAwsSubnet {
    const postcondition = (attribute: string, key: string, expected: string) => ({
      condition: `\${self.${attribute} == ${hclString(expected)}}`,
      errorMessage: `Subnet \${self.id} has the ${key} \${self.${attribute}}, but the definition has ${expected}. Fix ${key} or id in aws.network.subnets.`,
    });
    return new DataAwsSubnet(this, id, {
      id: idOf(subnet),
      lifecycle: {
        postcondition: [
          // These must match, because the members' addresses and volume zones are derived from the definition.
          postcondition("availability_zone", "availabilityZone", subnet.availabilityZone),
          postcondition("cidr_block", "cidr", subnet.cidr),
          {
            condition: `\${self.vpc_id == ${hclString(this.vpcId)}}`,
            errorMessage: `Subnet \${self.id} is in VPC \${self.vpc_id}, but the definition has ${this.vpcId}. Fix aws.network.`,
          },
          ...zoneChecks.instanceTypeConditions(subnet),
        ],
      },
    });
  }
}

function idOf({ id, cidr }: AwsSubnet): string {
  if (id === undefined) throw new TypeError(`the definition was not validated: no ID for the subnet ${cidr}`);
  return id;
}

/**
 * Adds a gateway endpoint for S3, which is free, to the route tables of a network.
 *
 * @param policy limits which buckets can be reached; see {@link addS3EndpointPolicy}
 */
export function addS3Endpoint(
  network: Construct & Pick<Network, "vpcId" | "routeTableIds">,
  cluster: AwsCluster,
  policy?: DataAwsIamPolicyDocument,
): VpcEndpoint {
  return new VpcEndpoint(network, "s3", {
    vpcId: network.vpcId,
    vpcEndpointType: "Gateway",
    serviceName: s3ServiceName(cluster),
    routeTableIds: [...network.routeTableIds],
    ...(policy === undefined ? {} : { policy: policy.json }),
    tags: tagsFor(cluster, `${cluster.name}-s3`),
  });
}

/** Returns the name of S3's VPC endpoint service and prefix list, e.g. `com.amazonaws.eu-west-1.s3`. */
function s3ServiceName({ aws }: AwsCluster): string {
  return `com.amazonaws.${aws.region}.s3`;
}

/**
 * Adds the policy document for the S3 VPC endpoint. By default, it allows only the cluster's bucket and the Amazon
 * Linux repositories, so that a member cannot copy data to a different bucket.
 */
export function addS3EndpointPolicy(
  scope: Construct,
  { bucketArn }: Storage,
  { aws }: AwsCluster,
  account: Account,
): DataAwsIamPolicyDocument {
  const everyone = [{ type: "*", identifiers: ["*"] }];
  const ownBucket = {
    sid: "OnlyTheBucketOfTheCluster",
    actions: ["s3:GetObject", "s3:PutObject", "s3:ListBucket", "s3:GetEncryptionConfiguration"],
    resources: [bucketArn, `${bucketArn}/*`],
  };
  // With `aws.rolePolicyArns`, this account's roles can reach all buckets, and only IAM policies limit the access.
  const anyBucket = { sid: "OnlyRolesOfThisAccount", actions: ["s3:*"], resources: ["*"] };

  return new DataAwsIamPolicyDocument(scope, "s3_policy", {
    statement: [
      {
        ...(aws.rolePolicyArns.length === 0 ? ownBucket : anyBucket),
        principals: everyone,
        condition: [{ test: "StringEquals", variable: "aws:PrincipalAccount", values: [account.id] }],
      },
      {
        // dnf sends no credentials. For the names of the buckets, see
        // https://github.com/aws-samples/data-perimeter-policy-examples/blob/main/service_owned_resources.md
        sid: "UpdatesOfAmazonLinux",
        principals: everyone,
        actions: ["s3:GetObject"],
        resources: [`al2023-repos-${aws.region}-de612dc2`, `al2023-${aws.region}`].map(
          (bucket) => `arn:${account.partition}:s3:::${bucket}/*`,
        ),
      },
    ],
  });
}
