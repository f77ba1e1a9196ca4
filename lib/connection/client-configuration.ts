import { resolve } from "node:path";
import { commonNameOf, parseEndpoints } from "../client";
import { UsageError } from "../common/errors";
import { printWarning } from "../common/print";
import { missingLogin } from "./denied";
import type { EndpointOptions, ResolvedEndpoints } from "./endpoint-options";
import { clientLogin, resolveEndpoints } from "./endpoints";
import { etcdctlVariables } from "./etcdctl-environment";

/** Endpoints and credentials for an application or etcdctl. */
export interface ClientConfiguration {
  /** Name of the deployed cluster. @default - unknown, because the user passed `--endpoints` */
  readonly clusterName?: string | undefined;
  /** Client URLs of the members, e.g. `https://10.0.0.10:2379`. */
  readonly endpoints: readonly string[];
  /** Absolute paths of the client's TLS files (CA, certificate and key), in PEM format. @default - plain HTTP */
  readonly tls?: {
    readonly caFile: string;
    /** Path of the client certificate. @default - no client certificate */
    readonly certFile?: string | undefined;
    readonly keyFile?: string | undefined;
  };
  /**
   * Name of the etcd user who logs in with a password. The password is not included.
   * @default - the common name of the client certificate, if there is one
   */
  readonly user?: string | undefined;
  /** Absolute path of the file whose first line is the user's password. @default - unknown */
  readonly passwordFile?: string | undefined;
}

/**
 * Returns the endpoints and credentials that a client needs. Does not connect to the cluster, so it also works while
 * the cluster is down or not reachable.
 *
 * @throws {UsageError} for invalid options or certificates
 * @throws {ExternalError} if nothing is deployed, or a certificate is missing
 */
export async function clientConfiguration({
  user,
  ...options
}: EndpointOptions): Promise<ClientConfiguration> {
  if (user === "" || user?.includes(":") === true) {
    const expected = user === "" ? "a user name" : "a user name without a password";
    throw new UsageError(`--user must be ${expected}, got "${user.replace(/:.*/s, ":…")}"`, {
      remedy: "etcdctl reads the password from ETCDCTL_PASSWORD",
    });
  }

  const variables = etcdctlVariables(process.env);
  const isGiven = options.endpoints !== undefined;
  // Otherwise, the variables may be for another cluster: an earlier `connect` has set them.
  const resolved = await resolveEndpoints(options, isGiven ? variables : etcdctlVariables({}));
  const { cluster, tls } = resolved;
  const endpoints = parseEndpoints(cluster).map(({ url }) => url);
  const clusterName = cluster.expectation?.clusterName;
  const configuration = { clusterName, endpoints, ...loginOf({ ...options, user }, resolved) };
  if (!endpoints.some((endpoint) => endpoint.startsWith("https:"))) return configuration;

  if (tls?.caFile === undefined) {
    throw new UsageError("--cacert is required for endpoints with https://", {
      remedy:
        "use the CA certificate of the members; for a public CA, use the file of the system, for example /etc/ssl/certs/ca-certificates.crt",
    });
  }
  return {
    ...configuration,
    tls: {
      caFile: resolve(tls.caFile),
      certFile: tls.certFile && resolve(tls.certFile),
      keyFile: tls.keyFile && resolve(tls.keyFile),
    },
  };
}

function loginOf(
  options: EndpointOptions,
  resolved: ResolvedEndpoints,
): Pick<ClientConfiguration, "user" | "passwordFile"> {
  const { client, user = client } = options;
  const passwordFile = clientLogin(options, resolved)?.passwordFile;
  if (passwordFile !== undefined && user === client) return { user, passwordFile: resolve(passwordFile) };

  if (client !== undefined && (options.user ?? commonNameOf(resolved.tls)) === undefined) {
    printWarning(missingLogin(options));
  }
  return { user: options.user };
}
