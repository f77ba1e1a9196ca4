import { createPrivateKey } from "node:crypto";
import { gunzipSync } from "node:zlib";

/** A file or output of a deploy. */
export interface Evidence {
  /** Type, e.g. `plan file`. */
  readonly kind: string;
  /** Path or name. */
  readonly place: string;
  readonly content: Buffer;
}

/** A known private key. */
export interface KnownKey {
  readonly name: string;
  readonly pem: string;
}

/** The PEM label of a private key, without spaces. */
const PEM = /-----BEGIN(?:[A-Z]+)?PRIVATEKEY-----/;

const PEM_LABEL = Buffer.from("PRIVATE KEY-----");

const GZIP = Buffer.from([0x1f, 0x8b]);

/** Line breaks and frames of a PEM file in JSON or other output. */
const LINE_ENDS = /\\[nr]|[\s│]/g;

/**
 * Returns the files and outputs that contain a private key: any key in PEM, even in base64, and known keys in all
 * common encodings.
 */
export function privateKeysIn(evidence: readonly Evidence[], known: readonly KnownKey[]): string[] {
  const needles = [
    ...base64Forms(PEM_LABEL).map((form) => ({ what: "a PEM private key in base64", form })),
    ...known.flatMap(({ name, pem }) => formsOf(secretOf(pem)).map((form) => ({ what: name, form }))),
  ];
  return evidence.flatMap(({ kind, place, content }) => {
    const text = unpacked(content).toString("latin1").replaceAll(LINE_ENDS, "");
    const found = needles.filter(({ form }) => text.includes(form)).map(({ what }) => what);
    const all = PEM.test(text) ? ["a PEM private key", ...found] : found;
    return [...new Set(all)].map((what) => `${kind}, ${place}: ${what}`);
  });
}

function unpacked(content: Buffer): Buffer {
  return content.subarray(0, 2).equals(GZIP) ? gunzipSync(content) : content;
}

/** Returns the secret part of an elliptic-curve key. Its certificate contains the rest. */
function secretOf(pem: string): Buffer {
  const { d } = createPrivateKey(pem).export({ format: "jwk" });
  if (d === undefined) throw new Error("a key without a private number");
  return Buffer.from(d, "base64url");
}

function formsOf(bytes: Buffer): string[] {
  const hex = bytes.toString("hex");
  const raw = bytes.toString("latin1").replaceAll(LINE_ENDS, "");
  return [...base64Forms(bytes), hex, hex.toUpperCase(), raw];
}

function base64Forms(bytes: Buffer): string[] {
  const plain = [0, 1, 2].map((offset) => base64At(bytes, offset));
  return [...plain, ...plain.map((text) => text.replaceAll("+", "-").replaceAll("/", "_"))];
}

/**
 * Returns the part of a base64 string that only depends on these bytes, if there are `offset` other bytes before them.
 */
function base64At(bytes: Buffer, offset: number): string {
  const text = Buffer.concat([Buffer.alloc(offset), bytes]).toString("base64");
  const wholeGroups = 4 * Math.floor((offset + bytes.length) / 3);
  return text.slice(offset === 0 ? 0 : offset + 1, wholeGroups);
}
