import { DefinitionError, type ValidationIssue } from "../common/errors";
import type { AwsCluster, Cluster } from "./cluster";
import { definitionSchema, type ClusterDefinition } from "./definition";
import { cloudInitKeys, type CloudInitDefinition } from "./definition-cloud-init";
import { resolve, resolveCloudInit, type KnownMembers } from "./resolve";
import { RULES } from "./rules";
import { issueAt, type DefinedIn } from "./rules/rule";
import { formatPath, schemaIssues, valueAt, type PlacedIssue } from "./schema-issues";
import { readYaml } from "./yaml";

/**
 * Validates a cluster definition given as an object, and returns it with defaults and member addresses filled in.
 *
 * @throws {DefinitionError} listing the invalid or conflicting values
 */
export function defineCluster(definition: ClusterDefinition & { readonly target: "aws" }): AwsCluster;
export function defineCluster(definition: ClusterDefinition): Cluster;
export function defineCluster(definition: ClusterDefinition): Cluster {
  const { cluster, issues } = examine(definition, "typescript");
  if (cluster === undefined) throw definitionError(issues);
  return cluster;
}

/**
 * Creates an error that lists a definition's validation issues by key path, e.g. `aws.region`, without line numbers.
 */
export function definitionError(issues: readonly PlacedIssue[]): DefinitionError {
  return new DefinitionError(
    issues.map(({ path, message, remedy }) => ({ path: formatPath(path), message, remedy })),
  );
}

/**
 * Returns a copy of the cluster with `cloudInit` merged into its `aws.cloudInit`.
 *
 * @throws {DefinitionError} with all invalid values in `cloudInit`
 */
export function withCloudInit(cluster: AwsCluster, cloudInit: CloudInitDefinition = {}): AwsCluster {
  const { name, target, aws } = cluster;
  const issues = schemaIssues(definitionSchema, { name, target, aws: { region: aws.region, cloudInit } });
  if (issues.length > 0) {
    throw definitionError(issues.map((issue) => ({ ...issue, path: issue.path.slice(2) })));
  }
  return {
    ...cluster,
    aws: { ...aws, cloudInit: resolveCloudInit(aws.cloudInit, cloudInitKeys.parse(cloudInit)) },
  };
}

/** Options of {@link parseCluster}. */
export interface ParseOptions {
  /** File name to show in error messages. The file is not read. @default "cluster.yaml" */
  readonly file?: string | undefined;
  /** Reads the list of members from the file named by `ssh.membersFrom`. @default - `ssh.membersFrom` is ignored */
  readonly readMembers?: ((file: string) => unknown) | undefined;
  /** @internal Looks up the members of an already deployed local cluster, so that they keep their ports. */
  readonly localMembers?: KnownMembers | undefined;
}

/**
 * Parses and validates the text of a `cluster.yaml`, and returns the cluster with defaults and addresses filled in.
 *
 * @throws {DefinitionError} listing the invalid or conflicting values, with their line numbers
 */
export function parseCluster(text: string, options: ParseOptions = {}): Cluster {
  const { file = "cluster.yaml", readMembers, localMembers } = options;
  const source = readYaml(text, file);

  const from = valueAt(source.value, ["ssh", "membersFrom"]);
  const isImported = typeof from === "string" && from !== "" && readMembers !== undefined;
  if (isImported && valueAt(source.value, ["members"]) !== undefined) {
    throw new DefinitionError([
      source.place(issueAt("members", "cannot be combined with ssh.membersFrom", "remove one of them")),
    ]);
  }

  const definition = isImported ? { ...(source.value as object), members: readMembers(from) } : source.value;
  const { cluster, issues } = examine(definition, "yaml", localMembers);
  if (cluster !== undefined) return cluster;

  const place = (issue: PlacedIssue): ValidationIssue =>
    isImported && issue.path[0] === "members"
      ? { ...issue, file: from, path: `etcd_${formatPath(issue.path)}` }
      : source.place(issue);
  throw new DefinitionError(inFileOrder(issues.map(place)));
}

/** Validates a definition, and returns either the cluster with its defaults filled in, or the issues found. */
export function examine(
  input: unknown,
  definedIn: DefinedIn,
  localMembers?: KnownMembers,
): { cluster: Cluster | undefined; issues: PlacedIssue[] } {
  const { success, data } = definitionSchema.safeParse(input);
  if (!success) return { cluster: undefined, issues: schemaIssues(definitionSchema, input) };
  // Rules that involve several values are checked only once each value is valid by itself.
  const issues = RULES.flatMap((rule) => [...rule(data, definedIn)]);
  // zod drops this key without an error.
  if (Object.hasOwn(valueAt(input, ["clients"]) ?? {}, "__proto__")) {
    issues.push(issueAt("clients.__proto__", "is not a valid name", "use a different name"));
  }
  return { cluster: issues.length === 0 ? resolve(data, localMembers) : undefined, issues };
}

function inFileOrder(issues: readonly ValidationIssue[]): ValidationIssue[] {
  return issues.toSorted((a, b) => (a.line ?? 0) - (b.line ?? 0) || (a.column ?? 0) - (b.column ?? 0));
}
