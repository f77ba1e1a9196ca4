import { UsageError } from "../common/errors";

/** How instances are stored. The key is `<prefix><service>/<instance>`, and the value is a JSON object. */
export interface Layout {
  readonly prefix: string;
  /** Whether the name of an instance may contain slashes, like that of a service. */
  readonly hasNestedInstances: boolean;
  readonly endpointField: string;
  readonly metadataField: string;
  /** Fields that are the same in all values. */
  readonly fixedFields?: object;
}

/**
 * The default layout: `/micro/<service>/<instance>`, with `{"endpoint":…,"metadata":…}` as the value. `prefix` replaces
 * `/micro/`.
 */
export function microLayout({ prefix = "/micro/" }: { readonly prefix?: string | undefined } = {}): Layout {
  return { prefix, hasNestedInstances: false, endpointField: "endpoint", metadataField: "metadata" };
}

/**
 * The format of etcd's Go package `naming/endpoints`: `<target>/<anything>`, with `{"Op":0,"Addr":…,"Metadata":…}` as
 * the value. The target is `prefix`, which is empty by default, and the service.
 * https://github.com/etcd-io/etcd/blob/v3.5.16/client/v3/naming/endpoints/endpoints_impl.go
 */
export function goNamingLayout({ prefix = "" }: { readonly prefix?: string | undefined } = {}): Layout {
  const fields = { endpointField: "Addr", metadataField: "Metadata", fixedFields: { Op: 0 } };
  return { prefix, hasNestedInstances: true, ...fields };
}

/**
 * Validates the name of a service or an instance, and returns it.
 *
 * @throws UsageError for a name that could not be read back from a key
 */
export function checkName(what: "service" | "instance", name: unknown, mayHaveSlashes = true): string {
  const invalid = (rule: string): Error => new UsageError(`${what} ${rule}, got ${JSON.stringify(name)}`);
  if (typeof name !== "string" || name === "") throw invalid("must be a non-empty string");
  if (!mayHaveSlashes && name.includes("/")) throw invalid("must not contain a slash");
  if (name.split("/").includes("")) throw invalid("must not have leading, trailing or double slashes");
  if (/[\p{Cc}\p{Cs}]/u.test(name)) throw invalid("must not contain control characters or invalid Unicode");
  return name;
}
