import { existsSync } from "node:fs";
import { isIPv6 } from "node:net";
import { commonNameOf } from "../client";
import { TARGETS, type Cluster } from "../cluster/cluster";
import { pkiLayout } from "../cluster/pki-layout";
import { TRAITS } from "../cluster/traits";
import { addToRunContext } from "../common/advice";
import { UsageError } from "../common/errors";
import { joinAnd } from "../common/messages";
import { printNotice } from "../common/print";
import { readTlsFiles, type GivenUser } from "../project/credentials";
import { definitionFile, ignoreOwnError, loadCluster } from "../project/definition-file";
import { oneOf } from "../project/options";
import { OUTPUTS_VARIABLE } from "../terraform/deploy-variables";
import type { EndpointOptions, ResolvedEndpoints } from "./endpoint-options";
import { etcdctlVariables, type EtcdctlVariables } from "./etcdctl-environment";

/**
 * Returns the endpoints and credentials to connect with. Endpoints come from `--endpoints`, else from
 * ETCDCTL_ENDPOINTS, else from the deployed cluster's Terraform outputs. Selecting a cluster, e.g. with `--cluster`,
 * skips ETCDCTL_ENDPOINTS.
 *
 * @throws {UsageError} for invalid or conflicting options
 * @throws {ExternalError} if nothing is deployed, or a file is missing
 */
export async function resolveEndpoints(
  options: EndpointOptions,
  variables: EtcdctlVariables,
): Promise<ResolvedEndpoints> {
  checkConflicts(options);
  const { endpoints } = options;
  if (endpoints !== undefined) return fromList(splitEndpoints(endpoints), options, variables);

  if (!selectsCluster(options)) {
    // etcdctl prefers this variable, so ignoring it could select a different cluster.
    if (variables.discoverySrv !== undefined) {
      throw new UsageError("ETCDCTL_DISCOVERY_SRV is not supported", {
        remedy: "unset it, or use --endpoints",
      });
    }
    if (variables.endpoints !== undefined) {
      const list = splitEndpoints(variables.endpoints);
      const listed = fromList(list, options, variables);
      printNotice(`using ETCDCTL_ENDPOINTS: ${list.join(", ")}`);
      return listed;
    }
  }

  // Imported only if needed, because loading zod takes as long as the requests to three members.
  const { fromDeploy } = await import("./cluster-endpoints.js");
  // A deployed cluster has its own certificates, so those in etcdctl's variables are not used.
  const resolved = await fromDeploy(options);
  const hasTls = resolved.tls !== undefined;
  reportIgnored(options, variables, hasTls);
  const user = userOf(options, hasTls ? { ...variables, user: undefined } : variables);
  return { ...resolved, user: user ?? clientLogin(options, resolved) };
}

/** Returns the user of `--client`, if its certificate has no common name, and its password is on this machine. */
export function clientLogin(
  { client }: EndpointOptions,
  { tls, outputs }: Omit<ResolvedEndpoints, "user">,
): GivenUser | undefined {
  if (client === undefined || outputs === undefined || commonNameOf(tls) !== undefined) return undefined;
  const passwordFile = pkiLayout(outputs).passwordFile(client);
  return existsSync(passwordFile) ? { text: client, origin: "--client", passwordFile } : undefined;
}

/**
 * Returns the name of the cluster that a command applies to, e.g. from `cluster.yaml`, even if it is not deployed.
 * Returns undefined if the user gave endpoints instead, e.g. with `--endpoints`.
 *
 * @throws {CdktfEtcdError} if the name cannot be read
 */
export async function selectedClusterName(options: EndpointOptions): Promise<string | undefined> {
  return hasOwnEndpoints(options) ? undefined : (await import("./deployed.js")).definedName(options);
}

/** Returns the definition that a command applies to, for advice; undefined if it is invalid, or endpoints are given. */
export async function selectedDefinition(options: EndpointOptions): Promise<Cluster | undefined> {
  return hasOwnEndpoints(options) ? undefined : loadCluster(options).catch(ignoreOwnError);
}

function hasOwnEndpoints(options: EndpointOptions): boolean {
  const variables = selectsCluster(options) ? undefined : etcdctlVariables(process.env);
  return (options.endpoints ?? variables?.endpoints ?? variables?.discoverySrv) !== undefined;
}

function userOf({ user }: EndpointOptions, variables: EtcdctlVariables): GivenUser | undefined {
  if (user !== undefined) return { text: user, origin: "--user" };
  return variables.user === undefined ? undefined : { text: variables.user, origin: "ETCDCTL_USER" };
}

/**
 * Splits a list of endpoints. Besides commas, accepts what people copy from elsewhere: spaces, semicolons, lists in
 * JSON and YAML, and `NAME=URL` as in etcd's `--initial-cluster`.
 */
export function splitEndpoints(text: string): string[] {
  if (text.includes("@")) {
    throw new UsageError("endpoints must not contain a user name or password", {
      remedy: "use --user NAME, and ETCDCTL_PASSWORD for the password",
    });
  }
  return text
    .split(/[\s,;"'“”‘’]+/)
    .map((item) =>
      item
        .replace(/^[\w.-]+=/, "")
        // Keeps the brackets of IPv6 addresses.
        .replace(/\[([^[\]]*)\]|[[\]]/g, (brackets, inner: string | undefined = "") =>
          isIPv6(inner) ? brackets : inner,
        ),
    )
    .filter((item) => item !== "" && item !== "-");
}

const VIA = TARGETS.flatMap((target) => TRAITS[target].via ?? []);

/**
 * Checks that the options for endpoints can be combined.
 *
 * @throws {UsageError} if `--via` is invalid, or `--endpoints` is combined with an option for a deployed cluster
 */
function checkConflicts({ endpoints, outputsFile, via, client }: EndpointOptions): void {
  if (via !== undefined) oneOf("--via", via, VIA);
  if (endpoints === undefined) return;
  if (outputsFile !== undefined) {
    throw new UsageError("--endpoints and --outputs-file cannot be combined", {
      remedy: "use only one of them",
    });
  }
  if (via !== undefined) {
    throw new UsageError("--via can only be used for the deployed cluster, not with --endpoints");
  }
  if (client !== undefined) {
    throw new UsageError("--client cannot be used with --endpoints", {
      remedy: "use --cert and --key instead",
    });
  }
}

/**
 * Whether the user has selected a cluster with a cdktf-etcd option or variable, such as `--cluster` or
 * CDKTF_ETCD_CLUSTER. If so, ETCDCTL_ENDPOINTS is ignored.
 */
function selectsCluster(options: EndpointOptions): boolean {
  const variables = ["CDKTF_ETCD_CLUSTER", OUTPUTS_VARIABLE].map((name) => process.env[name]);
  return hasClusterOption(options) || variables.some((value) => value !== undefined && value !== "");
}

function hasClusterOption(options: EndpointOptions): boolean {
  const { cluster, stack, outputsFile, deployed, via, client } = options;
  return [cluster, stack, outputsFile, deployed, via, client].some((value) => value !== undefined);
}

/**
 * Prints a notice that lists the ETCDCTL_* variables that are ignored in favor of the deployed cluster's endpoints and
 * certificates. Prints nothing if the user chose the cluster with an option such as `--cluster`.
 *
 * @param hasTls whether the cluster uses TLS. If so, ETCDCTL_USER is ignored too, because the client certificate
 * identifies the user.
 */
function reportIgnored(options: EndpointOptions, variables: EtcdctlVariables, hasTls: boolean): void {
  if (hasClusterOption(options)) return;
  const given: Readonly<Record<string, unknown>> = { ...options };
  const ignored = IGNORED_VARIABLES.filter(
    ([name]) => variables[name] !== undefined && given[name] === undefined && (hasTls || name !== "user"),
  ).map(([, variable]) => variable);
  if (ignored.length === 0) return;

  const reason = process.env["CDKTF_ETCD_CLUSTER"] ? ", because CDKTF_ETCD_CLUSTER is set" : "";
  printNotice(`using the cluster in ${definitionFile(options)}${reason}; ignoring ${joinAnd(ignored)}`);
}

/**
 * The ETCDCTL_* variables that the CLI reports as ignored when it connects with the endpoints and certificates from
 * Terraform's outputs. These variables could select a different cluster or user.
 */
const IGNORED_VARIABLES = [
  ["discoverySrv", "ETCDCTL_DISCOVERY_SRV"],
  ["endpoints", "ETCDCTL_ENDPOINTS"],
  ["cacert", "ETCDCTL_CACERT"],
  ["cert", "ETCDCTL_CERT"],
  ["key", "ETCDCTL_KEY"],
  ["user", "ETCDCTL_USER"],
  ["token", "ETCDCTL_AUTH_JWT_TOKEN"],
] as const;

function fromList(
  endpoints: readonly string[],
  options: EndpointOptions,
  variables: EtcdctlVariables,
): ResolvedEndpoints {
  const { cacert = variables.cacert, cert = variables.cert, key = variables.key } = options;
  addToRunContext({ endpoints: endpoints.join(","), cacert, cert, key });
  const tls = readTlsFiles(options, {
    files: variables,
    originOf: (kind) => `ETCDCTL_${kind.toUpperCase()}`,
  });
  return {
    cluster: { endpoints: tls === undefined && !variables.requiresTls ? endpoints : endpoints.map(overTls) },
    tls,
    user: userOf(options, variables),
    privateNetwork: false,
  };
}

/**
 * Adds `https://` to an endpoint without a scheme, e.g. `10.0.0.10:2379`. This mimics what etcdctl does when it has
 * certificates, or when ETCDCTL_INSECURE_TRANSPORT is false.
 *
 * @see `credentialsForEndpoint` in https://github.com/etcd-io/etcd/blob/v3.5.16/client/v3/client.go
 */
export const overTls = (endpoint: string): string =>
  // Other texts without a host are not changed, so that errors contain what the user wrote.
  /:\/\/|^https?[:/]|^\d+$/.test(endpoint) ? endpoint : `https://${endpoint}`;
