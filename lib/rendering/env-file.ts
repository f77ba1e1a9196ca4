import { dirname } from "node:path";
import { urlOf } from "../cluster/addresses";
import { hasManagedPki, initialCluster, tlsFilesOf, type Cluster, type Member } from "../cluster/cluster";
import { plainHttpSettings } from "../cluster/plain-http";
import { settingVariables } from "../cluster/settings";
import { TRAITS } from "../cluster/traits";
import { quoteValue, refuseUnwritable } from "./quoting";
import { renderTemplate } from "./template";

export interface EnvFileOptions {
  /** Release of etcd, e.g. `3.6.14`. Names of settings depend on it. */
  readonly release: string;
  /** `ETCD_DATA_DIR`, absolute. */
  readonly dataDir: string;
  /**
   * `ETCD_INITIAL_CLUSTER` for a member that joins an existing cluster, after `member add`.
   * @default - the member is part of a new cluster
   */
  readonly existingCluster?: string | undefined;
  /**
   * IP addresses for the member's DNS names, because etcd does not listen on names.
   * @default - the names are written as they are
   */
  readonly resolved?: ReadonlyMap<string, readonly string[]> | undefined;
}

interface Group {
  readonly title: string;
  readonly variables: Readonly<Record<string, string>>;
}

/**
 * The env file of a member, with all settings: etcd gets no command line flags.
 *
 * @throws DefinitionError with each value that cannot be written safely
 */
export function renderEnvFile(cluster: Cluster, member: Member, options: EnvFileOptions): string {
  const groups = groupsOf(cluster, member, options);
  refuseUnwritable(groups.flatMap(({ variables }) => Object.entries(variables)));
  return renderTemplate("etcd.env", {
    groups: groups.map(({ title, variables }) => ({
      title,
      variables: Object.entries(variables).map(([name, value]) => ({ name, value: quoteValue(value) })),
    })),
  });
}

/** The variables in the env file, by name. */
export function envVariables(
  cluster: Cluster,
  member: Member,
  options: EnvFileOptions,
): ReadonlyMap<string, string> {
  return new Map(groupsOf(cluster, member, options).flatMap(({ variables }) => Object.entries(variables)));
}

function groupsOf(cluster: Cluster, member: Member, options: EnvFileOptions): Group[] {
  const { release, dataDir, existingCluster, resolved } = options;
  const listenOn = (url: string): string => {
    const { protocol, hostname, port } = new URL(url);
    return (
      resolved
        ?.get(hostname)
        ?.map((address) => urlOf(protocol.slice(0, -1), address, port))
        .join(",") ?? url
    );
  };
  const settings = { ...plainHttpSettings(cluster, member), ...cluster.etcd.settings };
  return [
    { title: "Identity", variables: { ETCD_NAME: member.name, ETCD_DATA_DIR: dataDir } },
    {
      title: "URLs",
      variables: {
        ETCD_LISTEN_PEER_URLS: listenOn(member.peerUrl),
        ETCD_LISTEN_CLIENT_URLS: clientListeners(cluster, member).map(listenOn).join(","),
        ETCD_INITIAL_ADVERTISE_PEER_URLS: member.peerUrl,
        ETCD_ADVERTISE_CLIENT_URLS: member.clientUrl,
        ...(member.metricsUrl === undefined ? {} : { ETCD_LISTEN_METRICS_URLS: listenOn(member.metricsUrl) }),
      },
    },
    {
      title: "Initial cluster; only for the first start",
      variables: {
        ETCD_INITIAL_CLUSTER: existingCluster ?? initialCluster(cluster.members),
        ETCD_INITIAL_CLUSTER_STATE: existingCluster === undefined ? "new" : "existing",
        ETCD_INITIAL_CLUSTER_TOKEN: cluster.etcd.initialClusterToken,
      },
    },
    ...tls(cluster, member),
    {
      title: `Settings for etcd ${release}`,
      variables: Object.fromEntries(settingVariables(settings, release, cluster.target)),
    },
  ];
}

/** On their own machines, members also listen on loopback, where etcdctl connects by default. */
function clientListeners(cluster: Cluster, member: Member): string[] {
  if (TRAITS[cluster.target].isOnThisMachine) return [member.clientUrl];
  const { protocol, port } = new URL(member.clientUrl);
  // In Go, this wildcard includes IPv6.
  if (cluster.target === "ssh" && cluster.listenOnAllInterfaces) return [`${protocol}//0.0.0.0:${port}`];
  return [member.clientUrl, `${protocol}//127.0.0.1:${port}`];
}

function tls(cluster: Cluster, member: Member): Group[] {
  if (cluster.tls === undefined) return [];
  const client = tlsFilesOf(cluster.tls.client, member.name);
  const peer = tlsFilesOf(cluster.tls.peer, member.name);
  // By default, the HTTP gateway connects with the server certificate, and so runs requests as the member's user.
  const gateway = `${dirname(client.certFile)}/gateway`;
  return [
    {
      title: "Mutual TLS",
      variables: {
        ETCD_TRUSTED_CA_FILE: client.caFile,
        ETCD_CERT_FILE: client.certFile,
        ETCD_KEY_FILE: client.keyFile,
        ...(hasManagedPki(cluster) && {
          ETCD_CLIENT_CERT_FILE: `${gateway}.crt`,
          ETCD_CLIENT_KEY_FILE: `${gateway}.key`,
        }),
        ETCD_CLIENT_CERT_AUTH: "true",
        ETCD_PEER_TRUSTED_CA_FILE: peer.caFile,
        ETCD_PEER_CERT_FILE: peer.certFile,
        ETCD_PEER_KEY_FILE: peer.keyFile,
        ETCD_PEER_CLIENT_CERT_AUTH: "true",
      },
    },
  ];
}
