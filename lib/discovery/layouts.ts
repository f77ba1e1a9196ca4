import { UsageError } from "../common/errors";

/** How service instances are stored in etcd: the key is `<prefix><service>/<instance>`, the value a JSON object. */
export interface Layout {
  readonly prefix: string;
  /** Whether the `<instance>` part of the key `<prefix><service>/<instance>` may contain slashes. */
  readonly hasNestedInstances: boolean;
  readonly endpointField: string;
  readonly metadataField: string;
  /** Constant fields to write into the JSON value of every service instance, e.g. `{ Op: 0 }`. */
  readonly fixedFields?: object;
}

/**
 * Returns the default format of service instances in etcd: the key `/micro/<service>/<instance>`, with
 * `{"endpoint":…,"metadata":…}` as the value. `prefix` replaces `/micro/`.
 */
export function microLayout({ prefix = "/micro/" }: { readonly prefix?: string | undefined } = {}): Layout {
  return { prefix, hasNestedInstances: false, endpointField: "endpoint", metadataField: "metadata" };
}

/**
 * Returns the format of service instances that etcd's Go package `naming/endpoints` uses: the key
 * `<prefix><service>/<instance>`, with `{"Op":0,"Addr":…,"Metadata":…}` as the value. `prefix` is empty by default.
 * https://github.com/etcd-io/etcd/blob/v3.5.16/client/v3/naming/endpoints/endpoints_impl.go
 */
export function goNamingLayout({ prefix = "" }: { readonly prefix?: string | undefined } = {}): Layout {
  const fields = { endpointField: "Addr", metadataField: "Metadata", fixedFields: { Op: 0 } };
  return { prefix, hasNestedInstances: true, ...fields };
}

/**
 * Validates the name of a service or a service instance for use in an etcd key, and returns it.
 *
 * @throws UsageError if the name is empty, or has misplaced slashes or invalid characters
 */
export function checkName(what: "service" | "instance", name: unknown, mayHaveSlashes = true): string {
  const invalid = (rule: string): Error => new UsageError(`${what} ${rule}, got ${JSON.stringify(name)}`);
  if (typeof name !== "string" || name === "") throw invalid("must be a non-empty string");
  if (!mayHaveSlashes && name.includes("/")) throw invalid("must not contain a slash");
  if (name.split("/").includes("")) throw invalid("must not have leading, trailing or double slashes");
  if (/[\p{Cc}\p{Cs}]/u.test(name)) throw invalid("must not contain control characters or invalid Unicode");
  return name;
}
