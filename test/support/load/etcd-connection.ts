import { readFileSync } from "node:fs";
import type { Etcd3 } from "etcd3";
import { lazyRequire } from "../../../lib/common/lazy-require";

/** Absolute paths. */
export interface TlsFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

const CALL_TIMEOUT_MS = 2000;

/**
 * Since version 25, Node rejects an IP address as the TLS server name (DEP0123). With earlier versions, the client also
 * checks that the certificate has the member's address.
 */
const SERVER_NAME =
  parseInt(process.versions.node, 10) >= 25 ? { "grpc.ssl_target_name_override": "localhost" } : {};

/**
 * A client for one endpoint, with one attempt per call. It does not use the project's own client, so that a bug there
 * cannot hide lost writes.
 */
export function connect(endpoint: string, tls: TlsFiles | undefined, timeoutMs = CALL_TIMEOUT_MS): Etcd3 {
  const { Etcd3 } = lazyRequire("etcd3") as typeof import("etcd3");
  const { noop } = lazyRequire("cockatiel") as typeof import("cockatiel");
  return new Etcd3({
    hosts: endpoint,
    // A function, because the deadline is an absolute time.
    defaultCallOptions: () => ({ deadline: Date.now() + timeoutMs }),
    // By default, etcd3 retries writes after a timeout: https://github.com/microsoft/etcd3#usage
    faultHandling: { host: () => noop, global: noop },
    grpcOptions: {
      ...SERVER_NAME,
      "grpc.enable_http_proxy": 0,
      // Without this, a new client would reuse a broken connection.
      "grpc.use_local_subchannel_pool": 1,
      // gRPC waits up to 120 s before it reconnects.
      "grpc.initial_reconnect_backoff_ms": 100,
      "grpc.max_reconnect_backoff_ms": 500,
    },
    ...(tls === undefined ? {} : { credentials: credentialsOf(tls) }),
  });
}

function credentialsOf({ caFile, certFile, keyFile }: TlsFiles) {
  return {
    rootCertificate: readFileSync(caFile),
    certChain: readFileSync(certFile),
    privateKey: readFileSync(keyFile),
  };
}
