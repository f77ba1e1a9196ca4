import type { Etcd3 } from "etcd3";
import { isIPv6 } from "node:net";
import { lazyRequire } from "../common/lazy-require";
import type { Endpoint } from "./endpoint";
import { keepConnections, limitHandshakes, useTls } from "./etcd3-fixes";
import { secureContextOf, type TlsOptions } from "./tls";

export interface Etcd3Options {
  /**
   * Certificates for `https://` endpoints. @default - the CAs that the system and Node trust, and no client certificate
   */
  readonly tls?: TlsOptions | undefined;
  /** Timeout of each call and TLS handshake. It does not apply to streams. */
  readonly callTimeoutMs: number;
  /** Whether to tune the connection for snapshot downloads. @default false */
  readonly isForSnapshots?: boolean | undefined;
}

const CALL_OPTIONS = {
  // With the default of 64 kB, a large response from a distant member mostly waits. A much larger window would not pass
  // through Session Manager within the timeout of a ping.
  "grpc-node.flow_control_window": 262_144,
  // etcd does not allow more than one ping in 5 s (--grpc-keepalive-min-time).
  "grpc.keepalive_time_ms": 6000,
  "grpc.keepalive_timeout_ms": 2000,
};

/**
 * gRPC options for downloading snapshots: a 16 MiB flow control window, and no keepalive pings. Pings are off because
 * their replies would queue behind the snapshot data.
 *
 * @see `bdpLimit` in grpc-go's internal/transport/bdp_estimator.go, which limits etcdctl's window to the same size
 */
const SNAPSHOT_OPTIONS = { "grpc-node.flow_control_window": 16 * 2 ** 20 };

/**
 * Creates an etcd3 client for one endpoint, with retries turned off. It connects on the first call.
 *
 * @throws UsageError for an invalid certificate or key
 */
export function openEtcd3(
  { url, address, serverName }: Endpoint,
  { tls, callTimeoutMs, isForSnapshots }: Etcd3Options,
): Etcd3 {
  // Loaded on first use, because it is slow.
  const { Etcd3 } = lazyRequire("etcd3") as typeof import("etcd3");
  const { noop } = lazyRequire("cockatiel") as typeof import("cockatiel");

  const secureContext = url.startsWith("https:") ? secureContextOf(tls) : undefined;
  const isTunnel = address.host !== serverName;
  const host = isIPv6(address.host) ? `[${address.host}]` : address.host;

  const etcd = new Etcd3({
    // The scheme is always http, because `useTls` replaces the credentials that etcd3 would create for https.
    hosts: `http://${host}:${address.port}`,
    // A function, because the deadline is a point in time.
    defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + callTimeoutMs }),
    // By default, etcd3 retries all calls three times, even writes, and then hides the cause with a circuit breaker.
    faultHandling: { host: () => noop, global: noop },
    grpcOptions: {
      // Do not use the proxy in http_proxy.
      "grpc.enable_http_proxy": 0,
      // Statistics, which take time with many endpoints.
      "grpc.enable_channelz": 0,
      // No limit, like etcd's own client. gRPC's default is 4 MiB, which a few thousand keys can exceed.
      "grpc.max_receive_message_length": -1,
      ...(isForSnapshots ? SNAPSHOT_OPTIONS : CALL_OPTIONS),
      ...(isTunnel ? tunnelOptions(url, serverName) : {}),
      // By default, gRPC waits up to 120 s before it reconnects.
      "grpc.initial_reconnect_backoff_ms": 100,
      "grpc.max_reconnect_backoff_ms": 500,
    },
  });

  if (secureContext !== undefined) useTls(etcd, secureContext);
  return limitHandshakes(keepConnections(etcd), callTimeoutMs);
}

/**
 * Returns the gRPC options for connecting through a tunnel. They make TLS check the server certificate against
 * `serverName` instead of the tunnel's address.
 */
function tunnelOptions(url: string, serverName: string) {
  return { "grpc.ssl_target_name_override": serverName, "grpc.default_authority": new URL(url).host };
}
