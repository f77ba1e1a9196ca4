import { resolve } from "node:path";
import type { TestEtcd } from "../support/etcd";
import type { RawCluster } from "../support/raw-cluster";
import type { Command } from "./measure";

export interface Connection {
  readonly binaries: TestEtcd;
  readonly endpoints: readonly string[];
  /** PEM files; `undefined` without TLS. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string } | undefined;
}

/** A call of etcdctl, curl or openssl. */
export interface Call extends Command {
  /** The checks of `verify` that need this call. */
  readonly checks: string;
  /** How many calls the checks need, usually one per member. */
  readonly times: number;
}

export function connectionTo(cluster: RawCluster, binaries: TestEtcd): Connection {
  const { endpoints, secrets } = cluster;
  if (secrets === undefined) return { binaries, endpoints };
  const { certFile: cert, keyFile: key } = secrets.operator;
  return { binaries, endpoints, tls: { ca: secrets.clientAuthority.caFile, cert, key } };
}

/** Runs the compiled CLI, as in the npm package. */
export function cdktfEtcd(
  label: string,
  { endpoints, tls }: Connection,
  ...args: readonly string[]
): Command {
  const [command = "verify", ...options] = args;
  return {
    label,
    argv: [
      process.execPath,
      resolve("dist/bin/cdktf-etcd.js"),
      ...command.split(" "),
      "--endpoints",
      endpoints.join(","),
      ...(tls === undefined ? [] : ["--cacert", tls.ca, "--cert", tls.cert, "--key", tls.key]),
      ...options,
    ],
  };
}

export function etcdctl({ binaries, endpoints, tls }: Connection, ...args: readonly string[]): Command {
  return {
    label: `etcdctl ${args.join(" ")}`,
    argv: [
      binaries.etcdctl,
      "--endpoints",
      endpoints.join(","),
      ...(tls === undefined ? [] : ["--cacert", tls.ca, "--cert", tls.cert, "--key", tls.key]),
      ...args,
    ],
    env: {},
  };
}

/**
 * Returns the calls that get the same facts as `verify`.
 *
 * It uses as few calls as possible: one call can cover all members, or several checks. The time to compare the output
 * is not included.
 */
export function sameFacts(connection: Connection, peerUrls: readonly string[]): Call[] {
  const members = connection.endpoints.length;
  const [first = ""] = connection.endpoints;
  const one: Connection = { ...connection, endpoints: [first] };
  const once = (checks: string, ...args: readonly string[]): Call => ({
    ...etcdctl(connection, ...args),
    checks,
    times: 1,
  });
  const each = (checks: string, ...args: readonly string[]): Call => ({
    ...etcdctl(one, ...args),
    checks,
    times: members,
  });
  return [
    once(
      "member-answers, same-cluster, one-leader, raft-term, raft-lag, learners, release, known-releases, fragmentation",
      "endpoint",
      "status",
    ),
    once("member-answers", "endpoint", "health"),
    once("same-data", "endpoint", "hashkv"),
    once("no-alarms", "alarm", "list"),
    once("authentication", "auth", "status"),
    each("membership: each member's view", "member", "list"),
    each("write-read", "put", "bench/a", "1"),
    each("write-read", "get", "bench/a"),
    once("write-read", "del", "bench/b"),
    watch(one, members),
    each("write-read", "lease", "grant", "2"),
    curl("database-size, disk-latency", one, `${first}/metrics`, members),
    ...(connection.tls === undefined ? [] : tlsCalls(one, connection.tls, first, peerUrls, members)),
  ];
}

/** Watches the key until the event of the `put` above arrives. */
function watch(one: Connection, times: number): Call {
  const { argv, env } = etcdctl(one, "watch", "bench/a", "--rev=1");
  return {
    label: "etcdctl watch bench/a",
    argv: ["bash", "-c", 'exec 3< <(exec "$@"); read -r line <&3; kill $!', "watch", ...argv],
    ...(env === undefined ? {} : { env }),
    checks: "write-read",
    times,
  };
}

function curl(
  checks: string,
  { tls }: Connection,
  url: string,
  times: number,
  clientCertificate: "certificate" | "none" = "certificate",
): Call {
  const tlsOptions =
    tls === undefined
      ? []
      : ["--cacert", tls.ca, ...(clientCertificate === "none" ? [] : ["--cert", tls.cert, "--key", tls.key])];
  return {
    label: `curl ${url.replace(/\/\/[^/]+/, "//…")}${clientCertificate === "none" ? " without a certificate" : ""}`,
    argv: ["curl", "--silent", "--include", ...tlsOptions, url],
    checks,
    times,
    mayFail: true,
  };
}

function tlsCalls(
  one: Connection,
  tls: NonNullable<Connection["tls"]>,
  endpoint: string,
  [peerUrl = ""]: readonly string[],
  times: number,
): Call[] {
  const handshake = (checks: string, url: string): Call => ({
    label: `openssl s_client, ${checks.startsWith("peer") ? "peer" : "client"} port`,
    argv: [
      ...(["openssl", "s_client", "-connect", new URL(url).host] as const),
      ...["-CAfile", tls.ca, "-cert", tls.cert, "-key", tls.key],
    ],
    checks,
    times,
    mayFail: true,
  });
  return [
    handshake("server-certificate", endpoint),
    handshake("peer-certificate", peerUrl),
    curl("client-access: no client certificate", one, `${endpoint}/version`, times, "none"),
    curl("client-access: plain HTTP", one, `${endpoint.replace("https", "http")}/version`, times, "none"),
    curl("peer-access: no client certificate", one, `${peerUrl}/version`, times, "none"),
    curl("peer-access: plain HTTP", one, `${peerUrl.replace("https", "http")}/version`, times, "none"),
  ];
}
