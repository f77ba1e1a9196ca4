import jsonSchema from "./cluster.schema.json";
import { distance } from "fastest-levenshtein";
import type { z } from "zod";
import { quote } from "../common/messages";
import { etcdNames, SETTING_KEYS } from "./settings";
import { normalizeKey, DERIVED_FLAG, isDerivedFlag, UNSUPPORTED_FLAG } from "./settings/left-out";

export type Path = readonly PropertyKey[];
type ZodIssue = z.core.$ZodIssue;

/** A validation error in a definition, located by its key path. `yaml.ts` converts the path to a line and column. */
export interface PlacedIssue {
  readonly path: Path;
  /** Whether the issue is about the key itself (an unknown one), not about its value. */
  readonly atKey: boolean;
  readonly message: string;
  readonly remedy?: string | undefined;
}

/** Validates `input` against `schema`, and returns all errors with messages for the user. */
export function schemaIssues(schema: z.ZodType, input: unknown): PlacedIssue[] {
  const issues = schema.safeParse(input).error?.issues ?? [];
  return issues.flatMap((zodIssue) => describe(zodIssue, schema, input, []));
}

/** The remedy for an empty `clients:`. It is not read as `{}`, because a slip would then delete all their users. */
const NO_CLIENTS =
  "add an indented entry below it; to declare no clients, and delete the users of earlier ones, write `clients: {}`";

function describe(zodIssue: ZodIssue, schema: z.ZodType, input: unknown, base: Path): PlacedIssue[] {
  const path = [...base, ...zodIssue.path];
  const value = valueAt(input, path);
  if (zodIssue.code === "unrecognized_keys") {
    return zodIssue.keys.map((key) => ({
      path: [...path, key],
      atKey: true,
      ...describeUnknownKey(key, placeOf(path)),
    }));
  }
  const causes = causesOf(zodIssue);
  if (causes !== undefined) return causes.flatMap((cause) => describe(cause, schema, input, path));

  const at = (message: string, remedy?: string): PlacedIssue[] => [{ path, atKey: false, message, remedy }];
  if (zodIssue.code === "custom") {
    return at(zodIssue.message, zodIssue.params?.["remedy"] as string | undefined);
  }
  const expected = zodIssue.code === "invalid_type" ? zodIssue.expected : "";
  const demand = COLLECTIONS[expected] ?? zodIssue.message;
  if (value === undefined) return at(`is missing; it ${demand}`);
  const message = `${demand}, got ${quote(value)}`;
  if (value === null) {
    return at(message, placeOf(path) === "clients" ? NO_CLIENTS : "set a value, or remove the key");
  }
  if (path[0] === "clients" && expected in COLLECTIONS) {
    return at(message, "an entry of clients looks like this: shop: { readWrite: [/shop/] }");
  }
  if (placeOf(path) === "members[]" && typeof value === "string") {
    return at(message, "write { name: etcd01 }, or with an address: { name: etcd01, address: 10.0.0.11 }");
  }
  // YAML parses 2020 as a number and true as a boolean.
  if (expected === "string" && (typeof value === "number" || typeof value === "boolean")) {
    return at(message, adviceForText(schema, path, String(value)));
  }
  return at(message);
}

/** Returns the detailed errors nested in a zod `invalid_key` or `invalid_union` error; undefined if none apply. */
function causesOf(zodIssue: ZodIssue): readonly ZodIssue[] | undefined {
  if (zodIssue.code === "invalid_key") return zodIssue.issues;
  if (zodIssue.code !== "invalid_union") return undefined;
  // The relevant alternative of the union is the one that matches the value's type but rejects its content.
  return zodIssue.errors.find((errors) =>
    errors.every(({ path, code }) => path.length > 0 || code === "unrecognized_keys"),
  );
}

/**
 * Returns advice for a YAML value that was parsed as a number or boolean where a string is expected. It suggests quotes
 * only if the quoted value would be valid.
 */
function adviceForText(schema: z.ZodType, path: Path, text: string): string | undefined {
  const input = path.reduceRight<unknown>(
    (inner, key) => (typeof key === "number" ? [inner] : { [key]: inner }),
    text,
  );
  const issue = schemaIssues(schema, input).find((found) => placeOf(found.path) === placeOf(path));
  return issue === undefined ? "write it in quotes" : issue.remedy;
}

const COLLECTIONS: Readonly<Record<string, string>> = {
  array: "must be a list",
  object: "must be a mapping (key: value)",
  record: "must be a mapping (key: value)",
};

export function valueAt(input: unknown, path: Path): unknown {
  return path.reduce<unknown>((value, key) => (isRecord(value) ? value[key] : undefined), input);
}

export function isRecord(value: unknown): value is Record<PropertyKey, unknown> {
  return typeof value === "object" && value !== null;
}

/** A JSON Schema, typed only as far as needed to walk its nested keys. */
export interface JsonSchema {
  readonly [keyword: string]: unknown;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly items?: JsonSchema;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly anyOf?: readonly JsonSchema[];
}

/**
 * Maximum number of valid keys to list in an "unknown key" error. A longer list is replaced by a pointer to
 * examples/cluster-full.yaml.
 */
const MAX_LISTED = 12;

/** The section of an entry of `clients`, whose name the user chooses. */
const CLIENT_PLACE = "clients.NAME";

/** Maps the path of each section of a definition, e.g. `etcd.settings`, to the keys allowed in that section. */
export const VALID_KEYS: ReadonlyMap<string, readonly string[]> = new Map(keysByPlace(jsonSchema));

/**
 * Returns the error message and advice for an unknown key in `cluster.yaml`, e.g. `did you mean "release"?`.
 *
 * @param place the section that contains the key, e.g. `etcd.settings`
 */
export function describeUnknownKey(
  key: string,
  place: string,
  valid = VALID_KEYS,
): Pick<PlacedIssue, "message" | "remedy"> {
  if (place === "etcd.settings" && isDerivedFlag(key)) return DERIVED_FLAG;
  if (place === "etcd" && key === "version") {
    return { message: "unknown key", remedy: 'did you mean "release"?' };
  }
  const known = valid.get(place.startsWith("clients.") ? CLIENT_PLACE : place) ?? [];
  const similar = similarKey(key, known, valid);
  if (similar !== undefined) return { message: "unknown key", remedy: similar };
  if (place === "etcd.settings") return UNSUPPORTED_FLAG;
  if (place === "tls") {
    return { message: "unknown key", remedy: "for plain HTTP, write `tls: false`; for mutual TLS, omit tls" };
  }
  return {
    message: "unknown key",
    remedy:
      known.length <= MAX_LISTED
        ? `valid keys: ${known.join(", ")}`
        : "examples/cluster-full.yaml of cdktf-etcd lists all keys",
  };
}

function nearestKey(key: string, known: readonly string[]): string | undefined {
  const [nearest] = known
    .map((candidate) => ({ candidate, difference: distance(normalizeKey(key), normalizeKey(candidate)) }))
    .toSorted((a, b) => a.difference - b.difference);
  if (nearest === undefined) return undefined;

  const maxDifference = Math.max(1, Math.floor(nearest.candidate.length * 0.4));
  return nearest.difference <= maxDifference ? nearest.candidate : undefined;
}

function similarKey(key: string, known: readonly string[], valid: typeof VALID_KEYS): string | undefined {
  const nearest = nearestKey(key, known);
  if (nearest !== undefined) return `did you mean ${quote(nearest)}?`;

  const home = [...valid].find(([, keys]) => keys.includes(key))?.[0];
  if (home === "") return "it belongs at the top level";
  if (home !== undefined) return `it belongs under ${home}`;

  const setting = SETTING_KEYS.find((name) =>
    etcdNames(name).some((etcdName) => normalizeKey(etcdName) === normalizeKey(key)),
  );
  return setting && `did you mean etcd.settings.${setting}?`;
}

function* keysByPlace(schema: JsonSchema, place = ""): Iterable<[place: string, keys: string[]]> {
  const { properties, items, additionalProperties, anyOf = [] } = schema;
  if (properties !== undefined) yield [place, Object.keys(properties)];
  for (const [key, inner] of Object.entries(properties ?? {})) {
    yield* keysByPlace(inner, place === "" ? key : `${place}.${key}`);
  }
  if (items !== undefined) yield* keysByPlace(items, `${place}[]`);
  if (typeof additionalProperties === "object") yield* keysByPlace(additionalProperties, `${place}.NAME`);
  for (const inner of anyOf) yield* keysByPlace(inner, place);
}

const PLAIN_KEY = /^[A-Za-z_$][\w$-]*$/;

/** Formats a path like `members[1].name`. Keys that are not plain words are quoted: `aws.tags["cost center"]`. */
export function formatPath(path: Path): string {
  return path.reduce<string>((text, key) => {
    if (typeof key === "number") return `${text}[${key}]`;
    const name = String(key);
    if (!PLAIN_KEY.test(name)) return `${text}[${JSON.stringify(name)}]`;
    return text === "" ? name : `${text}.${name}`;
  }, "");
}

/** Formats a key path without its list indexes, e.g. `members[].name`. */
export function placeOf(path: Path): string {
  return path.reduce<string>((text, key) => {
    if (typeof key === "number") return `${text}[]`;
    return text === "" ? String(key) : `${text}.${String(key)}`;
  }, "");
}
