import { KeyObject, randomBytes, webcrypto, type X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { ExternalError } from "../common/errors";
import { lazyRequire } from "../common/lazy-require";
import { BACKDATED_MS, canonicalName, CURVES } from "../x509/facts";
import type { LeafPlan } from "./plan";
import { CA_LIFE_MS, usagesOf } from "./profile";

export interface PemPair {
  readonly certificate: string;
  readonly key: string;
}

export interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

export interface Signer {
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
}

/** Creates a self-signed CA with a new EC P-256 key. The CA can sign leaf certificates, but not intermediate CAs. */
export async function createAuthority(commonName: string, now: Date): Promise<PemPair> {
  const x509 = loadX509();
  const keys = await newKeys();
  const name = [{ CN: [commonName] }];
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: newSerialNumber(),
    subject: name,
    issuer: name,
    ...validityFrom(now, CA_LIFE_MS),
    publicKey: keys.publicKey,
    signingKey: keys.privateKey,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certificate: `${certificate.toString("pem")}\n`, key: keys.pem };
}

/** Creates a certificate with a new EC P-256 key. */
export async function createLeaf(plan: LeafPlan, validity: Validity, signer: Signer): Promise<PemPair> {
  const x509 = loadX509();
  const keys = await newKeys();
  const authority = new x509.X509Certificate(signer.certificate.raw);
  const names = plan.names.map((value) => ({
    type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const),
    value: canonicalName(value),
  }));

  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: newSerialNumber(),
    subject: [{ [plan.hasCommonName ? "CN" : "OU"]: [plan.owner] }],
    issuer: authority.subjectName,
    ...validity,
    publicKey: keys.publicKey,
    signingKey: await importSigningKey(signer.key),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      // keyEncipherment is for RSA keys.
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(usagesOf(plan.purpose).map((usage) => x509.ExtendedKeyUsage[usage])),
      ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await authorityKeyId(x509, authority),
    ],
  });
  return { certificate: `${certificate.toString("pem")}\n`, key: keys.pem };
}

/**
 * Returns the start and end dates of a new certificate, in whole seconds. It starts an hour before `now`, and ends
 * `lifeMs` after `now`, but no later than `noLongerThan`.
 */
export function validityFrom(now: Date, lifeMs: number, noLongerThan?: Date): Validity {
  const seconds = (ms: number): Date => new Date(Math.floor(ms / 1000) * 1000);
  const end = now.getTime() + lifeMs;
  return {
    notBefore: seconds(now.getTime() - BACKDATED_MS),
    notAfter: seconds(Math.min(end, noLongerThan?.getTime() ?? end)),
  };
}

type X509 = typeof import("@peculiar/x509");

/** Loads `@peculiar/x509` on demand, because loading takes 150 ms. */
function loadX509(): X509 {
  // Required by its dependency injection.
  lazyRequire("reflect-metadata");
  const x509 = lazyRequire("@peculiar/x509") as X509;
  x509.cryptoProvider.set(webcrypto as unknown as Parameters<X509["cryptoProvider"]["set"]>[0]);
  return x509;
}

const P256 = { name: "ECDSA", namedCurve: "P-256" } as const;

async function newKeys() {
  const keys = await webcrypto.subtle.generateKey(P256, true, ["sign", "verify"]);
  return { ...keys, pem: KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" }) as string };
}

async function importSigningKey(key: KeyObject): Promise<webcrypto.CryptoKey> {
  const isRsa = key.asymmetricKeyType === "rsa";
  const namedCurve = CURVES[key.asymmetricKeyDetails?.namedCurve ?? ""];
  if (!isRsa && namedCurve === undefined) {
    throw new ExternalError("cannot create certificates with the key of the CA", {
      remedy: "use a CA with a key of type RSA or EC (P-256, P-384 or P-521)",
    });
  }
  const algorithm = isRsa ? { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" } : { name: "ECDSA", namedCurve };
  const der = key.export({ type: "pkcs8", format: "der" });
  return webcrypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]);
}

/** Creates the X.509 authority key identifier extension for a certificate that the CA `authority` signs. */
async function authorityKeyId(x509: X509, authority: InstanceType<X509["X509Certificate"]>) {
  // The CA's own identifier is copied: if a different tool created the CA, a recomputed one might not match.
  const identifier = authority.getExtension(x509.SubjectKeyIdentifierExtension);
  return identifier === null
    ? x509.AuthorityKeyIdentifierExtension.create(authority.publicKey)
    : new x509.AuthorityKeyIdentifierExtension(identifier.keyId);
}

/**
 * Returns a positive serial number of 16 bytes, 126 bits of which are random.
 * https://www.rfc-editor.org/rfc/rfc5280#section-4.1.2.2
 */
function newSerialNumber(): string {
  const bytes = randomBytes(16);
  bytes[0] = (bytes[0]! & 0x3f) | 0x40;
  return bytes.toString("hex");
}
