/** Certificates and private keys in PEM files. */
import { createPrivateKey, X509Certificate, type KeyObject } from "node:crypto";
import { tryOrUndefined } from "../common/errors";

interface Block {
  /** Offset of the BEGIN line in the file. */
  readonly offset: number;
  /** The type of the PEM block, such as `CERTIFICATE` or `EC PRIVATE KEY`. */
  readonly label: string;
  /** The text between the headers and the END line, without white space. */
  readonly body: string;
}

/**
 * Matches a block as Go and therefore etcd do: a BEGIN line, headers, the body, and an END line. The flag `m` is not
 * used, because it also ends lines at a carriage return. https://pkg.go.dev/encoding/pem#Decode
 */
const BLOCK =
  /(?<=^|\n)-----BEGIN (.*)-----[ \t]*\r?\n(?:(?!-----)[^:\n]*:[^\n]*\n)*([^-:]*)(?<=\n)-----END \1-----[ \t]*(?=\r?\n|$)/g;

/** Matches `-----BEGIN`, even in UTF-16, which `>>` of Windows PowerShell appends to a file of any encoding. */
const MARKER = /(?:-\0?){5}B\0?E\0?G\0?I\0?N/g;

function blocksIn(file: Buffer): Block[] {
  return [...file.toString("latin1").matchAll(BLOCK)].map(({ index, 1: label = "", 2: body = "" }) => ({
    offset: index,
    label,
    body: body.replace(/[ \t\r\n]/g, ""),
  }));
}

function isIntact({ label, body }: Block): boolean {
  const isBase64 = body.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(body);
  return isBase64 && (label !== "CERTIFICATE" || parseCertificate(body) !== undefined);
}

type BlockFault = "utf-16" | "byte-order-mark" | "prefix" | "markers" | "content";

/** Finds the first `-----BEGIN` in a file that starts no block that Go can decode. */
export function firstBadBlock(file: Buffer): { line: number; cause: BlockFault } | undefined {
  const text = file.toString("latin1");
  const blocks = new Map(blocksIn(file).map((block) => [block.offset, block]));

  for (const { index, 0: marker } of text.matchAll(MARKER)) {
    const block = blocks.get(index);
    if (block !== undefined && isIntact(block)) continue;

    const lines = text.slice(0, index).split("\n");
    const [line, prefix] = [lines.length, lines.at(-1)];
    if (marker.includes("\0")) return { line, cause: "utf-16" };
    if (prefix === "\xef\xbb\xbf") return { line, cause: "byte-order-mark" };
    if (prefix !== "") return { line, cause: "prefix" };
    return { line, cause: block === undefined ? "markers" : "content" };
  }
  return undefined;
}

/** The object IDs of P-224, P-256, P-384 and P-521 in DER. */
const GO_CURVES = ["06052b81040021", "06082a8648ce3d030107", "06052b81040022", "06052b81040023"];
/** The object IDs of the subject's and the authority's key identifier in DER, each followed by `critical`. */
const CRITICAL_KEY_IDS = ["0603551d0e0101ff", "0603551d230101ff"];

/** Returns what Go rejects in a certificate that Node accepts: https://go.dev/src/crypto/x509/parser.go */
function rejectedByGo({ serialNumber, publicKey, raw }: X509Certificate): string | undefined {
  const hasOneOf = (patterns: readonly string[]): boolean => patterns.some((hex) => raw.includes(hex, "hex"));

  if (serialNumber.startsWith("-")) return "a negative serial number";
  if (publicKey.asymmetricKeyType === "ec" && !hasOneOf(GO_CURVES)) return "an unsupported curve";
  if (hasOneOf(CRITICAL_KEY_IDS)) return "a critical key identifier";
  return undefined;
}

/**
 * Finds the first block that Go cannot parse as a certificate, whatever its label. `flaw` is set if the block is a
 * certificate.
 */
export function firstNonCertificate(
  file: Buffer,
): { line: number; label: string; flaw: string | undefined } | undefined {
  for (const { offset, label, body } of blocksIn(file)) {
    const certificate = parseCertificate(body);
    // Node ignores trailing data, as in a `TRUSTED CERTIFICATE`.
    const isPlain = certificate?.raw.length === Buffer.byteLength(body, "base64");
    const flaw = isPlain ? tryOrUndefined(() => rejectedByGo(certificate)) : undefined;
    if (isPlain && flaw === undefined) continue;

    return { line: file.toString("latin1", 0, offset).split("\n").length, label, flaw };
  }
  return undefined;
}

/** Returns the base64 body of each certificate in a PEM file, without line breaks. */
export function encodedCertificatesIn(file: Buffer): string[] {
  // Not `TRUSTED CERTIFICATE`, with which Red Hat also lists CAs that must not be trusted.
  return blocksIn(file)
    .filter(({ label }) => label === "CERTIFICATE")
    .map(({ body }) => body);
}

/** The number of entries above which a cache of parsed PEM blocks is cleared. Enough for 7 members and 500 clients. */
const CACHE_SIZE = 1024;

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
  return tryOrUndefined(() => new X509Certificate(Buffer.from(der, "base64")));
}

/**
 * Parses a private key in PKCS #8, PKCS #1 or SEC 1 format. Returns `undefined` if it is encrypted, damaged, or of
 * another type.
 */
function keyOf(der: Buffer): KeyObject | undefined {
  // Like Go, do not rely on the label.
  for (const type of ["pkcs8", "pkcs1", "sec1"] as const) {
    const key = tryOrUndefined(() => createPrivateKey({ key: der, format: "der", type }));
    if (key !== undefined) return key;
  }
  return undefined;
}
