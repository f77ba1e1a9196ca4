/** Reads the dates, names, key and issuer of a certificate. */
import type { X509Certificate } from "node:crypto";
import { isIPv6 } from "node:net";
import { counted } from "../common/messages";
import { DAY_MS } from "../common/time";

/** How long before its expiry a certificate is due for renewal. This leaves time to retry a failed renewal. */
export const EXPIRES_SOON_MS = 30 * DAY_MS;
/**
 * How long before its expiry a CA is due for renewal. The period is long, because replacing a CA takes two rollouts to
 * all members and clients, and all certificates that it signed stop working when it expires.
 */
export const CA_EXPIRES_SOON_MS = 180 * DAY_MS;

export const validFrom = (certificate: X509Certificate): Date => new Date(certificate.validFrom);
export const expiresAt = (certificate: X509Certificate): Date => new Date(certificate.validTo);

/** How far the start of an issued certificate's validity is backdated, in case the issuing machine's clock is ahead. */
export const BACKDATED_MS = 3_600_000;

/** Returns a certificate's lifetime in milliseconds, not counting the hour by which cdktf-etcd backdates it. */
export function lifetimeOf(certificate: X509Certificate): number {
  const validMs = +expiresAt(certificate) - +validFrom(certificate);
  // cdktf-etcd never issues a certificate for less than a minute, so it did not backdate one that is this short.
  return validMs < BACKDATED_MS + 60_000 ? validMs : validMs - BACKDATED_MS;
}

/** Returns the number of whole days from `now` to `end`; negative if `end` has passed. */
export const daysUntil = (end: Date, now: Date): number =>
  Math.floor((end.getTime() - now.getTime()) / DAY_MS);

/**
 * Returns when the certificate is due for renewal: `soonMs` before it expires, but no earlier than two thirds into its
 * lifetime. The two thirds come from cert-manager:
 * https://cert-manager.io/docs/usage/certificate/#reissuance-triggered-by-expiry-renewal
 */
export function renewalOf(certificate: X509Certificate, soonMs = EXPIRES_SOON_MS): Date {
  return new Date(+expiresAt(certificate) - Math.min(soonMs, lifetimeOf(certificate) / 3));
}

/** Whether the certificate is due for renewal: it expires within `soonMs`, and is in the last third of its lifetime. */
export function expiresSoon(certificate: X509Certificate, now: Date, soonMs = EXPIRES_SOON_MS): boolean {
  return now > renewalOf(certificate, soonMs);
}

export const timeUntilExpiry = (certificate: X509Certificate, now: Date): string =>
  timeUntil(expiresAt(certificate), now);

/** Formats the time from `now` to `end`: `12 days`, `3 hours` or `1 minute`. */
export function timeUntil(end: Date, now: Date): string {
  const minutes = Math.max(0, Math.floor((end.getTime() - now.getTime()) / 60_000));
  const hours = Math.floor(minutes / 60);
  if (hours === 0) return counted(minutes, "minute");
  return hours < 24 ? counted(hours, "hour") : counted(Math.floor(hours / 24), "day");
}

/** Returns the common name (CN) of a distinguished name, or the whole distinguished name if it has no CN. */
function shortName(distinguishedName: string): string {
  return /^CN=(.*)$/m.exec(distinguishedName)?.[1] ?? distinguishedName.replaceAll("\n", ", ");
}

export const issuerOf = (certificate: X509Certificate): string => shortName(certificate.issuer);
export const subjectOf = (certificate: X509Certificate): string => shortName(certificate.subject);

/** Returns the DNS names and IP addresses among the certificate's subject alternative names. */
export function namesOf(certificate: X509Certificate): string[] {
  return (certificate.subjectAltName ?? "")
    .split(", ")
    .flatMap((entry) => /^(?:DNS|IP Address):(.+)$/.exec(entry)?.[1] ?? [])
    .map(canonicalName);
}

/** Shortens an IPv6 address: `0:0:0:0:0:0:0:1` becomes `::1`. Returns other names unchanged. */
export const canonicalName = (name: string): string =>
  isIPv6(name) ? new URL(`http://[${name}]`).hostname.slice(1, -1) : name;

/** Maps OpenSSL's name to NIST's name for each elliptic curve that is supported for a CA's key. */
export const CURVES: Readonly<Record<string, string>> = {
  prime256v1: "P-256",
  secp384r1: "P-384",
  secp521r1: "P-521",
};

/** Describes the certificate's public key, such as `ECDSA P-256` or `RSA 2048`. */
export function keyOf({ publicKey }: X509Certificate): string {
  const { asymmetricKeyType: type = "unknown", asymmetricKeyDetails: details } = publicKey;
  if (details?.namedCurve !== undefined) return `ECDSA ${CURVES[details.namedCurve] ?? details.namedCurve}`;
  return details?.modulusLength === undefined ? type : `${type.toUpperCase()} ${details.modulusLength}`;
}

/** Whether `ca` signed the certificate. Verifies the signature, because two CAs can have the same name. */
export const isSignedBy = (certificate: X509Certificate, ca: X509Certificate): boolean =>
  certificate.checkIssued(ca) && certificate.verify(ca.publicKey);

/** Whether the chain contains one of these CAs or a certificate that one of them signed. */
export function isSignedByAny(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  return chain.some((certificate) =>
    authorities.some((ca) => ca.fingerprint256 === certificate.fingerprint256 || isSignedBy(certificate, ca)),
  );
}
