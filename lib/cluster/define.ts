import { DefinitionError, type Mistake } from "../common/errors";
import type { AwsCluster, Cluster } from "./cluster";
import { definitionSchema, type ClusterDefinition } from "./definition";
import { cloudInitKeys, type CloudInitDefinition } from "./definition-cloud-init";
import { resolve, resolveCloudInit, type KnownMembers } from "./resolve";
import { RULES } from "./rules";
import { mistakeAt, type DefinedIn } from "./rules/rule";
import { formatPath, schemaMistakes, valueAt, type PlacedMistake } from "./schema-issues";
import { readYaml } from "./yaml";

/**
 * Validates a definition given as an object and works out every address in it.
 *
 * @throws {DefinitionError} with all invalid values, or else all broken rules
 */
export function defineCluster(definition: ClusterDefinition & { readonly target: "aws" }): AwsCluster;
export function defineCluster(definition: ClusterDefinition): Cluster;
export function defineCluster(definition: ClusterDefinition): Cluster {
  const { cluster, mistakes } = examine(definition, "typescript");
  if (cluster === undefined) throw definitionError(mistakes);
  return cluster;
}

/** The error for a definition that is not in a file. */
export function definitionError(mistakes: readonly PlacedMistake[]): DefinitionError {
  return new DefinitionError(
    mistakes.map(({ path, message, remedy }) => ({ path: formatPath(path), message, remedy })),
  );
}

/**
 * A copy of the cluster with more additions to cloud-init.
 *
 * @throws {DefinitionError} with all mistakes in the additions
 */
export function withCloudInit(cluster: AwsCluster, cloudInit: CloudInitDefinition = {}): AwsCluster {
  const { name, target, aws } = cluster;
  const mistakes = schemaMistakes(definitionSchema, { name, target, aws: { region: aws.region, cloudInit } });
  if (mistakes.length > 0)
    throw definitionError(mistakes.map((one) => ({ ...one, path: one.path.slice(2) })));
  return {
    ...cluster,
    aws: { ...aws, cloudInit: resolveCloudInit(aws.cloudInit, cloudInitKeys.parse(cloudInit)) },
  };
}

/**
 * Validates the text of a `cluster.yaml`.
 *
 * @param file only named in the mistakes
 * @param localMembers members of existing local clusters, which keep their ports. @default - there are none
 * @param readMembers reads the file that `ssh.membersFrom` names. @default - the key is ignored
 * @throws {DefinitionError} with all invalid values, or else all broken rules, each with its line
 */
export function parseCluster(
  text: string,
  file: string,
  localMembers?: KnownMembers,
  readMembers?: (file: string) => unknown,
): Cluster {
  const source = readYaml(text, file);
  const from = valueAt(source.value, ["ssh", "membersFrom"]);
  const isImported = typeof from === "string" && from !== "" && readMembers !== undefined;
  if (isImported && valueAt(source.value, ["members"]) !== undefined)
    throw new DefinitionError([
      source.place(mistakeAt("members", "cannot be combined with ssh.membersFrom", "remove one of them")),
    ]);
  const place = (mistake: PlacedMistake): Mistake =>
    isImported && mistake.path[0] === "members"
      ? { ...mistake, file: from, path: `etcd_${formatPath(mistake.path)}` }
      : source.place(mistake);
  const { cluster, mistakes } = examine(
    isImported ? { ...(source.value as object), members: readMembers(from) } : source.value,
    "yaml",
    localMembers,
  );
  if (cluster === undefined) throw new DefinitionError(inFileOrder(mistakes.map(place)));
  return cluster;
}

/** Validates in two rounds: first all values, and if they are valid, all rules between them. */
export function examine(
  input: unknown,
  definedIn: DefinedIn,
  localMembers?: KnownMembers,
): { cluster: Cluster | undefined; mistakes: PlacedMistake[] } {
  const { success, data } = definitionSchema.safeParse(input);
  if (!success) return { cluster: undefined, mistakes: schemaMistakes(definitionSchema, input) };
  const mistakes = RULES.flatMap((rule) => [...rule(data, definedIn)]);
  return { cluster: mistakes.length === 0 ? resolve(data, localMembers) : undefined, mistakes };
}

function inFileOrder(mistakes: readonly Mistake[]): Mistake[] {
  return mistakes.toSorted((a, b) => (a.line ?? 0) - (b.line ?? 0) || (a.column ?? 0) - (b.column ?? 0));
}
