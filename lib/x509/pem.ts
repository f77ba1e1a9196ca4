/** Certificates and private keys in PEM files. */
import { createPrivateKey, X509Certificate, type KeyObject } from "node:crypto";

interface Block {
  /** The type of the PEM block, such as `CERTIFICATE` or `EC PRIVATE KEY`. */
  readonly label: string;
  /** The text between the BEGIN and END lines. */
  readonly body: string;
}

/**
 * Returns the PEM blocks of a file. Like Go and therefore etcd, it ignores a block if its BEGIN marker does not start a
 * line, or its END marker is not alone on a line: https://pkg.go.dev/encoding/pem#Decode
 */
function blocksIn(file: Buffer): Block[] {
  const blocks = file
    .toString("latin1")
    .matchAll(/^-----BEGIN ([A-Z0-9 ]+)-----([^-]*)^-----END \1-----[ \t\r]*$/gm);
  return [...blocks].map(([, label = "", body = ""]) => ({ label, body }));
}

/** Returns the base64 body of each certificate in a PEM file, without line breaks. */
export function encodedCertificatesIn(file: Buffer): string[] {
  // Not `TRUSTED CERTIFICATE`, with which Red Hat also lists CAs that must not be trusted.
  return blocksIn(file)
    .filter(({ label }) => label === "CERTIFICATE")
    .map(({ body }) => body.replace(/\s/g, ""));
}

/** The number of entries above which a cache of parsed PEM blocks is cleared. Enough for a seven-member cluster. */
const CACHE_SIZE = 64;

/**
 * Memoizes a parser of PEM blocks, because parsing takes a millisecond per block, and one CDKTF synthesis reads each
 * file about ten times.
 */
function cached<T>(parse: (base64: string) => T): (base64: string) => T {
  const results = new Map<string, T>();
  return (base64) => {
    if (results.size > CACHE_SIZE) results.clear();
    if (!results.has(base64)) results.set(base64, parse(base64));
    return results.get(base64)!;
  };
}

const parseCertificate = cached(certificateOf);
const parseKey = cached((base64) => keyOf(Buffer.from(base64, "base64")));

/** Parses all certificates in a PEM file, in order. Skips those that cannot be parsed. */
export function certificatesIn(file: Buffer = Buffer.alloc(0)): X509Certificate[] {
  return encodedCertificatesIn(file).flatMap((encoded) => parseCertificate(encoded) ?? []);
}

/** Returns the first usable, unencrypted private key in a PEM file; `undefined` if there is none. */
export function privateKeyIn(file: Buffer): KeyObject | undefined {
  return blocksIn(file)
    .filter(({ label }) => label.endsWith("PRIVATE KEY"))
    .map(({ body }) => parseKey(body))
    .find((key) => key !== undefined);
}

/** Parses a certificate from base64-encoded DER. Returns `undefined` if it is damaged. */
export function certificateOf(der: string): X509Certificate | undefined {
  try {
    return new X509Certificate(Buffer.from(der, "base64"));
  } catch {
    return undefined;
  }
}

/**
 * Parses a private key in PKCS #8, PKCS #1 or SEC 1 format. Returns `undefined` if it is encrypted, damaged, or of
 * another type.
 */
function keyOf(der: Buffer): KeyObject | undefined {
  // Like Go, do not rely on the label.
  for (const type of ["pkcs8", "pkcs1", "sec1"] as const) {
    try {
      return createPrivateKey({ key: der, format: "der", type });
    } catch {
      // Try the next one.
    }
  }
  return undefined;
}
