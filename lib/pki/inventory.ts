import type { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Cluster } from "../cluster/cluster";
import { OPERATOR, type KeyPairFiles } from "../cluster/pki-layout";
import { ExternalError } from "../common/errors";
import {
  validFrom,
  CA_EXPIRES_SOON_MS,
  daysUntil,
  expiresAt,
  EXPIRES_SOON_MS,
  expiresSoon,
  issuerOf,
  namesOf,
  renewalOf,
} from "../x509/facts";
import { isPemFile, readPemFile, type FileProblem } from "../x509/files";
import { certificatesIn } from "../x509/pem";
import {
  expiresWithItsCa,
  examineAuthority,
  examineLeaf,
  modeProblems,
  type Authority,
  type Leaf,
} from "./examine";
import { namesIn } from "./files";
import { clientPlan, planPki, type LeafPlan, type Pki, type PkiOptions, type Plane } from "./plan";

type Authorities = Readonly<Record<Plane, Authority>>;

export function authoritiesOf(pki: Pki): Authorities {
  return {
    client: examineAuthority(pki.authorities.client, pki),
    peer: examineAuthority(pki.authorities.peer, pki),
  };
}

export function isAbsent({ problems, keyProblem }: Authority): boolean {
  return keyProblem?.kind === "missing" && problems.some(({ kind }) => kind === "missing");
}

export const hasExpired = ({ problems }: Authority): boolean =>
  problems.some(({ kind }) => kind === "expired");

/** Returns which CAs are in use: `"client"` or `"peer"` for each non-CA certificate whose file or key exists. */
export function planesInUse(pki: Pki): Plane[] {
  return allLeaves(pki)
    .filter(({ certFile, keyFile }) => fileExists(certFile, pki) || fileExists(keyFile, pki))
    .map(({ plane }) => plane);
}

/**
 * Checks that the cluster has at least one certificate or key file. Temporary files do not count.
 *
 * @throws {ExternalError} if it has none
 */
export function assertNotEmpty(pki: Pki): void {
  if (planesInUse(pki).length > 0 || !Object.values(authoritiesOf(pki)).every(isAbsent)) return;
  throw new ExternalError(`no certificates for ${pki.clusterName} yet`, {
    remedy: pki.advice.init,
  });
}

/** Returns the specifications of all non-CA certificates: those of the members, the operator and applications. */
export const allLeaves = (pki: Pki): LeafPlan[] => [...pki.leaves, ...applicationLeaves(pki)];

/** Lists the applications' client certificates in `pki/`, as paths and owners. Omits the one that this CLI uses. */
export function applicationLeaves(pki: Pki): LeafPlan[] {
  const folder = dirname(pki.layout.client("any").certFile);
  const owners = namesIn(join(pki.projectDir, folder)).flatMap(
    (name) => /^([^.].*)\.(?:crt|key)$/.exec(name)?.[1] ?? [],
  );
  return [...new Set(owners)].filter((owner) => owner !== OPERATOR).map((owner) => clientLeaf(pki, owner));
}

/** Returns the settings, such as file paths, with which to issue or renew a client certificate for `owner`. */
export function clientLeaf(
  { layout, projectDir, clients }: Pick<Pki, "layout" | "projectDir"> & Partial<Pick<Pki, "clients">>,
  owner: string,
): LeafPlan {
  const certificate = readCertificate(layout.client(owner).certFile, projectDir);
  if (certificate === undefined) return clientPlan(layout, owner, clients?.[owner]?.password !== true);
  // If the existing certificate was issued without a common name, the new one has none either.
  return clientPlan(layout, owner, certificate.subject !== `OU=${owner}`);
}

function readCertificate(certFile: string, projectDir: string): X509Certificate | undefined {
  const file = readPemFile(certFile, undefined, projectDir);
  return isPemFile(file) ? certificatesIn(file.content)[0] : undefined;
}

/** Returns the specifications of the certificates that declared clients do not have on this machine. */
export function missingClientLeaves(pki: Pki): LeafPlan[] {
  const { layout, clients = {} } = pki;
  // The comparison of the clients reports the name of a former member.
  const isMissing = (name: string): boolean =>
    !fileExists(layout.client(name).certFile, pki) && !fileExists(layout.server(name).certFile, pki);
  return Object.keys(clients)
    .filter(isMissing)
    .map((name) => clientLeaf(pki, name));
}

export function fileExists(file: string, { projectDir }: Pki): boolean {
  return existsSync(join(projectDir, file));
}

/** An entry of `pki list`: the paths, details and problems of one certificate and its key. */
export interface ListedCertificate extends KeyPairFiles {
  /** Name of the member, operator or application that the certificate belongs to. For a CA, the cluster's name. */
  readonly owner: string;
  readonly purpose: "client CA" | "peer CA" | LeafPlan["purpose"];
  readonly hasKey: boolean;
  /** Details of the certificate. Undefined if it is missing or cannot be read. */
  readonly certificate: CertificateFacts | undefined;
  /** Problems of the certificate and its key. Empty if both are valid. */
  readonly problems: readonly FileProblem[];
}

export interface CertificateFacts {
  /** Common name of the CA that signed the certificate. */
  readonly issuer: string;
  /** Subject alternative names: IP addresses and DNS names. */
  readonly names: readonly string[];
  /** The serial number, in hexadecimal. */
  readonly serialNumber: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** Whole days until expiry; negative if the certificate has expired. */
  readonly daysLeft: number;
  /** Whether the certificate is in the last third of its lifetime, and has at most 30 days left (a CA: 180 days). */
  readonly expiresSoon: boolean;
  /** The time at which the certificate becomes due for renewal. */
  readonly renewAt: Date;
  /** Whether the certificate is valid until its CA expires, so that renewing it would gain no time. True for CAs. */
  readonly endsWithCa: boolean;
}

/**
 * Lists the CA, member and client certificates of the cluster, in this order, including missing ones.
 *
 * @throws {UsageError} if `cdktf-etcd pki` does not manage the certificates of this cluster
 */
export function listCertificates(cluster: Cluster, options: PkiOptions = {}): ListedCertificate[] {
  const pki = planPki(cluster, options);
  const authorities = authoritiesOf(pki);
  const listed = (
    owner: string,
    purpose: ListedCertificate["purpose"],
    { plan: pair, certificate, problems }: Authority | Leaf,
    authority: Authority,
  ): ListedCertificate => ({
    owner,
    purpose,
    certFile: pair.certFile,
    keyFile: pair.keyFile,
    hasKey: fileExists(pair.keyFile, pki),
    certificate: certificate && factsOf(certificate, authority, pki),
    problems: [...problems, ...modeProblems(pair, pki)],
  });

  const cas = Object.values(authorities).map((ca) => listed(pki.clusterName, `${ca.plan.plane} CA`, ca, ca));
  const leaves = allLeaves(pki).map((leaf) => {
    const authority = authorities[leaf.plane];
    return listed(leaf.owner, leaf.purpose, examineLeaf(leaf, authority, pki), authority);
  });
  return [...cas, ...leaves];
}

/** Like {@link listCertificates}, but without those of applications that `clients` does not declare, or no longer. */
export function listCertificatesInUse(cluster: Cluster, options: PkiOptions = {}): ListedCertificate[] {
  return listCertificates(cluster, options).filter(
    ({ purpose, owner }) => purpose !== "client" || isInUse(owner, cluster),
  );
}

const isInUse = (client: string, { clients }: Cluster): boolean =>
  clients === undefined || client === OPERATOR || Object.hasOwn(clients, client);

/**
 * Returns when the CAs and the client certificates in use expire. Unlike {@link listCertificates}, it checks no key or
 * signature, which takes a millisecond for each.
 */
export function listExpiries(cluster: Cluster): ListedExpiry[] {
  const pki = planPki(cluster);
  const cas = Object.values(authoritiesOf(pki)).map(({ plan, certificate }) => ({
    purpose: `${plan.plane} CA` as const,
    owner: pki.clusterName,
    certificate,
  }));
  const clients = allLeaves(pki)
    .filter(({ purpose, owner }) => purpose === "client" && isInUse(owner, cluster))
    .map(({ owner, certFile }) => ({
      purpose: "client" as const,
      owner,
      certificate: readCertificate(certFile, pki.projectDir),
    }));

  return [...cas, ...clients].flatMap(({ certificate, ...subject }) => {
    if (certificate === undefined) return [];
    return {
      ...subject,
      expiresAt: expiresAt(certificate),
      renewAt: renewalOf(certificate, soonMsOf(certificate)),
    };
  });
}

interface ListedExpiry {
  readonly purpose: "client CA" | "peer CA" | "client";
  readonly owner: string;
  readonly expiresAt: Date;
  readonly renewAt: Date;
}

const soonMsOf = ({ ca }: X509Certificate): number => (ca ? CA_EXPIRES_SOON_MS : EXPIRES_SOON_MS);

function factsOf(certificate: X509Certificate, authority: Authority, { now }: Pki): CertificateFacts {
  const notAfter = expiresAt(certificate);
  const soonMs = soonMsOf(certificate);
  return {
    issuer: issuerOf(certificate),
    names: namesOf(certificate),
    serialNumber: certificate.serialNumber,
    notBefore: validFrom(certificate),
    notAfter,
    daysLeft: daysUntil(notAfter, now),
    expiresSoon: expiresSoon(certificate, now, soonMs),
    renewAt: renewalOf(certificate, soonMs),
    endsWithCa: expiresWithItsCa(certificate, authority),
  };
}
