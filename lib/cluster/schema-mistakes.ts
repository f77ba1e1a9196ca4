import jsonSchema from "./cluster.schema.json";
import { distance } from "fastest-levenshtein";
import type { z } from "zod";
import { joinAnd, quote } from "../common/messages";
import { definitionSchema } from "./definition";
import { etcdNames, SETTING_KEYS } from "./settings";
import { comparable, DERIVED_FLAG, isDerivedFlag, UNSUPPORTED_FLAG } from "./settings/left-out";

export type Path = readonly PropertyKey[];
type Issue = z.core.$ZodIssue;

/** A mistake with the path of its key. `yaml.ts` adds the line. */
export interface PlacedMistake {
  readonly path: Path;
  /** The mistake is about the key itself (an unknown one), not about its value. */
  readonly atKey: boolean;
  readonly message: string;
  readonly remedy?: string | undefined;
}

/** All schema errors in `input`. */
export function schemaMistakes(input: unknown): PlacedMistake[] {
  const parsed = definitionSchema.safeParse(input);
  return parsed.success ? [] : parsed.error.issues.flatMap((issue) => describe(issue, input, []));
}

function describe(issue: Issue, input: unknown, base: Path): PlacedMistake[] {
  const path = [...base, ...issue.path];
  const value = valueAt(input, path);
  const at = (message: string, remedy?: unknown): PlacedMistake[] => [
    {
      path,
      atKey: false,
      message,
      remedy: typeof remedy === "string" ? remedy : value === null ? NO_VALUE : undefined,
    },
  ];
  switch (issue.code) {
    case "unrecognized_keys":
      return issue.keys.map((key) => ({
        path: [...path, key],
        atKey: true,
        ...describeUnknownKey(key, placeOf(path)),
      }));
    case "invalid_union": {
      // One alternative has the right type and only invalid keys inside: report those.
      const inside = issue.errors.find((errors) =>
        errors.every(({ path: at, code }) => at.length > 0 || code === "unrecognized_keys"),
      );
      if (inside !== undefined) return inside.flatMap((error) => describe(error, input, path));
      return at(`${issue.message}, got ${quote(value)}`);
    }
    case "invalid_type":
      return at(
        value === undefined
          ? `is missing; it needs ${joinAnd(keysAt(placeOf(path)))}`
          : `must be ${KINDS[issue.expected] ?? issue.expected}, got ${quote(value)}`,
      );
    default: {
      const { message } = issue;
      const isMissing = value === undefined && message.endsWith(GOT_NOTHING);
      return at(
        isMissing ? `is missing; it ${message.slice(0, -GOT_NOTHING.length)}` : message,
        issue.code === "custom" ? issue.params?.["remedy"] : undefined,
      );
    }
  }
}

const NO_VALUE = "set a value, or remove the key";

/** How {@link quote} describes a missing value. */
const GOT_NOTHING = `, got ${quote(undefined)}`;

const KINDS: Readonly<Record<string, string>> = {
  array: "a list",
  object: "a mapping (key: value)",
};

export function valueAt(input: unknown, path: Path): unknown {
  return path.reduce<unknown>((value, key) => (isRecord(value) ? value[key] : undefined), input);
}

export function isRecord(value: unknown): value is Record<PropertyKey, unknown> {
  return typeof value === "object" && value !== null;
}

/** The keywords of JSON Schema that are used here. */
export interface JsonSchema {
  readonly [keyword: string]: unknown;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly items?: JsonSchema;
  readonly anyOf?: readonly JsonSchema[];
}

/** Longer lists of valid keys are not shown. */
const MAX_LISTED = 12;

/** Valid keys by place, e.g. `etcd.settings`. */
export const VALID_KEYS: ReadonlyMap<string, readonly string[]> = new Map(keysByPlace(jsonSchema));

const keysAt = (place: string, valid = VALID_KEYS): readonly string[] => valid.get(place) ?? [];

/** What is wrong with an unknown key at `place`, and what to write instead. */
export function describeUnknownKey(
  key: string,
  place: string,
  valid = VALID_KEYS,
): Pick<PlacedMistake, "message" | "remedy"> {
  if (place === "etcd.settings" && isDerivedFlag(key)) return DERIVED_FLAG;
  const similar = similarKey(key, place, valid);
  if (similar !== undefined) return { message: "unknown key", remedy: similar };
  if (place === "etcd.settings") return UNSUPPORTED_FLAG;
  if (place === "tls")
    return { message: "unknown key", remedy: "for plain HTTP, write `tls: false`; for mutual TLS, omit tls" };
  const known = keysAt(place, valid);
  return {
    message: "unknown key",
    remedy: known.length <= MAX_LISTED ? `valid keys: ${known.join(", ")}` : undefined,
  };
}

function nearestKey(key: string, place: string, valid = VALID_KEYS): string | undefined {
  const [nearest] = keysAt(place, valid)
    .map((candidate) => ({ candidate, difference: distance(comparable(key), comparable(candidate)) }))
    .toSorted((a, b) => a.difference - b.difference);
  return nearest !== undefined &&
    nearest.difference <= Math.max(1, Math.floor(nearest.candidate.length * 0.4))
    ? nearest.candidate
    : undefined;
}

function similarKey(key: string, place: string, valid: typeof VALID_KEYS): string | undefined {
  const nearest = nearestKey(key, place, valid);
  if (nearest !== undefined) return `did you mean ${quote(nearest)}?`;
  const home = [...valid].find(([, keys]) => keys.includes(key))?.[0];
  if (home !== undefined) return `it belongs ${home === "" ? "at the top level" : `under ${home}`}`;
  const setting = SETTING_KEYS.find((name) =>
    etcdNames(name).some((etcdName) => comparable(etcdName) === comparable(key)),
  );
  return setting && `did you mean etcd.settings.${setting}?`;
}

function* keysByPlace(schema: JsonSchema, place = ""): Iterable<[place: string, keys: string[]]> {
  const { properties, items, anyOf = [] } = schema;
  if (properties !== undefined) yield [place, Object.keys(properties)];
  for (const [key, inner] of Object.entries(properties ?? {}))
    yield* keysByPlace(inner, place === "" ? key : `${place}.${key}`);
  if (items !== undefined) yield* keysByPlace(items, `${place}[]`);
  for (const inner of anyOf) yield* keysByPlace(inner, place);
}

const PLAIN_KEY = /^[A-Za-z_$][\w$-]*$/;

/** `members[1].name`; keys that are not plain words are quoted: `aws.tags["cost center"]`. */
export function formatPath(path: Path): string {
  return path.reduce<string>((text, key) => {
    if (typeof key === "number") return `${text}[${key}]`;
    const name = String(key);
    if (!PLAIN_KEY.test(name)) return `${text}[${JSON.stringify(name)}]`;
    return text === "" ? name : `${text}.${name}`;
  }, "");
}

/** The path without list indexes: `members[].name`. */
export function placeOf(path: Path): string {
  return path.reduce<string>(
    (text, key) =>
      typeof key === "number" ? `${text}[]` : text === "" ? String(key) : `${text}.${String(key)}`,
    "",
  );
}

/** Whether the two places are the same, or one contains the other. */
export function overlaps(a: string, b: string): boolean {
  const [outer, inner] = a.length < b.length ? [a, b] : [b, a];
  return inner === outer || inner.startsWith(`${outer}.`) || inner.startsWith(`${outer}[`);
}
