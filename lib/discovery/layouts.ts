import { UsageError } from "../common/errors";

/** What a registration writes. */
export interface Entry {
  readonly endpoint: string;
  readonly metadata: unknown;
}

/** The instance that a key belongs to. */
export interface InstanceName {
  readonly service: string;
  readonly instance: string;
}

/** Keys and values of one kind of registry. Its functions have no side effects. */
export interface Layout {
  /**
   * Prefix of the keys of all instances of a service, or of all services. Other keys may have it too: `parseKey`
   * distinguishes them.
   */
  prefixOf(service?: string): string;
  /** @throws UsageError for names that `parseKey` would not return as they are */
  keyOf(service: string, instance: string): string;
  /** `undefined` for other keys. `service` is given if only the instances of one service are needed. */
  parseKey(key: string, service?: string): InstanceName | undefined;
  encode(entry: Entry & InstanceName): string;
  /** @throws Error with a short reason if the value is invalid */
  decode(value: string): Entry;
}

export interface MicroLayoutOptions {
  /** Prefix of all keys. @default "/micro/" */
  readonly prefix?: string | undefined;
}

/**
 * `/micro/<service>/<instance>`, with `{"endpoint":…,"metadata":…}` as the value. Slashes are allowed in the name of
 * a service, not in that of an instance: `/micro/user-srv/loginService/10.0.3.7-8080`.
 */
export function microLayout({ prefix = "/micro/" }: MicroLayoutOptions = {}): Layout {
  return {
    prefixOf: (service) => (service === undefined ? prefix : `${prefix}${service}/`),
    keyOf: (service, instance) => keyOf(prefix, { service, instance, mayInstanceHaveSlashes: false }),
    parseKey: (key) => {
      if (!key.startsWith(prefix)) return undefined;
      const rest = key.slice(prefix.length);
      return splitAt(rest, rest.lastIndexOf("/"), false);
    },
    encode: ({ endpoint, metadata }) => JSON.stringify({ endpoint, metadata }),
    decode: (value) => decode(value, "endpoint", "metadata"),
  };
}

export interface GoNamingLayoutOptions {
  /** Prefix of all keys. A target in Go is the prefix and the service. @default "" */
  readonly prefix?: string | undefined;
}

/** The operation of an existing endpoint; the other one, 1, is never written. */
const ADD = 0;

/**
 * The format of etcd's Go package `naming/endpoints` and its gRPC resolver: `<target>/<anything>`, with
 * `{"Op":0,"Addr":…,"Metadata":…}` as the value.
 * https://github.com/etcd-io/etcd/blob/v3.5.16/client/v3/naming/endpoints/endpoints_impl.go
 */
export function goNamingLayout({ prefix = "" }: GoNamingLayoutOptions = {}): Layout {
  return {
    prefixOf: (service) => (service === undefined ? prefix : `${prefix}${service}/`),
    keyOf: (service, instance) => keyOf(prefix, { service, instance, mayInstanceHaveSlashes: true }),
    parseKey: (key, wanted) => {
      if (!key.startsWith(prefix)) return undefined;
      const rest = key.slice(prefix.length);
      const isWanted = wanted !== undefined && rest.startsWith(`${wanted}/`);
      return splitAt(rest, isWanted ? wanted.length : rest.lastIndexOf("/"), true);
    },
    encode: ({ endpoint, metadata }) =>
      JSON.stringify({ Op: ADD, Addr: endpoint, Metadata: metadata ?? null }),
    decode: (value) => decode(value, "Addr", "Metadata"),
  };
}

interface Names extends InstanceName {
  readonly mayInstanceHaveSlashes: boolean;
}

function keyOf(prefix: string, names: Names): string {
  const mistakes = nameMistakes(names);
  if (mistakes.length > 0) throw new UsageError(mistakes.join("; "));
  return `${prefix}${names.service}/${names.instance}`;
}

function splitAt(text: string, slash: number, mayInstanceHaveSlashes: boolean): InstanceName | undefined {
  const name = { service: text.slice(0, Math.max(0, slash)), instance: text.slice(slash + 1) };
  return nameMistakes({ ...name, mayInstanceHaveSlashes }).length === 0 ? name : undefined;
}

/** Reasons why the names are invalid. */
function nameMistakes({ service, instance, mayInstanceHaveSlashes }: Names): string[] {
  return [
    ...mistakesOf("service", service, true),
    ...mistakesOf("instance", instance, mayInstanceHaveSlashes),
  ];
}

function mistakesOf(what: string, name: string, maySlash: boolean): string[] {
  const got = `, got ${JSON.stringify(name)}`;
  if (name === "") return [`${what} must not be empty`];
  return [
    ...(maySlash || !name.includes("/") ? [] : [`${what} must not contain a slash${got}`]),
    ...(maySlash && name.split("/").includes("")
      ? [`${what} must not have leading, trailing or double slashes${got}`]
      : []),
    ...(/\p{Cc}/u.test(name) ? [`${what} must not contain control characters${got}`] : []),
    // A lone surrogate cannot be encoded: it would be read back as another character.
    ...(/\p{Cs}/u.test(name) ? [`${what} must be valid Unicode${got}`] : []),
  ];
}

/** @throws Error with one phrase */
function decode(value: string, endpointField: string, metadataField: string): Entry {
  let parsed: unknown;
  try {
    parsed = JSON.parse(value);
  } catch {
    throw new Error("the value is not JSON");
  }
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed))
    throw new Error("the value is not a JSON object");
  const { [endpointField]: endpoint, [metadataField]: metadata } = parsed as Record<string, unknown>;
  if (typeof endpoint !== "string" || endpoint === "") throw new Error(`the value has no ${endpointField}`);
  // Go writes null for no metadata.
  return { endpoint, metadata: metadata ?? {} };
}
