import type { TlsOptions } from "../client";
import { UsageError } from "../common/errors";

/** Spellings of true that etcdctl accepts, from Go's `strconv.ParseBool`. */
const TRUE = ["1", "t", "T", "TRUE", "true", "True"];
const FALSE = ["0", "f", "F", "FALSE", "false", "False"];

export type EtcdctlVariables = ReturnType<typeof etcdctlVariables>;

/**
 * Reads the ETCDCTL_* environment variables that concern the connection. Empty ones count as unset.
 *
 * @throws {UsageError} if they turn off the verification of certificates
 * @see https://github.com/etcd-io/etcd/blob/main/etcdctl/README.md#configuration-flags
 */
export function etcdctlVariables(env: NodeJS.ProcessEnv) {
  const verbatim = (name: string): string | undefined => env[`ETCDCTL_${name}`] || undefined;
  const variable = (name: string): string | undefined => verbatim(name)?.trim() || undefined;
  requireTlsVerification("ETCDCTL_INSECURE_SKIP_TLS_VERIFY", variable("INSECURE_SKIP_TLS_VERIFY"));
  return {
    endpoints: variable("ENDPOINTS"),
    discoverySrv: variable("DISCOVERY_SRV"),
    cacert: variable("CACERT"),
    cert: variable("CERT"),
    key: variable("KEY"),
    // Not trimmed, because a password can start or end with spaces.
    user: verbatim("USER"),
    password: verbatim("PASSWORD"),
    /** Timeout of a request, as a duration in Go's format. */
    commandTimeout: variable("COMMAND_TIMEOUT"),
    token: variable("AUTH_JWT_TOKEN"),
    /** Whether to use TLS even without certificates. */
    requiresTls: FALSE.includes(variable("INSECURE_TRANSPORT") ?? ""),
  };
}

/**
 * Throws if the user has turned on etcdctl's `insecure-skip-tls-verify`, because commands must verify a server before
 * they send data to it.
 *
 * @param origin name of the environment variable or flag that `value` comes from
 * @throws {UsageError} if the value is true
 */
export function requireTlsVerification(origin: string, value: string | undefined): void {
  if (!TRUE.includes(value ?? "")) return;

  const verb = origin.startsWith("--") ? "omit" : "unset";
  throw new UsageError(`${origin} is not supported: certificates are always verified`, {
    remedy: `${verb} it; for a cluster that was deployed elsewhere, set its CA certificate with --cacert or ETCDCTL_CACERT`,
  });
}

export interface EtcdctlConnection {
  readonly endpoints: readonly string[];
  readonly tls?: Pick<TlsOptions, "caFile" | "certFile" | "keyFile"> | undefined;
  readonly user?: string | undefined;
}

/**
 * Returns the ETCDCTL_* environment variables that point etcdctl at a cluster, except ETCDCTL_PASSWORD.
 *
 * @returns values by variable name. `undefined` means "unset it", because an old value may be for a different cluster.
 * @see https://etcd.io/docs/v3.5/dev-guide/interacting_v3/
 */
export function etcdctlEnvironment({
  endpoints,
  tls,
  user,
}: EtcdctlConnection): Readonly<Record<string, string | undefined>> {
  return {
    // Only etcdctl 3.3 and older need it; 3.6 and later print a warning for it on every call.
    ETCDCTL_API: undefined,
    ETCDCTL_ENDPOINTS: endpoints.join(","),
    // Would take precedence over the endpoints.
    ETCDCTL_DISCOVERY_SRV: undefined,
    ETCDCTL_CACERT: tls?.caFile,
    ETCDCTL_CERT: tls?.certFile,
    ETCDCTL_KEY: tls?.keyFile,
    ETCDCTL_USER: user,
    // Would take precedence over the certificate and the user.
    ETCDCTL_AUTH_JWT_TOKEN: undefined,
    ETCDCTL_INSECURE_SKIP_TLS_VERIFY: undefined,
  };
}
