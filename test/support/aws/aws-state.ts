/**
 * The resources in the emulated AWS, without terminated instances and the default resources of an account. Prefix lists
 * of AWS services are included.
 */
import type { Emulator } from "./emulator";

export type Tags = Readonly<Record<string, string>>;

export interface PolicyDocument {
  readonly Version: string;
  readonly Statement: readonly PolicyStatement[];
}

/** A policy in IAM's format, in which a list of one can be a single value. */
interface PolicyStatement {
  readonly Sid?: string;
  readonly Effect: "Allow" | "Deny";
  readonly Principal?: unknown;
  readonly Action?: string | readonly string[];
  readonly Resource?: string | readonly string[];
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, string | readonly string[]>>>>;
}

export interface AwsInstance {
  readonly id: string;
  readonly state: string;
  readonly imageId: string;
  readonly instanceType: string;
  /** `x86_64` or `arm64`. */
  readonly architecture: string;
  /** `2026-11-23T22:55:18Z` */
  readonly launchTime: string;
  readonly privateIp: string | null;
  readonly publicIp: string | null;
  readonly availabilityZone: string;
  readonly placementGroup: string | null;
  readonly subnetId: string | null;
  readonly interfaceIds: readonly string[];
  readonly profileArn: string | null;
  readonly metadataOptions: {
    readonly endpoint: string;
    readonly tokens: string;
    readonly hopLimit: number;
    readonly instanceTags: string;
  };
  readonly terminationProtection: boolean;
  /** Decoded and uncompressed. */
  readonly userData: string | null;
  /** In base64, as it was sent. */
  readonly userDataBase64: string | null;
  readonly devices: readonly {
    readonly name: string;
    readonly volumeId: string;
  }[];
  readonly tags: Tags;
}

export interface AwsInterface {
  readonly id: string;
  readonly macAddress: string;
  readonly privateIp: string;
  readonly publicIp: string | null;
  readonly subnetId: string;
  readonly availabilityZone: string;
  readonly instanceId: string | null;
  readonly securityGroupIds: readonly string[];
}

export interface AwsVolume {
  readonly id: string;
  readonly sizeGiB: number;
  readonly encrypted: boolean;
  readonly availabilityZone: string;
  readonly attachments: readonly { readonly instanceId: string; readonly device: string }[];
  readonly tags: Tags;
}

export interface AwsSecurityGroup {
  readonly id: string;
  readonly name: string;
  readonly vpcId: string;
  readonly rules: readonly AwsSecurityGroupRule[];
}

/** The source or destination is one of `cidr`, `securityGroupId` and `prefixListId`. */
export interface AwsSecurityGroupRule {
  readonly id: string;
  readonly direction: "ingress" | "egress";
  /** `-1` for all protocols. */
  readonly protocol: string;
  readonly fromPort: number | null;
  readonly toPort: number | null;
  readonly description: string | null;
  readonly cidr: string | null;
  readonly securityGroupId: string | null;
  readonly prefixListId: string | null;
}

export interface AwsSubnet {
  readonly id: string;
  readonly vpcId: string;
  readonly cidr: string;
  readonly availabilityZone: string;
}

export interface AwsRouteTable {
  readonly id: string;
  readonly vpcId: string;
  /** The main route table, for subnets without their own. */
  readonly isMain: boolean;
  readonly subnetIds: readonly string[];
  readonly routes: readonly { readonly destination: string; readonly target: string }[];
}

export interface AwsVpcEndpoint {
  readonly id: string;
  readonly type: "Gateway" | "Interface";
  readonly service: string;
  readonly vpcId: string;
  readonly routeTableIds: readonly string[];
}

/** Addresses of an AWS service. */
export interface AwsPrefixList {
  readonly id: string;
  /** `com.amazonaws.eu-central-1.s3` */
  readonly name: string;
  readonly cidrs: readonly string[];
}

export interface AwsBucket {
  readonly name: string;
  readonly objects: readonly AwsObject[];
  /** In the format of S3. */
  readonly lifecycleRules: readonly Readonly<Record<string, unknown>>[];
}

interface AwsObject {
  readonly key: string;
  /** Hash of the content, in hexadecimal. */
  readonly sha256: string;
  readonly encryption: string | null;
  readonly kmsKeyId: string | null;
}

export interface AwsRole {
  readonly name: string;
  readonly path: string;
  /** ARN of a policy. */
  readonly permissionsBoundary: string | null;
  readonly trustPolicy: PolicyDocument;
}

export interface AwsKmsKey {
  readonly arn: string;
  readonly aliases: readonly string[];
}

export interface AwsHostedZone {
  readonly id: string;
  readonly name: string;
  readonly isPrivate: boolean;
  readonly vpcIds: readonly string[];
  /** Without NS and SOA records. */
  readonly records: readonly {
    readonly name: string;
    readonly type: string;
    readonly ttlSeconds: number | null;
    readonly values: readonly string[];
  }[];
}

export interface AwsState {
  readonly instances: readonly AwsInstance[];
  readonly interfaces: readonly AwsInterface[];
  readonly volumes: readonly AwsVolume[];
  readonly securityGroups: readonly AwsSecurityGroup[];
  readonly vpcs: readonly { readonly id: string; readonly cidr: string }[];
  readonly subnets: readonly AwsSubnet[];
  readonly routeTables: readonly AwsRouteTable[];
  readonly vpcEndpoints: readonly AwsVpcEndpoint[];
  readonly prefixLists: readonly AwsPrefixList[];
  readonly internetGateways: readonly { readonly id: string; readonly vpcIds: readonly string[] }[];
  readonly natGateways: readonly { readonly id: string; readonly subnetId: string }[];
  readonly elasticIps: readonly { readonly id: string }[];
  readonly placementGroups: readonly {
    readonly name: string;
    readonly strategy: string;
    readonly tags: Tags;
  }[];
  readonly buckets: readonly AwsBucket[];
  readonly roles: readonly AwsRole[];
  readonly instanceProfiles: readonly {
    readonly id: string;
    readonly name: string;
    readonly arn: string;
    readonly roleNames: readonly string[];
  }[];
  /** Without keys that are scheduled for deletion. */
  readonly kmsKeys: readonly AwsKmsKey[];
  readonly hostedZones: readonly AwsHostedZone[];
}

/**
 * Reads all resources through the API.
 *
 * @param leftOut types that are not read, to save time
 */
export async function readBack(
  emulator: Emulator,
  leftOut: readonly (keyof AwsState)[] = [],
): Promise<AwsState> {
  return (await emulator.response("all", "read_back", { left_out: leftOut })) as unknown as AwsState;
}

/** Returns only types that have resources, so that `{}` is an empty account. */
export function existingResources({
  prefixLists: _always,
  ...kinds
}: AwsState): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(kinds).filter(([, resources]) => resources.length > 0));
}
