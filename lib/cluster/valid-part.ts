/** Finds a deployed cluster with a definition that has mistakes. The result must never be deployed. */
import { CdktfEtcdError } from "../common/errors";
import { DEFAULT_TARGET, type Cluster, type Target } from "./cluster";
import { examine, targetOf } from "./define";
import { definitionSchema } from "./definition";
import { resolve } from "./resolve";
import { intendedPlaces, isRecord, overlaps, placeOf, valueAt, type Path } from "./schema-mistakes";
import { readYaml } from "./yaml";

interface Sources {
  /** Takes precedence over the definition's target. */
  readonly target: Target | undefined;
  /** Reads the file that `ssh.membersFrom` names. */
  readonly readMembers: (file: string) => unknown;
  /** The members that the last `up` recorded on this machine; undefined if there is no record. */
  readonly recordedMembers: (name: string, target: Target) => unknown;
}

/** Groups of keys that are used if they have no mistake. */
const OPTIONAL_KEYS = [
  ["tls"],
  ["learners"],
  ["local.etcdPath"],
  ["etcd.downloadBaseUrl"],
  ["etcd.release", "etcd.sha256"],
  ["etcd.backup"],
];

const STATE_KEYS = ["aws.state.bucket", "aws.state.key", "aws.state.region"];

/** @returns undefined if a mistake affects which cluster is meant, or where it is */
export function parseValidPart(text: string, sources: Sources): Cluster | undefined {
  const { value, unreadable } = readBlocks(text);
  const target = sources.target ?? targetOf(value) ?? DEFAULT_TARGET;
  const at = (place: string): unknown => valueAt(value, place.split("."));
  const from = at("ssh.membersFrom");
  if (typeof from === "string")
    value["members"] = "members" in value ? undefined : importMembers(from, sources);

  const wrong = examine(value, target, "yaml").mistakes.flatMap(({ path, atKey }) => {
    if (!atKey) return [placeOf(path)];
    remove(value, path);
    if (placeOf(path).startsWith("aws.state.")) return ["aws.state"];
    return intendedPlaces(path).filter((place) => at(place) === undefined);
  });
  const isWrong = (place: string): boolean =>
    wrong.some((other) => overlaps(place, other)) ||
    (at(place) === undefined && hasKey(place === "target" ? text : unreadable, place.split(".").at(-1)!));

  const { name } = value;
  if (typeof name !== "string" || isWrong("name")) return undefined;
  if (sources.target === undefined && isWrong("target")) return undefined;
  const part: Record<string, Record<string, unknown>> = { etcd: {}, local: {} };
  const definition: Record<string, unknown> = { name, ...part };
  for (const place of OPTIONAL_KEYS.filter((places) => !places.some(isWrong)).flat()) {
    const [section = "", key] = place.split(".");
    if (key === undefined) definition[section] = at(place);
    else part[section]![key] = at(place);
  }
  // `verify` must not expect backups in the default folder.
  if (isWrong("etcd.backup")) part["etcd"]!["backup"] = false;

  const recorded = sources.recordedMembers(name, target);
  if (target === "local") definition["members"] = recorded;
  else if (target === "ssh") {
    if (["ssh.user", "ssh.port"].some(isWrong)) return undefined;
    definition["ssh"] = { user: at("ssh.user"), port: at("ssh.port") };
    const members = isWrong("members") ? (recorded ?? at("members")) : at("members");
    if (!Array.isArray(members) || members.some((one) => valueAt(one, ["address"]) === undefined))
      return undefined;
    definition["members"] = members;
  } else {
    // The Terraform state has everything else. The region only locates a state in S3.
    const [bucket, key, region = at("aws.region")] = STATE_KEYS.map(at);
    const isRemote = hasKey(text, "state") || wrong.includes("aws.state");
    if (isRemote && STATE_KEYS.some(isWrong)) return undefined;
    // A new target fails to compile here, until it has its own branch.
    definition[target satisfies "aws"] = isRemote
      ? { region, state: { bucket, key } }
      : { region: "us-east-1" };
  }
  const parsed = definitionSchema.safeParse(definition);
  const cluster = parsed.success ? resolve(parsed.data, target) : undefined;
  return cluster?.members.length === 0 ? undefined : cluster;
}

/** Whether the key is anywhere in the text, even with the wrong indentation or without its colon. */
function hasKey(text: string, key: string): boolean {
  const pattern = new RegExp(`^[ \\t]*${key}\\b|\\b${key}["']? *:`, "im");
  return pattern.test(text.replaceAll(/(^|\s)#.*/g, ""));
}

function importMembers(file: string, { readMembers }: Sources): unknown {
  try {
    return readMembers(file);
  } catch (error) {
    if (error instanceof CdktfEtcdError) return undefined;
    throw error;
  }
}

function remove(value: unknown, path: Path): void {
  const parent = valueAt(value, path.slice(0, -1));
  if (isRecord(parent)) Reflect.deleteProperty(parent, path.at(-1)!);
}

/**
 * If the text is not valid YAML, reads each top-level key separately.
 *
 * @returns the values, and the text of the keys that are invalid or repeated
 */
function readBlocks(text: string): { value: Record<string, unknown>; unreadable: string } {
  const read = (yaml: string): Record<string, unknown> | undefined => {
    const result = readYaml(yaml, "");
    return "source" in result ? (result.source.value as Record<string, unknown>) : undefined;
  };
  const whole = read(text);
  if (whole !== undefined) return { value: whole, unreadable: "" };
  const blocks = text.split(/^(?=[^\s#-])/m);
  if (blocks.length > MAX_BLOCKS) return { value: {}, unreadable: "" };
  const keys = blocks.map((block) => /^["']?(\w*)/.exec(block)?.[1]);
  const values = blocks.map((block, index) =>
    keys.indexOf(keys[index]) === keys.lastIndexOf(keys[index]) ? read(block) : undefined,
  );
  const unreadable = blocks.filter((_, index) => values[index] === undefined).join("");
  return {
    value: Object.fromEntries(values.flatMap((one) => Object.entries(one ?? {}))),
    unreadable,
  };
}

/** A file with more top-level lines is not a definition. */
const MAX_BLOCKS = 100;
