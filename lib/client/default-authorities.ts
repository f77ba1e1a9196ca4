import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as tls from "node:tls";
import { tryOrUndefined } from "../common/errors";
import { encodedCertificatesIn } from "../x509/pem";

/**
 * Possible paths of the system's CA bundle; the first that exists is used. Go, and therefore etcdctl, reads the same
 * ones (`root_linux.go` in crypto/x509).
 */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
/** Default folders of trusted CA certificates, besides the system's CA bundle. SSL_CERT_DIR overrides them. */
const FOLDERS = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

let known: readonly string[] | undefined;

/** The CAs that the system and Node trust, in base64. */
export function defaultAuthorities(): readonly string[] {
  if (known !== undefined) return known;
  const ofNode = tls.rootCertificates.map((pem) => Buffer.from(pem));
  // Node adds these to its own CAs, but `rootCertificates` does not contain them.
  const extraFile = process.env["NODE_EXTRA_CA_CERTS"];
  const files = [...systemAuthorities(), ...ofNode, ...(extraFile === undefined ? [] : contentOf(extraFile))];
  return (known = [...new Set(files.flatMap(encodedCertificatesIn))]);
}

function systemAuthorities(): Buffer[] {
  // The keychain of macOS can only be read with Node 22.15 and later.
  const { getCACertificates } = tls as { getCACertificates?: (type: "system") => string[] };
  if (process.platform === "darwin" && getCACertificates !== undefined) {
    return getCACertificates("system").map((pem) => Buffer.from(pem));
  }
  const { SSL_CERT_FILE: file = "", SSL_CERT_DIR: folders = "" } = process.env;
  const bundles = (file === "" ? BUNDLES : [file]).flatMap(contentOf).slice(0, 1);
  return [...bundles, ...(folders === "" ? FOLDERS : folders.split(":")).flatMap(filesIn)];
}

function filesIn(folder: string): Buffer[] {
  const names = tryOrUndefined(() => readdirSync(folder)) ?? [];
  return names.flatMap((name) => contentOf(join(folder, name)));
}

/** Returns a list with the content of the file, or an empty list if it cannot be read. */
function contentOf(file: string): Buffer[] {
  return tryOrUndefined(() => [readFileSync(file)]) ?? [];
}
