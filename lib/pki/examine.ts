/** Certificates and keys as they are on disk, and what is wrong with them. */
import type { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { formatDays } from "../cluster/units";
import { canonicalName, expiresAt, isSignedBy, lifetimeOf, namesOf } from "../x509/facts";
import {
  certificateProblems,
  isPemFile,
  problemOf,
  readPemFile,
  memberCaProblems,
  tlsProblems,
  type FileProblem,
} from "../x509/files";
import { certificatesIn, privateKeyIn } from "../x509/pem";
import { isOpenToOthers } from "./files";
import type { Signer } from "./make-certificate";
import type { AuthorityPlan, LeafPlan, Pki } from "./plan";
import { usagesOf } from "./profile";

/** A CA as it was found on disk, with its problems. */
export interface Authority {
  readonly plan: AuthorityPlan;
  /** All certificates in the CA's .crt file. During a CA rotation, it contains both the old and the new CA. */
  readonly trusted: readonly X509Certificate[];
  /** The CA's certificate. If its file contains several: the one that matches the CA's key, or else the first. */
  readonly certificate: X509Certificate | undefined;
  /** The CA certificate and private key for signing. Undefined if the key is missing, unusable or does not match. */
  readonly signer: Signer | undefined;
  readonly problems: readonly FileProblem[];
  /** The problem with the CA's private key file, if any, e.g. that it is missing or encrypted. */
  readonly keyProblem: FileProblem | undefined;
}

/** A member's or client's certificate as it was found on disk, with its problems. */
export interface Leaf {
  readonly plan: LeafPlan;
  readonly certificate: X509Certificate | undefined;
  readonly problems: readonly FileProblem[];
}

export function examineAuthority(plan: AuthorityPlan, { projectDir, now }: Pki): Authority {
  const { certFile, keyFile } = plan;
  const [ca, keyContent] = [certFile, keyFile].map((file) => readPemFile(file, undefined, projectDir));
  const [keyProblem] = tlsProblems({ key: keyContent });

  const trusted = isPemFile(ca) ? certificatesIn(ca.content) : [];
  const key = isPemFile(keyContent) ? privateKeyIn(keyContent.content) : undefined;
  const signing = key && trusted.find((candidate) => candidate.checkPrivateKey(key));
  const certificate = signing ?? trusted[0];

  const problems = memberCaProblems(ca);
  // A missing key only matters when a certificate has to be signed.
  if (keyProblem?.kind === "unreadable" || keyProblem?.kind === "unusable") problems.push(keyProblem);
  if (isPemFile(ca) && certificate !== undefined) {
    if (!certificate.ca || !certificate.checkIssued(certificate)) {
      problems.push(problemOf("unsuitable", certFile, "is not a self-signed CA certificate"));
    }
    const faults = certificateProblems(ca, {}, now, [certificate]);
    problems.push(...faults.filter(({ kind }) => kind !== "unsuitable"));
    if (key !== undefined && signing === undefined) {
      problems.push(problemOf("wrong-key", keyFile, `does not belong to ${certFile}`));
    }
  }

  const signer = signing && { certificate: signing, key };
  return { plan, trusted, certificate, signer, problems, keyProblem };
}

/**
 * Reads a certificate and its key, and returns the certificate with any problems, such as expiry, a mismatched key, or
 * a missing SAN that `plan` requires.
 *
 * @param authority the CA that must have signed the certificate. The CA's own problems are not included.
 */
export function examineLeaf(plan: LeafPlan, authority: Authority, { projectDir, now }: Pki): Leaf {
  const [cert, key] = [plan.certFile, plan.keyFile].map((file) => readPemFile(file, undefined, projectDir));
  const problems = tlsProblems({ cert, key });
  if (!isPemFile(cert)) return { plan, certificate: undefined, problems };

  const trust = { authorities: authority.trusted, title: `the CA in ${authority.plan.certFile}` };
  const requirements = {
    hosts: plan.names,
    usages: usagesOf(plan.purpose),
    trust: authority.trusted.length === 0 ? undefined : trust,
  };
  const faults = certificateProblems(cert, requirements, now);
  const [certificate] = certificatesIn(cert.content);
  if (!plan.hasCommonName && /^CN=/m.test(certificate?.subject ?? "")) {
    faults.push(problemOf("unsuitable", plan.certFile, "had a common name"));
  }

  const leafFaults = faults.filter(({ kind }) => kind !== "outdated-ca");
  return { plan, certificate, problems: [...problems, ...leafFaults] };
}

/** Returns the SANs that a server certificate would lose if it were reissued from the current definition. */
export function droppedNames({ plan, certificate }: Leaf): string[] {
  if (certificate === undefined || plan.purpose !== "server") return [];
  const planned = plan.names.map(canonicalName);
  return namesOf(certificate).filter((name) => !planned.includes(name));
}

/** Marks a server certificate for reissue, by adding a problem, if it has SANs that the definition no longer lists. */
export function withRemovedNames(leaf: Leaf): Leaf {
  if (droppedNames(leaf).length === 0 || leaf.problems.length > 0) return leaf;
  const fault = "has names that are not in the definition";
  return { ...leaf, problems: [problemOf("unsuitable", leaf.plan.certFile, fault)] };
}

/**
 * Marks a certificate for reissue if its lifetime differs from the `tls.lifetime` setting.
 *
 * @returns a copy of `leaf` with the mismatch in `problems`, or `leaf` itself if there is nothing to mark
 */
export function withOtherLifetime(leaf: Leaf, authority: Authority, { lifetimeMs }: Pki): Leaf {
  const { plan, certificate, problems } = leaf;
  // Without the CA key, the certificate cannot be reissued, so a valid one is kept.
  if (!certificate || !authority.signer || problems.length > 0) return leaf;

  const actualMs = lifetimeOf(certificate);
  // Certificates have no fractions of seconds.
  if (Math.abs(actualMs - lifetimeMs) < 1000) return leaf;
  // Reissuing cannot extend a certificate that already expires with its CA.
  if (actualMs < lifetimeMs && expiresWithItsCa(certificate, authority)) return leaf;

  const fault = `has a lifetime of ${formatDays(actualMs)}, not ${formatDays(lifetimeMs)}`;
  return { ...leaf, problems: [problemOf("unsuitable", plan.certFile, fault)] };
}

/** Whether a certificate is valid until its CA expires, so that renewing it would not extend its validity. */
export function expiresWithItsCa(certificate: X509Certificate, { trusted, signer }: Authority): boolean {
  const issuer = trusted.find((ca) => isSignedBy(certificate, ca));
  const next = signer?.certificate ?? issuer;
  return issuer !== undefined && issuer === next && expiresAt(certificate) >= expiresAt(issuer);
}

/**
 * Joins the error messages about a certificate and its key with `; `. Messages about `certFile` omit its path, e.g.
 * `does not exist`.
 */
export function reasons(certFile: string, problems: readonly FileProblem[]): string {
  return problems.map(({ about, message }) => (about?.title === certFile ? about.fault : message)).join("; ");
}

/** Returns a problem if a private key's file mode gives access to its group or others. `up` and `pki init` fix this. */
export function modeProblems({ keyFile }: AuthorityPlan | LeafPlan, { projectDir }: Pki): FileProblem[] {
  if (!isOpenToOthers(join(projectDir, keyFile))) return [];
  const remedy = `run chmod 600 ${keyFile} (if that has no effect, as under /mnt/c in WSL, first move the project to your Linux home folder)`;
  return [problemOf("unsuitable", keyFile, "is accessible to other users", remedy)];
}
