import { createHash, type X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { existsSync, readFileSync, statSync } from "node:fs";
import type { TlsOptions } from "../client";
import { tlsFilesOf, type Cluster, type LocalCluster, type Tls, type TlsFiles } from "../cluster/cluster";
import { ExternalError } from "../common/errors";
import { UPDATE_PKI } from "../pki/advice";
import { isPemFile, readPemFile, tlsProblems } from "../x509/files";
import { certificatesIn } from "../x509/pem";

/** Makes the paths absolute, because etcd runs in another working directory. */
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
 * Returns a short hash of each CA certificate. etcd loads CAs only when it starts, so a new CA needs a restart.
 * Certificates and keys are read again for each connection: `GetCertificate` in
 * https://github.com/etcd-io/etcd/blob/v3.5.16/client/pkg/transport/listener.go.
 *
 * @returns the hashes for clients and for peers, for example `1a2b3c4d 5e6f7a8b,9c0d1e2f`; undefined if a file does not
 * exist
 */
export function trustOf(tls: Tls | undefined, memberName: string): string | undefined {
  if (tls === undefined) return "";
  return trustInFiles([tls.client, tls.peer].map((plane) => tlsFilesOf(plane, memberName).caFile));
}

/** Returns the hashes of the CA certificates in these files, in the format of {@link trustOf}. */
export function trustInFiles(caFiles: readonly string[]): string | undefined {
  const files = caFiles.map((file) => readPemFile(file));
  if (!files.every(isPemFile)) return undefined;
  return files.map(({ content }) => certificatesIn(content).map(hashOf).sort().join()).join(" ");
}

export const hashOf = ({ raw }: X509Certificate): string =>
  createHash("sha256").update(raw).digest("hex").slice(0, 8);

/**
 * Whether every member has loaded the CA in `caFile` that has issued a certificate. False if a file is missing.
 *
 * @param loaded for each member, the part of {@link trustOf} for clients or for peers
 */
export function isAcceptedBy(loaded: readonly string[], certFile: string, caFile: string): boolean {
  const [[certificate] = [], cas = []] = [certFile, caFile]
    .map((file) => readPemFile(file))
    .map((file) => (isPemFile(file) ? certificatesIn(file.content) : []));
  const issuers = cas.filter(({ publicKey }) => certificate?.verify(publicKey)).map(hashOf);
  return loaded.every((hashes) => hashes.split(",").some((hash) => issuers.includes(hash)));
}

/** Whether two results of {@link trustOf} share a client CA and a peer CA, so that their members can connect. */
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
 * Throws if the operator's certificate exists, but it or its key is unusable. A dry run does not repair the key, and
 * the client's own error would not name the file.
 */
export function checkOperatorKey({ tls }: Pick<Cluster, "tls">): void {
  if (tls === undefined || !existsSync(tls.operator.certFile)) return;
  const { certFile, keyFile } = tls.operator;
  const [problem] = tlsProblems({ cert: readPemFile(certFile), key: readPemFile(keyFile) });
  if (problem) throw new ExternalError(problem.message, tls.pkiFolder ? { remedy: UPDATE_PKI } : problem);
}
