import { dirname } from "node:path";
import { forbidsGateway } from "../cluster/access";
import { urlOf } from "../cluster/addresses";
import { hasManagedPki, initialCluster, tlsFilesOf, type Cluster, type Member } from "../cluster/cluster";
import { plainHttpSettings } from "../cluster/plain-http";
import { settingVariables } from "../cluster/settings";
import { TRAITS } from "../cluster/traits";
import { quoteValue, refuseUnwritable } from "./quoting";
import { renderTemplate } from "./template";

export interface EnvFileOptions {
  /** Version of etcd, e.g. `3.6.14`. It is needed because some `ETCD_*` variable names differ between versions. */
  readonly release: string;
  /** Absolute path of etcd's data directory (`ETCD_DATA_DIR`). */
  readonly dataDir: string;
  /**
   * `ETCD_INITIAL_CLUSTER` for a member that joins an existing cluster, after `member add`.
   * @default - the member is part of a new cluster
   */
  readonly existingCluster?: string | undefined;
  /**
   * Maps the member's DNS names to IP addresses for its listen URLs, because etcd cannot listen on a DNS name.
   * @default - the names are written as they are
   */
  readonly resolved?: ReadonlyMap<string, readonly string[]> | undefined;
}

type Values = Readonly<Record<string, string>>;

/**
 * Renders the env file of a member, with all settings: etcd gets no command line flags.
 *
 * @throws DefinitionError with each value that cannot be written safely
 */
export function renderEnvFile(cluster: Cluster, member: Member, options: EnvFileOptions): string {
  const { release } = options;
  const values = { ...memberValues(cluster, member, options), ...tlsValues(cluster, member) };
  const defined = {
    ...plainHttpSettings(cluster, member),
    ...cluster.etcd.settings,
    ...(forbidsGateway(cluster) && { enableGrpcGateway: false }),
  };
  const settings = Object.fromEntries(settingVariables(defined, release, cluster.target));

  refuseUnwritable(Object.entries({ ...values, ...settings }));
  return renderTemplate("etcd.env", { ...quoted(values), release, settings: quoted(settings) });
}

function quoted(values: Values): Values {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, quoteValue(value)]));
}

function memberValues(cluster: Cluster, member: Member, options: EnvFileOptions): Values {
  const { dataDir, existingCluster, resolved } = options;
  const listenOn = (url: string): string => {
    const { protocol, hostname, port } = new URL(url);
    const addresses = resolved?.get(hostname);
    if (addresses === undefined) return url;
    return addresses.map((address) => urlOf(protocol.slice(0, -1), address, port)).join(",");
  };

  return {
    name: member.name,
    dataDir,
    listenPeerUrls: listenOn(member.peerUrl),
    listenClientUrls: clientListeners(cluster, member).map(listenOn).join(","),
    peerUrl: member.peerUrl,
    clientUrl: member.clientUrl,
    ...(member.metricsUrl !== undefined && { listenMetricsUrls: listenOn(member.metricsUrl) }),
    peerList: existingCluster ?? initialCluster(cluster.members),
    initialClusterState: existingCluster === undefined ? "new" : "existing",
    initialClusterToken: cluster.etcd.initialClusterToken,
  };
}

/**
 * Returns the URLs on which a member listens for clients. On AWS and over SSH, this includes loopback, where etcdctl
 * connects by default.
 */
function clientListeners(cluster: Cluster, member: Member): string[] {
  if (TRAITS[cluster.target].isOnThisMachine) return [member.clientUrl];
  const { protocol, port } = new URL(member.clientUrl);
  // In Go, this wildcard includes IPv6.
  if (cluster.target === "ssh" && cluster.listenOnAllInterfaces) return [`${protocol}//0.0.0.0:${port}`];
  return [member.clientUrl, `${protocol}//127.0.0.1:${port}`];
}

function tlsValues(cluster: Cluster, member: Member): Values {
  if (cluster.tls === undefined) return {};

  const client = tlsFilesOf(cluster.tls.client, member.name);
  const peer = tlsFilesOf(cluster.tls.peer, member.name);
  const gateway = `${dirname(client.certFile)}/gateway`;
  return {
    clientCaFile: client.caFile,
    serverCertFile: client.certFile,
    serverKeyFile: client.keyFile,
    ...(hasManagedPki(cluster) && { gatewayCertFile: `${gateway}.crt`, gatewayKeyFile: `${gateway}.key` }),
    peerCaFile: peer.caFile,
    peerCertFile: peer.certFile,
    peerKeyFile: peer.keyFile,
  };
}
