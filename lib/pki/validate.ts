import { hasManagedPki, type Cluster } from "../cluster/cluster";
import { type Diagnostic } from "../common/errors";
import { formatDay } from "../common/time";
import { timeUntil } from "../x509/facts";
import { isPemFile, readPemFile, type FileProblem } from "../x509/files";
import { pkiAdvice, UPDATE_PKI } from "./advice";
import { examineLeaf, modeProblems, type Authority, type Leaf } from "./examine";
import { authoritiesOf, listCertificatesInUse, planesInUse } from "./inventory";
import { planPki, type Pki, type PkiOptions } from "./plan";
import { rotationOf } from "./rotation-state";

/**
 * Reports certificates and keys that are missing or cannot be used, and changes nothing. The result is empty if
 * `cdktf-etcd pki` does not manage the certificates of this cluster.
 */
export function validatePki(cluster: Cluster, options: PkiOptions = {}): FileProblem[] {
  if (!hasManagedPki(cluster)) return [];
  const pki = planPki(cluster, options);
  const authorities = authoritiesOf(pki);
  const inUse = planesInUse(pki);

  // Instances that were created with such CA files would match neither this step nor the previous one.
  const split: FileProblem = {
    kind: "unsuitable",
    message: `an interrupted CA rotation has changed only one of the CA files in ${pki.layout.folder}`,
    remedy: pki.advice.rotate,
  };
  return [
    ...otherTargetProblems(pki),
    ...(rotationOf(pki)?.isSplit === true ? [split] : []),
    ...Object.values(authorities).flatMap((authority) =>
      authorityProblems(authority, inUse.includes(authority.plan.plane), pki),
    ),
    ...pki.leaves.flatMap((leaf) => leafProblems(examineLeaf(leaf, authorities[leaf.plane], pki), pki)),
    ...[...Object.values(pki.authorities), ...pki.leaves].flatMap((pair) => modeProblems(pair, pki)),
  ];
}

/**
 * Returns a problem if the cluster's folder in `pki/` belongs to a cluster of the same name on a different target, e.g.
 * SSH instead of AWS. The two clusters would share the CAs, and overwrite each other's certificates.
 */
export function otherTargetProblems({ layout, projectDir, target }: Pki): FileProblem[] {
  const file = readPemFile(layout.targetFile, undefined, projectDir);
  const owner = isPemFile(file) ? String(file.content).trim() : target;
  const message = `${layout.folder} belongs to a cluster on the target ${owner}, not ${target}`;
  const remedy = `give this cluster a different name; if the other one no longer exists, delete ${layout.targetFile}`;
  return owner === target ? [] : [{ kind: "unsuitable", message, remedy }];
}

/** Returns the problems with a CA's certificate and key files, each with advice on how to fix it. */
export function authorityProblems(
  { plan: { certFile }, problems, keyProblem }: Authority,
  hasLeaves: boolean,
  { layout, advice }: Pki,
): FileProblem[] {
  const canCreate = keyProblem?.kind === "missing" && !hasLeaves;
  // Restoring a lost CA is better than creating a new one, which no member or client would trust.
  const restore = `restore it from a member or a backup; for a new CA, move ${layout.folder} away and ${advice.init}; all members and clients then need new certificates at the same time`;
  const remedies: { readonly [K in FileProblem["kind"]]?: string } = {
    missing: canCreate ? advice.init : restore,
    "wrong-key": `${UPDATE_PKI}\nor replace the file with the key of ${certFile}, or remove it: it is only needed to issue certificates`,
    unreadable: "make it readable for the current user",
    expired: `${advice.replaceExpired}: it replaces both CAs and all certificates, and keeps the data`,
    unsuitable: restore,
  };
  return problems.map((problem) => ({ ...problem, remedy: remedies[problem.kind] ?? problem.remedy }));
}

/** Returns the problems of a member's or client's certificate, each with advice on how to fix it. */
export function leafProblems({ problems }: Leaf, { advice }: Pki): FileProblem[] {
  const makeReadable = `make it readable for the current user, or move it away and ${advice.init}`;
  return problems.map((problem) => {
    if (problem.kind === "not-yet-valid") return problem;
    return { ...problem, remedy: problem.kind === "unreadable" ? makeReadable : advice.init };
  });
}

/**
 * Returns a warning for each certificate in `pki/` that will expire soon. Soon means within 30 days (180 for a CA), or
 * within a third of its lifetime if that is shorter.
 */
export function pkiWarnings(cluster: Cluster, options: PkiOptions = {}): Diagnostic[] {
  if (!hasManagedPki(cluster)) return [];
  return listCertificatesInUse(cluster, options).flatMap(({ certificate, certFile, purpose, owner }) => {
    if (certificate?.expiresSoon !== true || certificate.daysLeft < 0) return [];
    const { notAfter, endsWithCa } = certificate;
    const message = `${certFile} expires in ${timeUntil(notAfter, options.now ?? new Date())}, on ${formatDay(notAfter)}`;

    if (purpose.endsWith("CA")) {
      const remedy = `replace the CA, because its certificates expire with it: ${pkiAdvice(cluster).rotate}`;
      return { message, remedy };
    }
    if (endsWithCa) return { message, remedy: "its CA expires at the same time: replace the CA first" };
    return { message, remedy: pkiAdvice(cluster).renew(owner) };
  });
}
