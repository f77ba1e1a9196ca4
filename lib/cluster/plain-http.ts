/** Clusters with `tls: false`, to which everyone who can connect has full access. */
import type { Cluster, Member } from "./cluster";
import type { EtcdSettings } from "./settings/table";
import { TRAITS } from "./traits";

/**
 * Returns etcd settings that protect a member without TLS from malicious web pages; empty with TLS. They disable the
 * HTTP gateway, and restrict the accepted host names to prevent DNS rebinding.
 *
 * @see `HostWhitelist` in https://github.com/etcd-io/etcd/blob/release-3.6/server/embed/config.go
 */
export function plainHttpSettings(
  cluster: Cluster,
  { name, address, clientAddress = address }: Member,
): Partial<EtcdSettings> {
  if (cluster.tls !== undefined) return {};
  const domain = cluster.target === "aws" ? cluster.aws.dns?.domain : undefined;
  const names = [
    "localhost",
    "127.0.0.1",
    clientAddress,
    name,
    ...(domain === undefined ? [] : [`${name}.${domain}`]),
  ];
  // Browsers can call the gateway, but not gRPC. gRPC clients are not affected: etcd does not check host names there.
  return { enableGrpcGateway: false, hostWhitelist: [...new Set(names)] };
}

/** Returns a warning that the cluster does not use TLS, or undefined if it does. */
export function plainHttpWarning({ name, tls, target, etcd, members }: Cluster): string | undefined {
  if (tls !== undefined) return undefined;
  const users = TRAITS[target].isOnThisMachine
    ? "every user of this machine"
    : `everyone with access to port ${new URL(members[0]!.clientUrl).port}`;
  const pages = etcd.settings.enableGrpcGateway === true ? ", and every web page that they open," : "";
  return `${name} does not use TLS: ${users}${pages} can read and write all keys. Use it only for tests, or create a cluster without tls: false`;
}
