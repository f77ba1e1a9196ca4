import { createHash, type X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { existsSync, readFileSync, statSync } from "node:fs";
import type { TlsOptions } from "../client";
import { tlsFilesOf, type Cluster, type LocalCluster, type Tls, type TlsFiles } from "../cluster/cluster";
import { ExternalError } from "../common/errors";
import { UPDATE_PKI } from "../pki/advice";
import { isPemFile, readPemFile, tlsProblems } from "../x509/files";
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
 * Returns a fingerprint of the CAs that a member is configured to trust, to detect when it needs a restart. etcd loads
 * CAs only at startup, whereas it rereads certificates and keys for each connection: `GetCertificate` in
 * https://github.com/etcd-io/etcd/blob/v3.5.16/client/pkg/transport/listener.go.
 *
 * @returns short hashes of the client CAs, then of the peer CAs, e.g. `1a2b3c4d 5e6f7a8b,9c0d1e2f`; undefined if a file
 * does not exist
 */
export function trustOf(tls: Tls | undefined, memberName: string): string | undefined {
  if (tls === undefined) return "";
  return trustInFiles([tls.client, tls.peer].map((plane) => tlsFilesOf(plane, memberName).caFile));
}

/**
 * Returns short hashes of the CA certificates in these files, with commas within a file and spaces between files, as in
 * {@link trustOf}. Undefined if a file cannot be read.
 */
export function trustInFiles(caFiles: readonly string[]): string | undefined {
  const files = caFiles.map((file) => readPemFile(file));
  if (!files.every(isPemFile)) return undefined;
  return files.map(({ content }) => certificatesIn(content).map(hashOf).sort().join()).join(" ");
}

export const hashOf = ({ raw }: X509Certificate): string =>
  createHash("sha256").update(raw).digest("hex").slice(0, 8);

/**
 * Whether every member would accept the certificate in `certFile`, because it has loaded the issuing CA. That CA is
 * looked up in `caFile`. False if a file is missing.
 *
 * @param loaded for each member, the comma-separated hashes of its client CAs or its peer CAs (see {@link trustOf})
 */
export function isAcceptedBy(loaded: readonly string[], certFile: string, caFile: string): boolean {
  const [[certificate] = [], cas = []] = [certFile, caFile]
    .map((file) => readPemFile(file))
    .map((file) => (isPemFile(file) ? certificatesIn(file.content) : []));
  const issuers = cas.filter(({ publicKey }) => certificate?.verify(publicKey)).map(hashOf);
  return loaded.every((hashes) => hashes.split(",").some((hash) => issuers.includes(hash)));
}

/**
 * Whether the old and the new trusted CAs have a client CA and a peer CA in common, so that members can still connect
 * during a rolling restart. Both arguments are CA hashes from {@link trustOf}.
 */
export function keepsTrust(old: string, now: string): boolean {
  const planesOf = (trust: string): string[][] => trust.split(" ").map((plane) => plane.split(","));
  return planesOf(old).every((hashes, plane) => hashes.some((hash) => planesOf(now)[plane]?.includes(hash)));
}

/** Reads the operator's CA, certificate and key; undefined without TLS, or if a file is missing. */
export function operatorTls({ tls }: Pick<Cluster, "tls">): TlsOptions | undefined {
  if (tls === undefined) return undefined;
  const { caFile, certFile, keyFile } = tls.operator;
  if (![caFile, certFile, keyFile].every((file) => existsSync(file) && statSync(file).isFile())) {
    return undefined;
  }
  return { ca: readFileSync(caFile), cert: readFileSync(certFile), key: readFileSync(keyFile) };
}

/**
 * Throws if the operator's client certificate exists, but it or its key is unusable, e.g. in a dry run, which does not
 * reissue them. Unlike a failed connection, this error names the file.
 */
export function checkOperatorKey({ tls }: Pick<Cluster, "tls">): void {
  if (tls === undefined || !existsSync(tls.operator.certFile)) return;
  const { certFile, keyFile } = tls.operator;
  const [problem] = tlsProblems({ cert: readPemFile(certFile), key: readPemFile(keyFile) });
  if (problem) throw new ExternalError(problem.message, tls.pkiFolder ? { remedy: UPDATE_PKI } : problem);
}
