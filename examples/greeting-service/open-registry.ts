import { readFileSync } from "node:fs";
import { ServiceRegistry } from "cdktf-etcd/discovery";

/** Output of `cdktf-etcd connect --client NAME --output json`. */
interface Connection {
  readonly endpoints: readonly string[];
  readonly tls: { readonly caFile: string; readonly certFile: string; readonly keyFile: string } | null;
  readonly user: string | null;
}

/** Connects to the cluster in ETCD_CONNECTION. The password of its user, if any, is read from ETCDCTL_PASSWORD. */
export function openRegistry(): ServiceRegistry {
  const text = process.env["ETCD_CONNECTION"];
  if (text === undefined || text === "")
    throw new Error(
      'ETCD_CONNECTION is not set: export ETCD_CONNECTION="$(cdktf-etcd connect --client NAME --output json)"',
    );
  const { endpoints, tls, user } = JSON.parse(text) as Connection;
  return new ServiceRegistry({
    endpoints,
    tls: tls
      ? {
          ca: readFileSync(tls.caFile),
          cert: readFileSync(tls.certFile),
          key: readFileSync(tls.keyFile),
        }
      : undefined,
    user: user === null ? undefined : { name: user, password: process.env["ETCDCTL_PASSWORD"] ?? "" },
  });
}
