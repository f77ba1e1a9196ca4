import {
  Aspects,
  dependable,
  TerraformResource,
  Token,
  type ITerraformDependable,
  type TerraformProvider,
} from "cdktf";
import type { Construct } from "constructs";
import type { AwsCluster } from "../cluster/cluster";
import { definitionError, examine } from "../cluster/define";
import type {
  AwsDefinition,
  ClusterDefinition,
  EtcdDefinition,
  MemberDefinition,
} from "../cluster/definition";
import { issueAt } from "../cluster/rules/rule";
import {
  describeUnknownKey,
  isRecord,
  placeOf,
  VALID_KEYS,
  valueAt,
  type PlacedIssue,
} from "../cluster/schema-issues";
import { DefinitionError } from "../common/errors";
import { providerRegion } from "./provider";

interface DeployProps {
  /**
   * The `AwsProvider` for all resources of the cluster. Set it if the stack has clusters in several regions or
   * accounts.
   * @default - the stack's `AwsProvider` without an alias
   */
  readonly provider?: TerraformProvider | undefined;
  /**
   * Resources or modules to add to `depends_on` of each of the cluster's resources. Data sources are excluded, because
   * Terraform must read them while planning.
   * @default []
   */
  readonly dependsOn?: readonly ITerraformDependable[] | undefined;
}

/** Props of {@link EtcdCluster}: the keys of `cluster.yaml` that have an effect on AWS. */
export interface EtcdClusterProps
  extends
    DeployProps,
    Pick<ClusterDefinition, "name" | "tls" | "auth" | "clients" | "learners" | "postDeployCheck"> {
  /** Number of members (1 to 7), or a list of members. @default 3 */
  readonly members?: number | readonly Pick<MemberDefinition, "name" | "address">[] | undefined;
  /** etcd's release and settings. @default - the newest pinned 3.7 release, with default settings */
  readonly etcd?: EtcdProps | undefined;
  /** Instances, network, volumes, bucket, names and tags. @default - a new VPC in the provider's region */
  readonly aws?: AwsProps | undefined;
}

/** The `etcd` section of `cluster.yaml` as construct props, without the keys that have no effect on AWS. */
export interface EtcdProps extends Omit<
  EtcdDefinition,
  "backup" | "clientPort" | "peerPort" | "listenOnAllInterfaces" | "dataDir"
> {
  /** `false` disables the hourly backups. @default - the last 24 are kept, and one per day for 30 days */
  readonly backup?: false | undefined;
}

/** The `aws` section of `cluster.yaml` as construct props. It has no `state`, because your stack sets the backend. */
export interface AwsProps extends Omit<AwsDefinition, "region" | "state"> {
  /** AWS region, e.g. `eu-central-1`. It must be the provider's region. @default - the provider's region */
  readonly region?: string | undefined;
}

/** Props of {@link EtcdCluster} for a definition that is already validated, e.g. one parsed from `cluster.yaml`. */
export interface ValidatedClusterProps extends DeployProps {
  /** The result of `defineCluster` or `parseCluster`. */
  readonly cluster: AwsCluster;
}

/** Keys of `cluster.yaml` that the `EtcdCluster` construct does not accept as props. */
export const OMITTED_KEYS = [
  "target",
  "local",
  "ssh",
  "aws.state",
  "etcd.backup.folder",
  "etcd.backup.maxDiskPercent",
  "etcd.backup.copyCommand",
  "members[].sshHost",
  "members[].hostKey",
  "members[].clientAddress",
  "etcd.clientPort",
  "etcd.peerPort",
  "etcd.listenOnAllInterfaces",
  "etcd.dataDir",
];

const isOmitted = (place: string): boolean => OMITTED_KEYS.some((key) => `${place}.`.startsWith(`${key}.`));

/**
 * Validates the props, and returns the cluster that they define.
 *
 * @throws {DefinitionError} with all errors in the props
 */
export function clusterOf(scope: Construct, props: EtcdClusterProps | ValidatedClusterProps): AwsCluster {
  if (typeof props !== "object") throw new DefinitionError([{ path: "name", message: "is missing" }]);
  const { provider, dependsOn = [], ...definition } = props;
  const issues: PlacedIssue[] = [];

  const isDependable = (value: unknown): boolean => isRecord(value) && "fqn" in value;
  if (!Array.isArray(dependsOn) || !dependsOn.every(isDependable)) {
    issues.push(issueAt("dependsOn", "must be a list of resources, data sources or modules"));
  }

  const cluster = "cluster" in definition ? definition.cluster : define(scope, definition, provider, issues);
  if ("cluster" in definition) {
    const otherKeys = Object.keys(definition).filter((key) => key !== "cluster");
    issues.push(...otherKeys.map((key) => issueAt(key, "cannot be combined with cluster", "remove it")));
  }

  if (cluster !== undefined && issues.length === 0) return cluster;
  throw definitionError(issues);
}

/**
 * Converts the props of `EtcdCluster` to a validated cluster definition, with the provider's region as the default for
 * `aws.region`. Appends validation errors to `issues`.
 */
function define(
  scope: Construct,
  { aws = {}, ...definition }: EtcdClusterProps,
  provider: TerraformProvider | undefined,
  issues: PlacedIssue[],
): AwsCluster | undefined {
  const region = valueAt(aws, ["region"]) ?? providerRegion(scope, provider);
  const input = { ...definition, aws: isRecord(aws) ? { ...aws, region } : aws };
  const { cluster, issues: found } = examine({ ...input, target: "aws" }, "typescript");

  const indexes = Array.isArray(input.members) ? [...input.members.keys()] : [];
  const places = OMITTED_KEYS.flatMap((place) =>
    place.includes("[]") ? indexes.map((index) => place.replace("[]", `.${index}`)) : [place],
  );
  const omitted = places.map(omittedKeyIssue).filter(({ path }) => valueAt(input, path) !== undefined);

  const others = found.filter(({ path }) => !isOmitted(placeOf(path)));
  issues.push(...omitted, ...others.map((issue) => forProps(issue, input)));
  return cluster as AwsCluster | undefined;
}

function omittedKeyIssue(place: string): PlacedIssue {
  if (place !== "aws.state") return issueAt(place, "has no effect on AWS", "remove it");

  const remedy = "add a backend to the stack: new S3Backend(this, { bucket, key, region, encrypt: true })";
  return issueAt(place, "is not supported by the construct: the state belongs to the stack", remedy);
}

/** Rewords a validation error for users of the construct, whose props differ from the keys of `cluster.yaml`. */
function forProps(issue: PlacedIssue, input: unknown): PlacedIssue {
  const { path, atKey } = issue;
  const place = placeOf(path);

  if (place === "aws.region" && valueAt(input, path) === undefined) {
    return issueAt(
      place,
      "is missing, and the stack has no AwsProvider yet whose region is known during synthesis",
      'create new AwsProvider(this, "aws", { region: "eu-central-1" }) before the cluster, or set aws.region',
    );
  }
  if (place.startsWith("etcd.backup")) {
    return issueAt("etcd.backup", "must be false (no backups) or omitted (hourly backups)");
  }
  if (/^aws\.network.*cidr$/.test(place) && Token.isUnresolved(valueAt(input, path))) {
    return { ...issue, remedy: "write the range itself: synthesis computes the members' addresses from it" };
  }

  // The keys of a client are the same as in `cluster.yaml`.
  if (!atKey || path[0] === "clients") return issue;
  const keys = new Map(VALID_KEYS).set("", [...VALID_KEYS.get("")!, "provider", "dependsOn"]);
  for (const [parent, all] of keys) {
    const supported = all.filter((key) => !isOmitted(placeOf([parent, key])));
    keys.set(parent, supported);
  }
  return { path, atKey, ...describeUnknownKey(String(path.at(-1)), placeOf(path.slice(0, -1)), keys) };
}

/** Adds `dependsOn` to the `depends_on` of each Terraform resource in `scope`, including resources added later. */
export function addDependencies(scope: Construct, dependsOn: DeployProps["dependsOn"] = []): void {
  if (dependsOn.length === 0) return;
  const added = dependsOn.map(dependable);
  Aspects.of(scope).add({
    visit: (node) => {
      // `depends_on` would defer data sources until apply, but deployed-members.ts needs them during the plan.
      if (TerraformResource.isTerraformResource(node)) {
        node.dependsOn = [...new Set([...(node.dependsOn ?? []), ...added])];
      }
    },
  });
}
