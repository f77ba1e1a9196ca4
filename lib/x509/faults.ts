/** What is wrong with a certificate. */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { counted, joinAnd } from "../common/messages";
import { formatTime } from "../common/time";
import { validFrom, daysUntil, expiresAt, isSignedBy, issuerOf, keyOf, namesOf, subjectOf } from "./facts";

export interface Fault {
  /** What is wrong with the certificate. `outdated-ca`: a CA in its chain has expired, or is not yet valid. */
  readonly kind: "unknown-ca" | "outdated-ca" | "expired" | "not-yet-valid" | "wrong-name" | "unsuitable";
  /** What is wrong, worded to complete the sentence "the certificate …", such as `expired on …`. */
  readonly message: string;
}

/** The OIDs of the extended key usages for TLS: https://www.rfc-editor.org/rfc/rfc5280#section-4.2.1.12 */
const USAGES = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" } as const;
const ANY_USAGE = "2.5.29.37.0";
export type Usage = keyof typeof USAGES;

/** The trusted CAs against which a certificate is validated. */
export interface Trust {
  readonly authorities: readonly X509Certificate[];
  /** How messages name these CAs, for example `the CA in ca.crt`. */
  readonly title: string;
}

export interface Requirements {
  /** Host names and addresses for which the certificate must be valid. @default - none */
  readonly hosts?: readonly string[];
  /** The extended key usages that the certificate must allow. @default - any */
  readonly usages?: readonly Usage[];
  /** The trusted CAs, to one of which the certificate's chain must lead. @default - the CA is not checked */
  readonly trust?: Trust | undefined;
}

/**
 * Returns the reasons why a TLS client or server would reject a certificate, the most important first.
 *
 * @param chain the certificate, followed by the CA certificates that are sent with it
 */
export function faultsOf(
  [certificate, ...others]: readonly X509Certificate[],
  { hosts = [], usages = [], trust }: Requirements,
  now: Date,
): Fault[] {
  if (certificate === undefined) return [];
  const unsuitable = [missingUsages(certificate, usages), weaknessOf(certificate)];
  return [
    trust && issuerFault(certificate, others, trust, now),
    timeFault(certificate, now),
    nameFault(certificate, hosts),
    ...unsuitable.map((message) => message && ({ kind: "unsuitable", message } as const)),
  ].filter((fault) => typeof fault === "object");
}

function timeFault(certificate: X509Certificate, now: Date): Fault | undefined {
  const begin = validFrom(certificate);
  const end = expiresAt(certificate);
  if (now > end) {
    const days = daysUntil(now, end);
    const ago = days === 0 ? "" : ` (${counted(days, "day")} ago)`;
    return { kind: "expired", message: `expired on ${formatTime(end)}${ago}` };
  }
  return now < begin
    ? { kind: "not-yet-valid", message: `is not valid before ${formatTime(begin)} (now: ${formatTime(now)})` }
    : undefined;
}

/**
 * Returns a fault if any of the hosts is not covered by the certificate's subject alternative names. The common name is
 * ignored, as it is by Go and therefore etcd.
 */
function nameFault(certificate: X509Certificate, hosts: readonly string[]): Fault | undefined {
  const wrong = hosts.filter((host) =>
    isIP(host) === 0
      ? certificate.checkHost(host, { subject: "never" }) === undefined
      : certificate.checkIP(host) === undefined,
  );
  if (wrong.length === 0) return undefined;

  const names = namesOf(certificate);
  const message =
    names.length === 0
      ? `has no subject alternative name, and must be valid for ${joinAnd(wrong)}`
      : `is valid for ${joinAnd(names)}, not for ${joinAnd(wrong)}`;
  return { kind: "wrong-name", message };
}

/**
 * Returns a message such as `lacks the extended key usage clientAuth`, or `undefined` if the certificate allows all
 * `required` usages.
 */
export function missingUsages({ keyUsage }: X509Certificate, required: readonly Usage[]): string | undefined {
  // `undefined` if there are none, unlike in Node's types.
  const usages = keyUsage as string[] | undefined;
  // A certificate without the extended key usage extension can be used for everything.
  if (usages === undefined || usages.includes(ANY_USAGE)) return undefined;
  const missing = required.filter((usage) => !usages.includes(USAGES[usage]));
  return missing.length === 0 ? undefined : `lacks the extended key usage ${joinAnd(missing)}`;
}

/**
 * The minimum size of an RSA key, as required by the CA/Browser Forum and NIST:
 * https://cabforum.org/working-groups/server/baseline-requirements/requirements/#615-key-sizes
 */
const MIN_RSA_BITS = 2048;
const SHORT_CURVE = /1\d\d|224/;

/**
 * The insecure signature algorithms that Go, and therefore etcd, rejects (https://go.dev/doc/go1.18#sha1). Maps each
 * algorithm's DER-encoded OID to the name of its hash.
 */
const BROKEN_SIGNATURES = {
  "\x2a\x86\x48\x86\xf7\x0d\x01\x01\x04": "MD5",
  "\x2a\x86\x48\x86\xf7\x0d\x01\x01\x05": "SHA-1",
  "\x2a\x86\x48\xce\x3d\x04\x01": "SHA-1",
};

function weaknessOf(certificate: X509Certificate): string | undefined {
  const { modulusLength = MIN_RSA_BITS, namedCurve = "" } = certificate.publicKey.asymmetricKeyDetails ?? {};
  if (modulusLength < MIN_RSA_BITS || SHORT_CURVE.test(namedCurve)) {
    return `has a key that is too short: ${keyOf(certificate)}`;
  }
  // The raw bytes are searched for the OID, because Node before 24.9 does not expose the signature algorithm.
  const der = certificate.raw.toString("latin1");
  const hash = Object.entries(BROKEN_SIGNATURES).find(([oid]) => der.includes(oid))?.[1];
  return hash && `is signed with ${hash}`;
}

function issuerFault(
  certificate: X509Certificate,
  others: readonly X509Certificate[],
  { authorities, title }: Trust,
  now: Date,
): Fault | undefined {
  const isValid = (ca: X509Certificate): boolean => timeFault(ca, now) === undefined;
  if (issuersOf(certificate, others.filter(isValid), authorities.filter(isValid)) !== undefined) {
    return undefined;
  }

  const outdated = issuersOf(certificate, others, authorities)?.find((ca) => !isValid(ca));
  if (outdated !== undefined) {
    return {
      kind: "outdated-ca",
      message: `is signed by "${subjectOf(outdated)}", which ${timeFault(outdated, now)?.message ?? ""}`,
    };
  }

  const chain = [certificate, ...others];
  const last = chain.find(({ issuer }) => !chain.some(({ subject }) => subject === issuer)) ?? certificate;
  const name = `"${issuerOf(last)}"`;
  const isSameName = authorities.some(({ subject }) => subject === last.issuer);
  const signer = isSameName ? `another CA with the name ${name}` : name;
  return { kind: "unknown-ca", message: `is signed by ${signer}, not by ${title}` };
}

/** Returns the chain of issuers from the certificate to a trusted CA; undefined if there is none. */
function issuersOf(
  certificate: X509Certificate,
  others: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): X509Certificate[] | undefined {
  if (trusted.some(({ fingerprint256 }) => fingerprint256 === certificate.fingerprint256)) return [];
  const anchor = trusted.find((ca) => isSignedBy(certificate, ca));
  if (anchor !== undefined) return [anchor];

  for (const issuer of others.filter((ca) => isSignedBy(certificate, ca))) {
    const remaining = others.filter((ca) => ca !== issuer);
    const further = issuersOf(issuer, remaining, trusted);
    if (further !== undefined) return [issuer, ...further];
  }
  return undefined;
}
