import { createHash, type X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { existsSync, statSync } from "node:fs";
import type { TlsOptions } from "../client";
import { tlsFilesOf, type Cluster, type LocalCluster, type Tls, type TlsFiles } from "../cluster/cluster";
import { ExternalError } from "../common/errors";
import { UPDATE_PKI } from "../pki/advice";
import { isPemFile, readPem, readPemFile, tlsProblems } from "../x509/files";
import { certificatesIn } from "../x509/pem";

/** Returns the cluster with absolute paths for its TLS files, because etcd runs in a different working directory. */
export function withAbsoluteTls(cluster: LocalCluster): LocalCluster {
  const { tls } = cluster;
  if (tls === undefined) return cluster;
  const absolute = ({ caFile, certFile, keyFile }: TlsFiles): TlsFiles => ({
    caFile: resolve(caFile),
    certFile: resolve(certFile),
    keyFile: resolve(keyFile),
  });
  return {
    ...cluster,
    tls: {
      ...tls,
      client: absolute(tls.client),
      peer: absolute(tls.peer),
      operator: absolute(tls.operator),
    },
  };
}

/**
 * Returns a fingerprint of the CAs that a member is configured to trust. If it changes, the member needs a restart.
 *
 * @returns short hashes of the client CAs, then of the peer CAs, e.g. `1a2b3c4d 5e6f7a8b,9c0d1e2f`; undefined if a file
 * cannot be read; empty without TLS
 */
export function trustOf(tls: Tls | undefined, memberName: string): string | undefined {
  if (tls === undefined) return "";
  // etcd loads CAs only at startup, whereas it rereads certificates and keys for each connection: `GetCertificate` in
  // https://github.com/etcd-io/etcd/blob/v3.5.16/client/pkg/transport/listener.go.
  return trustInFiles([tls.client, tls.peer].map((plane) => tlsFilesOf(plane, memberName).caFile));
}

/**
 * Returns short hashes of the CA certificates in `caFiles`, or undefined if a file cannot be read. Spaces separate the
 * files, and commas the CAs of one file, e.g. `1a2b3c4d 5e6f7a8b,9c0d1e2f`.
 */
export function trustInFiles(caFiles: readonly string[]): string | undefined {
  const files = caFiles.map((file) => readPemFile(file));
  if (!files.every(isPemFile)) return undefined;
  return files.map(({ content }) => certificatesIn(content).map(hashOf).sort().join()).join(" ");
}

export const hashOf = ({ raw }: X509Certificate): string =>
  createHash("sha256").update(raw).digest("hex").slice(0, 8);

/**
 * Whether every member trusts the CA that signed the certificate in `certFile`.
 *
 * @param loaded for each member, the comma-separated hashes of the CAs that it trusts, e.g. `5e6f7a8b,9c0d1e2f`
 * @param caFile the CA bundle in which to look for the signing CA
 */
export function isAcceptedBy(loaded: readonly string[], certFile: string, caFile: string): boolean {
  const [[certificate] = [], cas = []] = [certFile, caFile]
    .map((file) => readPemFile(file))
    .map((file) => (isPemFile(file) ? certificatesIn(file.content) : []));
  const issuers = cas.filter(({ publicKey }) => certificate?.verify(publicKey)).map(hashOf);
  return loaded.every((hashes) => hashes.split(",").some((hash) => issuers.includes(hash)));
}

/**
 * Whether a change of trusted CAs keeps at least one client CA and one peer CA, as a rolling restart requires. The
 * arguments are the CA hashes before and after the change, from {@link trustOf}.
 */
export function keepsTrust(old: string, now: string): boolean {
  const planesOf = (trust: string): string[][] => trust.split(" ").map((plane) => plane.split(","));
  return planesOf(old).every((hashes, plane) => hashes.some((hash) => planesOf(now)[plane]?.includes(hash)));
}

/** Reads the administrator's TLS files (CA, client certificate, key); undefined without TLS, or if one is missing. */
export function operatorTls({ tls }: Pick<Cluster, "tls">): TlsOptions | undefined {
  if (tls === undefined) return undefined;
  const { caFile, certFile, keyFile } = tls.operator;
  if (![caFile, certFile, keyFile].every((file) => existsSync(file) && statSync(file).isFile())) {
    return undefined;
  }
  return { ca: readPem(caFile), cert: readPem(certFile), key: readPem(keyFile) };
}

/** Throws if the administrator's client certificate or its key is unusable. Ignores a missing certificate. */
export function checkOperatorKey({ tls }: Pick<Cluster, "tls">): void {
  if (tls === undefined || !existsSync(tls.operator.certFile)) return;
  const { certFile, keyFile } = tls.operator;
  // A dry run does not reissue unusable files, and a failed connection would not name them.
  const [problem] = tlsProblems({ cert: readPemFile(certFile), key: readPemFile(keyFile) });
  if (problem) throw new ExternalError(problem.message, tls.pkiFolder ? { remedy: UPDATE_PKI } : problem);
}
