import type { ClientsState } from "../access/clients";
import { ClusterClient, EndpointProblem, isTimeout, restate, type ClusterClientOptions } from "../client";
import { TARGETS } from "../cluster/cluster";
import type { ClusterOutputs } from "../cluster/outputs";
import { TRAITS } from "../cluster/traits";
import { UsageError } from "../common/errors";
import { parseUser } from "../project/credentials";
import { durationMs } from "../project/options";
import { deployedOn } from "../targets";
import type { Tunnels } from "../targets/deployed";
import { status } from "../verification";
import { defaultCallTimeoutMs, longestCallTimeoutMs, type ClusterConnection } from "../verification/options";
import { explainDenied, type NeededAccess } from "./denied";
import type { EndpointOptions } from "./endpoint-options";
import { resolveEndpoints } from "./endpoints";
import { etcdctlVariables } from "./etcdctl-environment";

/**
 * The command that a check ends:
 * - `deploy`: Terraform's apply, after which `roll` may still have work to do, such as promoting new members
 * - `change`: `up`, `roll` or `pki rotate-ca`
 * - `restore`: a restore
 */
export type Occasion = "deploy" | "change" | "restore";

/** Whether the cluster was just deployed from its definition, so that the definition alone says how to connect. */
export const isAfterDeploy = ({ occasion }: ConnectionOptions): boolean =>
  occasion === "deploy" || occasion === "change";

/** Options of commands that connect to a cluster: endpoints, credentials and request timeout. */
export interface ConnectionOptions extends EndpointOptions {
  readonly callTimeout?: string | undefined;
  /** Why a check connects. @default - the user has asked for it */
  readonly occasion?: Occasion | undefined;
  /** @internal The users as that command has read them. @default - the check reads them */
  readonly knownUsers?: ClientsState | undefined;
}

/**
 * Resolves the cluster's endpoints and credentials, and calls `use` with them. If SSH or Session Manager tunnels are
 * needed and available, they are open while `use` runs.
 *
 * @param use gets the Terraform outputs if the endpoints are from a deployed cluster
 * @throws {UsageError} for invalid or conflicting options
 * @throws {ExternalError} if nothing is deployed, its certificates cannot be read, or the tunnels cannot be opened
 */
export async function withEndpoints<T>(
  options: ConnectionOptions,
  signal: AbortSignal,
  use: (connection: ClusterConnection, outputs: ClusterOutputs | undefined) => Promise<T>,
): Promise<T> {
  // After a deploy, the other variables may be for a different cluster.
  const variables = etcdctlVariables(
    isAfterDeploy(options) ? { ETCDCTL_PASSWORD: process.env["ETCDCTL_PASSWORD"] } : process.env,
  );
  const callTimeoutMs =
    parseCallTimeout("--call-timeout", options.callTimeout) ??
    parseCallTimeout("ETCDCTL_COMMAND_TIMEOUT", variables.commandTimeout);

  const resolved = await resolveEndpoints(options, variables);
  const { cluster, tls, privateNetwork, outputs } = resolved;
  const user = resolved.user && parseUser(resolved.user, variables.password);
  const connection: ClusterConnection = { ...cluster, tls, user, privateNetwork, callTimeoutMs, signal };

  const tunnels = await tunnelsIfNeeded(options.via, outputs, connection, signal);
  const route = tunnels && { connectTo: tunnels.connectTo, tunnelFailure: tunnels.tunnelFailure };
  try {
    return await use({ ...connection, ...route }, outputs);
  } finally {
    await tunnels?.close();
  }
}

/**
 * Opens SSH or Session Manager tunnels to a deployed cluster, if `--via` is given or no member is directly reachable.
 * Returns undefined if no tunnels are needed or available. The caller must close the tunnels.
 */
export async function tunnelsIfNeeded(
  via: string | undefined,
  outputs: ClusterOutputs | undefined,
  connection: ClusterConnection,
  signal: AbortSignal,
): Promise<Tunnels | undefined> {
  const owner = via === undefined ? undefined : TARGETS.find((target) => TRAITS[target].via === via);
  if (owner !== undefined && owner !== outputs?.target) {
    throw new UsageError(`--via ${via} is only for clusters ${TRAITS[owner].location}`, {
      remedy: "omit --via",
    });
  }

  if (outputs === undefined) return undefined;
  const { route } = await deployedOn(outputs.target);
  return route?.(outputs, { isForced: via !== undefined, connection, signal });
}

/**
 * Calls `use` with an etcd client for all members of the cluster, and disconnects when `use` has settled. It is for
 * commands that need the role root, and explains a denied request accordingly.
 */
export function withMembers<T>(
  options: ConnectionOptions,
  signal: AbortSignal,
  use: (
    client: ClusterClient,
    connection: ClusterConnection,
    outputs: ClusterOutputs | undefined,
  ) => Promise<T>,
): Promise<T> {
  return withEndpoints(options, signal, (connection, outputs) =>
    ClusterClient.with(clientOptions(connection), async (client) => {
      try {
        return await use(client, connection, outputs);
      } catch (error) {
        throw await explainFailure(error, connection, options, "root");
      }
    }),
  );
}

/** Returns the options for creating a `ClusterClient`: the connection's endpoints, credentials, tunnels and timeout. */
export function clientOptions(connection: ClusterConnection): ClusterClientOptions {
  const { tls, user, connectTo, callTimeoutMs = defaultCallTimeoutMs } = connection;
  return { endpoints: clientUrls(connection), tls, user, connectTo, callTimeoutMs };
}

/**
 * Takes the error of a failed etcd request, and returns an error with a more precise cause and remedy, e.g. for a
 * denied request, a rejected certificate, a wrong port or stopped members. Returns `error` if there is nothing to add.
 */
export async function explainFailure(
  error: unknown,
  connection: ClusterConnection,
  options: ConnectionOptions,
  needs: NeededAccess,
): Promise<unknown> {
  if (!(error instanceof EndpointProblem)) return error;

  const { tls, user, expectation } = connection;

  // A tunnel that leads nowhere closes connections, like a member with the other scheme.
  if (error.kind === "speaks-plain-text" || error.kind === "speaks-tls") {
    const [tunnel] = clientUrls(connection).flatMap((url) => connection.tunnelFailure?.(url) ?? []);
    if (tunnel !== undefined) return restate(error, tunnel.kind ?? "unreachable", tunnel.message, tunnel);
  }
  if (isTimeout(error.kind)) {
    const failures = clientUrls(connection).map((url) => connection.tunnelFailure?.(url, error));
    const silent = failures.find((failure) => failure?.kind === error.kind);
    if (silent !== undefined) return restate(error, error.kind, error.message, silent);
  }
  if (error.kind === "refused" && expectation?.startRemedy !== undefined) {
    return restate(error, error.kind, error.message, { remedy: expectation.startRemedy("MEMBER") });
  }
  // Without `user`, the problem is that the certificate's user does not exist.
  if (error.kind === "permission-denied" || (error.kind === "wrong-password" && user === undefined)) {
    const { message, remedy } = explainDenied(needs, options, { tls, user: user?.name, expectation });
    return restate(error, error.kind, message, { remedy });
  }
  return GUESSED.test(error.kind) ? withDiagnosis(error, connection) : error;
}

/** Matches the kinds of connection error, e.g. `tls` or `disconnected`, that need a test connection to diagnose. */
const GUESSED = /certificate|^(?:tls|not-etcd|speaks-tls|speaks-plain-text|disconnected)$/;

/**
 * Probes the endpoints to find the exact cause of a connection error, e.g. which certificate was rejected. Returns a
 * new error with that cause, or `error` if the probe finds none.
 */
async function withDiagnosis(error: EndpointProblem, connection: ClusterConnection): Promise<unknown> {
  const rows = await status(connection);
  const row =
    rows.find(({ problem }) => problem?.kind.includes("certificate") === true) ??
    rows.find(({ problem }) => GUESSED.test(problem?.kind ?? ""));
  if (row?.problem === undefined) return error;

  const { kind, message, remedy = "", detail } = row.problem;
  const subject = rows.length > 1 ? `${row.endpoint}: ` : "";
  return new EndpointProblem(kind, `${subject}${message}`, { remedy, detail, cause: error });
}

export function clientUrls(connection: ClusterConnection): readonly string[] {
  return connection.endpoints ?? connection.expectation.members.map(({ endpoint }) => endpoint);
}

/**
 * Parses a request timeout such as `5s` into milliseconds. `origin` is the option or variable to name in errors.
 *
 * @throws {UsageError} if `text` is not a positive duration of at most one hour
 */
export function parseCallTimeout(origin: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const ms = durationMs(origin, text);
  if (ms > 0 && ms <= longestCallTimeoutMs) return ms;
  throw new UsageError(`${origin} must be greater than 0 and at most 1h, got "${text}"`);
}
