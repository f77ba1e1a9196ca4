import { isAuthEnabled } from "../../access/users";
import { compareForDeploy } from "../../users/compare-for-deploy";
import {
  ClusterClient,
  settle,
  isOutOfReach,
  parseEndpoints,
  secureContextOf,
  type TlsOptions,
} from "../../client";
import type { Cluster } from "../../cluster/cluster";
import type { ClusterOutputs } from "../../cluster/outputs";
import { printWarning } from "../../common/print";
import { MissingCredentials, readTlsFiles } from "../../project/credentials";
import type { DeployedCertificate } from "../../project/outdated-pki";
import { status } from "../../verification";
import { defaultCallTimeoutMs, type ClusterConnection } from "../../verification/options";
import { probeTls } from "../../verification/probes/tls-handshake";
import type { OpenOptions } from "../target";
import { isFromEtcd, route } from "./deployed";
import type { SsmTunnels } from "./session-manager/tunnels";

interface AwsAccessOptions extends Pick<OpenOptions, "user"> {
  readonly signal: AbortSignal;
  /** Reads the cluster's outputs from Terraform's state; undefined if it has none. */
  readonly readOutputs: () => Promise<ClusterOutputs | undefined>;
}

/**
 * Manages the connection to the members on AWS: direct if possible, or else through Session Manager tunnels. It can
 * reconnect after Terraform has replaced instances.
 */
export class AwsAccess {
  /** Whether this computer has reached at least one member's EC2 instance, even if etcd is not running there. */
  isReachable = false;
  private hasResponded = false;
  private tunnels: SsmTunnels | undefined;
  private readonly tls: TlsOptions | undefined;

  constructor(
    public outputs: ClusterOutputs,
    private readonly options: AwsAccessOptions,
  ) {
    const { caFile, certFile, keyFile } = outputs.tls ?? {};
    try {
      this.tls = readTlsFiles({}, { files: { cacert: caFile, cert: certFile, key: keyFile } });
    } catch (error) {
      // Terraform's part of a deploy does not need the operator's key.
      if (!(error instanceof MissingCredentials)) throw error;
      printWarning(error);
    }
  }

  get connection(): ClusterConnection {
    const { tls, tunnels, outputs } = this;
    const { user, signal } = this.options;
    const members = outputs.members.map(({ name, endpoint }) => ({ name, endpoint, peerUrls: [] }));
    const { connectTo, tunnelFailure } = tunnels ?? {};
    return { expectation: { members }, tls, user, signal, privateNetwork: true, connectTo, tunnelFailure };
  }

  /** Checks whether the members are reachable, and opens tunnels if needed. The caller must call {@link close}. */
  async connect(): Promise<void> {
    const { outputs, tunnels: previous } = this;
    if (outputs.tls !== undefined && this.tls === undefined) return;
    if (previous === undefined && this.hasResponded) return;

    const connection = { ...this.connection, connectTo: undefined, tunnelFailure: undefined };
    const options = { isForced: false, connection, signal: this.options.signal };
    // Without a direct route, both wait for the same timeout.
    [this.tunnels] = await Promise.all([route(outputs, options, !this.hasResponded), this.probe()]);
    await previous?.close();
    if (this.tunnels !== undefined) await this.probe();
  }

  /** Rereads Terraform's outputs and connects again, to reach instances that Terraform has just created. */
  async reconnect(): Promise<void> {
    this.outputs = (await this.options.readOutputs()) ?? this.outputs;
    await this.connect();
  }

  /**
   * Returns the server certificate that each reachable member presents on its client port. Peer certificates are not
   * read, because Session Manager tunnels only forward the client port.
   */
  async servedCertificates(): Promise<DeployedCertificate[]> {
    if (!this.isReachable || this.tls === undefined) return [];

    const context = secureContextOf(this.tls);
    const served = parseEndpoints(this.connection).map(async (endpoint) => {
      const [certificate] = (await probeTls(endpoint, context, defaultCallTimeoutMs)).chain;
      if (certificate === undefined) return [];
      return [{ member: endpoint.label, purpose: "server", certificate } as const];
    });
    return (await Promise.all(served)).flat();
  }

  /** Whether a member has the users that `clients` declares, and authentication if `auth` wants it. */
  async confirmsAccess(cluster: Cluster): Promise<boolean> {
    if (!this.hasResponded) return false;

    const { tls, connectTo, signal } = this.connection;
    const endpoints = this.outputs.members.map(({ endpoint }) => endpoint);
    const confirm = async (client: ClusterClient): Promise<boolean> => {
      const { member, value: isEnabled } = await client.hedged(isAuthEnabled, { signal });
      if (cluster.auth === true && !isEnabled) return false;
      return !(await compareForDeploy(member, cluster)).differs;
    };
    const answer = await ClusterClient.with(
      { endpoints, tls, connectTo, callTimeoutMs: defaultCallTimeoutMs },
      (client) => settle(confirm(client)),
    );
    return answer.ok && answer.value;
  }

  async close(): Promise<void> {
    await this.tunnels?.close();
  }

  private async probe(): Promise<void> {
    if (this.hasResponded) return;
    const rows = await status(this.connection);
    this.isReachable ||= rows.some(({ problem }) => !isOutOfReach(problem?.kind));
    this.hasResponded = rows.some(isFromEtcd);
  }
}
