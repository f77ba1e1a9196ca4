/** Detects a copy of `pki/` that is older than what the members have. */
import type { X509Certificate } from "node:crypto";
import { BACKDATED_MS, beginOf, endOf, formatTime, isSignedBy } from "../certificates/facts";
import { hasManagedPki, type Cluster } from "../cluster/cluster";
import type { MemberPurpose } from "../cluster/pki-layout";
import { commandFor } from "../common/advice";
import { UsageError } from "../common/errors";
import { examineLeaf } from "../pki/examine";
import { authoritiesOf } from "../pki/inventory";
import { planPki, type PkiOptions } from "../pki/plan";
import { rotationOf } from "../pki/rotation-state";

/** A certificate that a member has. It is untrusted input. */
export interface DeployedCertificate {
  readonly member: string;
  readonly purpose: MemberPurpose;
  readonly certificate: X509Certificate;
  /** Whether the member trusts a CA that is not in the folder, besides one that is. @default false */
  readonly hasOtherCa?: boolean;
  /** @default - the member's CAs are unknown */
  readonly trusts?: (ca: X509Certificate) => boolean;
}

/**
 * Refuses to replace a valid certificate with one that the same CA issued earlier, or with one from the previous CA of
 * a rotation, or to trust a CA again that a rotation has removed. When they expire does not matter.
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
  const isRotating = rotationOf(pki) !== undefined;
  const outdated = deployed.flatMap(({ member, purpose, certificate, hasOtherCa = false, trusts }) => {
    const plan = pki.leaves.find((leaf) => leaf.owner === member && leaf.purpose === purpose);
    const [newCa, ...others] = plan
      ? authorities[plan.plane].trusted.toSorted((a, b) => +beginOf(b) - +beginOf(a))
      : [];
    if (isRotating && newCa && trusts?.(newCa) === true && !others.every(trusts))
      return {
        member,
        isSameCa: false,
        line: `${member} no longer trusts the old CA of its ${purpose} certificate`,
      };
    const own = plan && examineLeaf(plan, authorities[plan.plane], pki).certificate;
    if (!plan || own?.subject !== certificate.subject || !isCurrent(certificate, pki.now)) return [];
    const { trusted } = authorities[plan.plane];
    const [ownCa, ca] = [own, certificate].map((leaf) => trusted.find((one) => isSignedBy(leaf, one)));
    if (ownCa === undefined || (ca === undefined && !hasOtherCa)) return [];
    const isSameCa = ca === ownCa;
    // An unknown CA counts as newer if it has issued this certificate after ours was created.
    const [ours, theirs] = isSameCa ? [own, certificate] : [ownCa, ca ?? certificate];
    if (!(beginOf(ours) < beginOf(theirs))) return [];
    const what = isSameCa
      ? `that was issued later, on ${formatTime(issuedAt(certificate))}`
      : "from a newer CA";
    return { member, isSameCa, line: `${member} has a ${purpose} certificate ${what}` };
  });
  if (outdated.length === 0) return;
  const { folder } = pki.layout;
  const members = [...new Set(outdated.map(({ member }) => member))].join(" ");
  const renew = commandFor(`pki renew ${members}`);
  const lines = [`${folder} is out of date`, ...outdated.map(({ line }) => line)];
  throw new UsageError(lines.join("\n    "), {
    remedy: [
      `copy ${folder} from the computer that last deployed the cluster, or load it (see "Teams and CI" in docs/certificates.md)`,
      outdated.every(({ isSameCa }) => isSameCa)
        ? `or run \`${renew}\`; without the CA keys, see "An outdated folder" in docs/certificates.md`
        : `if it is lost, move this copy away, and see "Restore a lost folder" in docs/certificates.md`,
    ].join("\n"),
  });
}

const issuedAt = (certificate: X509Certificate): Date =>
  new Date(beginOf(certificate).getTime() + BACKDATED_MS);

/** An expired certificate must not block a repair, and one from a clock that was ahead must not block renewals. */
const isCurrent = (certificate: X509Certificate, now: Date): boolean =>
  issuedAt(certificate) <= now && now <= endOf(certificate);
