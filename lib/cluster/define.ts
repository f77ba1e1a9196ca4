import { DefinitionError, type Mistake } from "../common/errors";
import { TARGETS, type AwsCluster, type Cluster, type DefaultTarget, type Target } from "./cluster";
import { definitionSchema, type ClusterDefinition } from "./definition";
import type { CloudInitDefinition } from "./definition-cloud-init";
import { resolve, resolveCloudInit, type KnownMembers } from "./resolve";
import { RULES } from "./rules";
import { mistakeAt, type DefinedIn, type Rule } from "./rules/rule";
import {
  formatPath,
  isRecord,
  overlaps,
  placeOf,
  schemaMistakes,
  valueAt,
  type Path,
  type PlacedMistake,
} from "./schema-mistakes";
import { readYaml } from "./yaml";

/**
 * Validates a definition given as an object and works out every address in it.
 *
 * @throws {DefinitionError} with all mistakes at once
 */
export function defineCluster(definition: ClusterDefinition & { readonly target: "aws" }): AwsCluster;
export function defineCluster(definition: ClusterDefinition, target?: Target): Cluster;
export function defineCluster(
  definition: ClusterDefinition,
  target: Target = targetOf(definition) ?? "aws",
): Cluster {
  const { cluster, mistakes } = examine(definition, target, "typescript");
  if (cluster === undefined) {
    throw new DefinitionError(
      mistakes.map(({ path, message, remedy }) => ({ path: formatPath(path), message, remedy })),
    );
  }
  return cluster;
}

/**
 * A copy of the cluster with more additions to cloud-init.
 *
 * @throws {DefinitionError} with all mistakes in the additions
 */
export function withCloudInit(cluster: AwsCluster, cloudInit: CloudInitDefinition = {}): AwsCluster {
  const { name, aws } = cluster;
  const mistakes = schemaMistakes({ name, aws: { region: aws.region, cloudInit } });
  if (mistakes.length > 0) {
    throw new DefinitionError(
      mistakes.map(({ path, message, remedy }) => ({ path: formatPath(path.slice(2)), message, remedy })),
    );
  }
  return { ...cluster, aws: { ...aws, cloudInit: resolveCloudInit(aws.cloudInit, cloudInit) } };
}

/**
 * Validates the text of a `cluster.yaml`.
 *
 * @param file only named in the mistakes
 * @param target wins over the definition's own
 * @param localMembers members of existing local clusters, which keep their ports. @default - there are none
 * @param readMembers reads the file that `ssh.membersFrom` names. @default - the key is ignored
 * @throws {DefinitionError} with all mistakes at once, each with its line
 */
export function parseCluster(
  text: string,
  file: string,
  target: Target | undefined,
  defaultTarget: DefaultTarget,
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
    target ?? targetOf(source.value) ?? resolveDefault(defaultTarget, source.value),
    "yaml",
    localMembers,
  );
  if (cluster === undefined) throw new DefinitionError(inFileOrder(mistakes.map(place)));
  return cluster;
}

export function examine(
  input: unknown,
  target: Target,
  definedIn: DefinedIn,
  localMembers?: KnownMembers,
): { cluster: Cluster | undefined; mistakes: PlacedMistake[] } {
  const ofSchema = schemaMistakes(input);
  // The rules also check the valid part of a definition with invalid values, so that one run reports all mistakes.
  const parsed = definitionSchema.safeParse(ofSchema.length === 0 ? input : withoutInvalidValues(input));
  const ofRules = parsed.success
    ? RULES.filter((rule) => canCheck(rule, ofSchema)).flatMap((rule) => [
        ...rule.check(parsed.data, target, definedIn),
      ])
    : [];
  const mistakes = [...ofSchema, ...ofRules.filter((mistake) => !isAtInvalidValue(mistake, ofSchema))];
  return {
    cluster: parsed.success && mistakes.length === 0 ? resolve(parsed.data, target, localMembers) : undefined,
    mistakes,
  };
}

function canCheck({ needs = [] }: Rule, mistakes: readonly PlacedMistake[]): boolean {
  const wrong = mistakes.filter(({ atKey }) => !atKey).map(({ path }) => placeOf(path));
  return !needs.some((need) => wrong.some((place) => overlaps(need, place)));
}

/** Whether a rule reports a value that the schema has already refused, or its placeholder. */
function isAtInvalidValue({ path }: PlacedMistake, mistakes: readonly PlacedMistake[]): boolean {
  return mistakes.some((known) => !known.atKey && known.path.every((key, index) => key === path[index]));
}

function targetOf(value: unknown): Target | undefined {
  return TARGETS.find((known) => known === valueAt(value, ["target"]));
}

function resolveDefault(target: DefaultTarget, definition: unknown): Target {
  if (target !== "remote-first") return target;
  return (["aws", "ssh"] as const).find((key) => valueAt(definition, [key]) !== undefined) ?? "local";
}

function inFileOrder(mistakes: readonly Mistake[]): Mistake[] {
  return mistakes.toSorted((a, b) => (a.line ?? 0) - (b.line ?? 0) || (a.column ?? 0) - (b.column ?? 0));
}

/** Each round removes an invalid value or the mapping around it; no key is nested more deeply than this. */
const MAX_ROUNDS = 10;

/**
 * Placeholders for invalid values of required keys and for list items, so that the mapping or list around them can
 * still be checked. Rules do not see them, because each rule lists the keys that it `needs`.
 */
const PLACEHOLDERS: Readonly<Record<string, (index: number) => unknown>> = {
  name: () => "unnamed",
  "members[]": () => ({}),
  "members[].name": (index) => `unnamed-${index}`,
  "learners[]": (index) => `unnamed-learner-${index}`,
  "tls.extraNames[]": () => "unnamed",
  "aws.region": () => "us-east-1",
  "aws.network.subnets[]": () => ({}),
  "aws.network.subnets[].cidr": (index) => `10.0.${index}.0/24`,
  "aws.network.subnets[].availabilityZone": () => "us-east-1a",
  // Reserved for documentation, so no definition contains these addresses. https://www.rfc-editor.org/rfc/rfc5737
  "aws.clientAccess.cidrs[]": (index) => `192.0.2.${index % 256}/32`,
  "aws.clientAccess.securityGroupIds[]": (index) => `sg-${String(index).padStart(8, "0")}`,
  "aws.metricsAccess.cidrs[]": () => "192.0.2.0/32",
  "aws.metricsAccess.securityGroupIds[]": () => "sg-00000000",
  "aws.network.routeTableIds[]": (index) => `rtb-${String(index).padStart(8, "0")}`,
};

/**
 * A copy of `input` without invalid values, so that the rules can check the rest; undefined if nothing valid is left.
 */
function withoutInvalidValues(input: unknown): unknown {
  const copy = copyOf(input);
  if (!isRecord(copy)) return undefined;
  const tried = new Set<string>();
  for (let round = 0; round < MAX_ROUNDS; round += 1) {
    const mistakes = schemaMistakes(copy);
    if (mistakes.length === 0) return copy;
    for (const { path } of mistakes) {
      const target = firstUntried(path, tried);
      tried.add(idOf(target));
      removeValue(copy, target);
    }
  }
  return undefined;
}

/** Undefined for typed props that cannot be copied, e.g. because they contain a function. */
function copyOf(input: unknown): unknown {
  try {
    return structuredClone(input);
  } catch {
    return undefined;
  }
}

/** The value itself, or the mapping around it if removing the value did not help (a required key is missing). */
function firstUntried(path: Path, tried: ReadonlySet<string>): Path {
  return path.length > 0 && tried.has(idOf(path)) ? firstUntried(path.slice(0, -1), tried) : path;
}

function idOf(path: Path): string {
  return JSON.stringify(path);
}

function removeValue(root: Record<PropertyKey, unknown>, path: Path): void {
  const key = path.at(-1);
  const parent = valueAt(root, path.slice(0, -1));
  if (key === undefined || !isRecord(parent)) return;
  const place = placeOf(path);
  const placeholder = Object.hasOwn(PLACEHOLDERS, place) ? PLACEHOLDERS[place] : undefined;
  if (placeholder !== undefined)
    parent[key] = placeholder(path.find((step) => typeof step === "number") ?? 0);
  else Reflect.deleteProperty(parent, key);
}
