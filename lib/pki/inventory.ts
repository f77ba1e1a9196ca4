import type { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Cluster } from "../cluster/cluster";
import { OPERATOR } from "../cluster/pki-layout";
import { ExternalError } from "../common/errors";
import {
  beginOf,
  CA_ENDS_SOON_MS,
  daysUntil,
  endOf,
  ENDS_SOON_MS,
  endsSoon,
  issuerOf,
  namesOf,
  renewalOf,
} from "../x509/facts";
import { isPemFile, readPemFile, type FileProblem } from "../x509/files";
import { certificatesIn } from "../x509/pem";
import {
  endsWithItsCa,
  examineAuthority,
  examineLeaf,
  modeProblems,
  type Authority,
  type Leaf,
} from "./examine";
import { namesIn } from "./files";
import { clientPlan, planPki, type LeafPlan, type Pki, type PkiOptions, type Plane } from "./plan";

export type Authorities = Readonly<Record<Plane, Authority>>;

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

/** The CAs that have signed certificates. */
export function planesInUse(pki: Pki): Plane[] {
  return allLeaves(pki)
    .filter(({ certFile, keyFile }) => fileExists(certFile, pki) || fileExists(keyFile, pki))
    .map(({ plane }) => plane);
}

/** @throws {ExternalError} if there are no certificates, apart from temporary files of an interrupted run */
export function assertNotEmpty(pki: Pki): void {
  if (planesInUse(pki).length > 0 || !Object.values(authoritiesOf(pki)).every(isAbsent)) return;
  throw new ExternalError(`no certificates for ${pki.clusterName} yet`, {
    remedy: pki.advice.init,
  });
}

/** The certificates that the cluster needs, and the client certificates of applications. */
export const allLeaves = (pki: Pki): LeafPlan[] => [...pki.leaves, ...applicationLeaves(pki)];

/** The client certificates in the folder, except the operator's. */
export function applicationLeaves(pki: Pki): LeafPlan[] {
  const folder = dirname(pki.layout.client("any").certFile);
  const owners = namesIn(join(pki.projectDir, folder)).flatMap(
    (name) => /^([^.].*)\.(?:crt|key)$/.exec(name)?.[1] ?? [],
  );
  return [...new Set(owners)].filter((owner) => owner !== OPERATOR).map((owner) => clientLeaf(pki, owner));
}

/** A certificate without a common name is renewed without one. */
export function clientLeaf(
  { layout, projectDir }: Pick<Pki, "layout" | "projectDir">,
  owner: string,
): LeafPlan {
  const file = readPemFile(layout.client(owner).certFile, undefined, projectDir);
  const [certificate] = isPemFile(file) ? certificatesIn(file.content) : [];
  return clientPlan(layout, owner, certificate?.subject !== `OU=${owner}`);
}

export function fileExists(file: string, { projectDir }: Pki): boolean {
  return existsSync(join(projectDir, file));
}

/** A certificate and its key. */
export interface ListedCertificate {
  /** Name of the member, operator or application; for a CA, of the cluster. */
  readonly owner: string;
  readonly purpose: "client CA" | "peer CA" | LeafPlan["purpose"];
  /** Relative to the project. */
  readonly certFile: string;
  readonly keyFile: string;
  readonly hasKey: boolean;
  /** Undefined if it is missing or cannot be read. */
  readonly certificate: CertificateFacts | undefined;
  /** Empty if the certificate is valid. */
  readonly problems: readonly FileProblem[];
}

export interface CertificateFacts {
  /** Common name of the CA that signed it. */
  readonly issuer: string;
  /** IP addresses and DNS names. */
  readonly names: readonly string[];
  /** Hexadecimal. */
  readonly serialNumber: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** Whole days; negative if it has expired. */
  readonly daysLeft: number;
  /** Whether it is in the last third of its life, at most 30 days; a CA, 180 days. */
  readonly endsSoon: boolean;
  /** When {@link endsSoon} becomes true. */
  readonly renewAt: Date;
  /** Whether it expires together with its CA, so that a new one would not last longer. True for CAs. */
  readonly endsWithCa: boolean;
}

/**
 * All certificates that exist or are needed, CAs first.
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

function factsOf(certificate: X509Certificate, authority: Authority, { now }: Pki): CertificateFacts {
  const notAfter = endOf(certificate);
  const soonMs = certificate.ca ? CA_ENDS_SOON_MS : ENDS_SOON_MS;
  return {
    issuer: issuerOf(certificate),
    names: namesOf(certificate),
    serialNumber: certificate.serialNumber,
    notBefore: beginOf(certificate),
    notAfter,
    daysLeft: daysUntil(notAfter, now),
    endsSoon: endsSoon(certificate, now, soonMs),
    renewAt: renewalOf(certificate, soonMs),
    endsWithCa: endsWithItsCa(certificate, authority),
  };
}
