/** Finds the certificates in `pki/` that are due for renewal, for unattended runs of `maintain`. */
import { OPERATOR } from "../cluster/pki-layout";
import { type Diagnostic } from "../common/errors";
import { formatDay } from "../common/time";
import { expiresSoon, isSignedByAny, lifetimeOf, namesOf } from "../x509/facts";
import { expiresWithItsCa, examineLeaf } from "./examine";
import { authoritiesOf, type ListedCertificate } from "./inventory";
import { clientPlan, memberPlans, type LeafPlan, type Pki } from "./plan";

/**
 * Returns a renewal plan for each certificate that expires soon, among those of `members` and the CLI's own client
 * certificate. Skips certificates that expire with their CA, or that the cluster's CA did not sign.
 */
export function dueLeaves(pki: Pki, members: readonly string[]): LeafPlan[] {
  const { layout, now } = pki;
  const authorities = authoritiesOf(pki);
  const leaves = members.flatMap((owner) => memberPlans(layout, owner));
  return [...leaves, clientPlan(layout, OPERATOR)].flatMap((leaf) => {
    const authority = authorities[leaf.plane];
    const { certificate } = examineLeaf(leaf, authority, pki);
    // The SANs of a certificate that the cluster's CA has not signed cannot be trusted.
    if (!certificate || !isSignedByAny([certificate], authority.trusted)) return [];
    const isDue = expiresSoon(certificate, now) && !expiresWithItsCa(certificate, authority);
    // The SANs and lifetime are kept, so that a renewal does not apply undeployed edits of the definition.
    return isDue ? { ...leaf, names: namesOf(certificate), lifetimeMs: lifetimeOf(certificate) } : [];
  });
}

/**
 * Reports CAs and application certificates that expire soon or have expired. They are not renewed automatically,
 * because the user must distribute the new files.
 */
export function dueForManualRenewal(
  listed: readonly ListedCertificate[],
  { advice, now, clients }: Pki,
): Diagnostic[] {
  return listed.flatMap(({ certificate, certFile, purpose, owner, problems }) => {
    const isApplication = purpose === "client" && owner !== OPERATOR;
    const remove = clients === undefined ? "delete its files" : "delete its entry in clients";
    const remedy = `${advice.renew(owner)}, and give ${owner} its new files; if ${owner} is no longer used, ${remove}`;
    if (isApplication && certificate === undefined) {
      return { message: problems[0]?.message ?? certFile, remedy };
    }
    if (certificate?.expiresSoon !== true) return [];

    const { notAfter, endsWithCa } = certificate;
    const isExpired = notAfter < now;
    const expires = isExpired ? "expired" : "expires";
    const message = `${certFile} ${expires} on ${formatDay(notAfter)}`;
    if (purpose.endsWith("CA")) return { message, remedy: isExpired ? advice.replaceExpired : advice.rotate };
    return isApplication && !endsWithCa ? { message, remedy } : [];
  });
}
