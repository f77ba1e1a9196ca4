/** Detects a copy of `pki/` that is older than what the members have. */
import type { X509Certificate } from "node:crypto";
import { hasManagedPki, type Cluster } from "../cluster/cluster";
import { MEMBER_CERTIFICATES, type MemberPurpose } from "../cluster/pki-layout";
import { commandFor } from "../common/advice";
import { UsageError } from "../common/errors";
import { formatTime } from "../common/time";
import { examineLeaf, type Authority } from "../pki/examine";
import { authoritiesOf } from "../pki/inventory";
import { planPki, type Pki, type PkiOptions } from "../pki/plan";
import { rotationOf } from "../pki/rotation-state";
import { BACKDATED_MS, validFrom, expiresAt, isSignedBy } from "../x509/facts";

/** A certificate that is installed on a member. It was read from the member, so treat it as untrusted input. */
export interface DeployedCertificate {
  readonly member: string;
  readonly purpose: MemberPurpose;
  readonly certificate: X509Certificate;
  /** Whether the member trusts a CA that is missing from the local `pki/` folder. @default false */
  readonly hasOtherCa?: boolean;
  /** Returns whether the member trusts the given CA. @default - the member's CAs are unknown */
  readonly trusts?: (ca: X509Certificate) => boolean;
}

/** Evidence that the local `pki/` folder is older than the certificates installed on a member. */
interface Finding {
  readonly member: string;
  /**
   * Whether the member's certificate and its older copy in `pki/` are from the same CA. If so, `pki renew` is enough to
   * bring `pki/` up to date.
   */
  readonly isSameCa: boolean;
  readonly line: string;
}

/**
 * Throws if the local `pki/` folder is older than the certificates installed on the members, because deploying it would
 * undo a renewal or a CA rotation. Age is judged by issue date, not by expiry date.
 *
 * @throws {UsageError} if the folder is out of date
 */
export function refuseOutdatedFolder(
  cluster: Cluster,
  deployed: readonly DeployedCertificate[],
  options: PkiOptions = {},
): void {
  if (!hasManagedPki(cluster)) return;

  const pki = planPki(cluster, options);
  const authorities = authoritiesOf(pki);
  const outdated = deployed.flatMap((entry) => {
    const { plane } = MEMBER_CERTIFICATES.find(({ purpose }) => purpose === entry.purpose)!;
    const authority = authorities[plane];
    return retiredCa(entry, authority, pki) ?? newerCertificate(entry, authority, pki) ?? [];
  });
  if (outdated.length === 0) return;

  const { folder } = pki.layout;
  const members = [...new Set(outdated.map(({ member }) => member))].join(" ");
  const renew = commandFor(`pki renew ${members}`);
  const lines = [`${folder} is out of date`, ...outdated.map(({ line }) => line)];
  const update = `copy ${folder} from the computer that last deployed the cluster, or load it (see "Teams and CI" in docs/certificates.md)`;
  const alternative = outdated.every(({ isSameCa }) => isSameCa)
    ? `or run \`${renew}\`; without the CA keys, see "An outdated folder" in docs/certificates.md`
    : `if it is lost, move this copy away, and see "Restore a lost folder" in docs/certificates.md`;
  throw new UsageError(lines.join("\n    "), { remedy: `${update}\n${alternative}` });
}

/**
 * Detects that the local `pki/` folder has missed a CA rotation: it still has a CA that the member no longer trusts.
 */
function retiredCa(
  { member, purpose, certificate, trusts }: DeployedCertificate,
  { trusted, plan }: Authority,
  pki: Pki,
): Finding | undefined {
  const [newCa, ...others] = trusted.toSorted((a, b) => +validFrom(b) - +validFrom(a));
  if (trusts === undefined || newCa === undefined) return undefined;

  // Users may add other CAs by hand. A folder that has lost the record of its rotation still has two CAs of one name.
  const oldCas = others.filter((ca) => rotationOf(pki) !== undefined || ca.subject === newCa.subject);
  if (trusts(newCa) && !oldCas.every(trusts)) {
    const line = `${member} no longer trusts the old CA of its ${purpose} certificate`;
    return { member, isSameCa: false, line };
  }

  // Without a common CA, only their age distinguishes retired CAs from those of `pki init`. An expired certificate
  // still shows this, but one from the future would block all new CAs. CAs are backdated like certificates.
  if (trusted.some(trusts) || issuedAt(certificate) > pki.now) return undefined;

  // A CA that was issued again with the same key has a different hash, but is still in use.
  const isRetired = trusted.some(
    (ca) => validFrom(ca) <= validFrom(certificate) && !isSignedBy(certificate, ca),
  );
  if (!isRetired) return undefined;

  const line = `${member} does not trust ${plan.certFile}, which is older than its ${purpose} certificate`;
  return { member, isSameCa: false, line };
}

/**
 * Returns a finding if a member's deployed certificate, or its CA, is newer than the copy in `pki/`, which is then out
 * of date. Ignores a deployed certificate that is expired or not yet valid.
 */
function newerCertificate(
  { member, purpose, certificate, hasOtherCa = false }: DeployedCertificate,
  authority: Authority,
  pki: Pki,
): Finding | undefined {
  const plan = pki.leaves.find((leaf) => leaf.owner === member && leaf.purpose === purpose);
  const local = plan && examineLeaf(plan, authority, pki).certificate;
  // Expired and future-dated certificates may be replaced by older ones, so that they do not block a deploy.
  if (!local || local.subject !== certificate.subject || !isCurrent(certificate, pki.now)) return undefined;

  const caOf = (leaf: X509Certificate) => authority.trusted.find((ca) => isSignedBy(leaf, ca));
  const localCa = caOf(local);
  const deployedCa = caOf(certificate);
  if (localCa === undefined || (deployedCa === undefined && !hasOtherCa)) return undefined;

  const isSameCa = deployedCa === localCa;
  // An unknown CA counts as newer if it has issued this certificate after ours was created.
  const [ours, theirs] = isSameCa ? [local, certificate] : [localCa, deployedCa ?? certificate];
  if (!(validFrom(ours) < validFrom(theirs))) return undefined;

  const subject = `${member} has a ${purpose} certificate`;
  if (!isSameCa) return { member, isSameCa, line: `${subject} from a newer CA` };
  const line = `${subject} that was issued later, on ${formatTime(issuedAt(certificate))}`;
  return { member, isSameCa, line };
}

const issuedAt = (certificate: X509Certificate): Date =>
  new Date(validFrom(certificate).getTime() + BACKDATED_MS);

/** Whether `now` is between a certificate's issue time and its expiry. */
const isCurrent = (certificate: X509Certificate, now: Date): boolean =>
  issuedAt(certificate) <= now && now <= expiresAt(certificate);
