/** The certificates of all connections to members: for gRPC, for HTTP and for probes. */
import { createSecureContext, type PeerCertificate, type SecureContext } from "node:tls";
import { UsageError } from "../common/errors";
import { reasonOf } from "../common/messages";
import type { Trust } from "../x509/faults";
import { summarize, tlsProblems, type PemFile } from "../x509/files";
import { certificateOf, certificatesIn, encodedCertificatesIn, privateKeyIn } from "../x509/pem";
import { defaultAuthorities } from "./default-authorities";

/** TLS material for `https://` endpoints, as PEM. */
export interface TlsOptions {
  /**
   * CA that signed the members' certificates; can be an intermediate CA.
   * @default - the CAs that the system and Node trust
   */
  readonly ca?: Buffer | undefined;
  /** Client certificate, followed by those of intermediate CAs; requires `key`. @default - none */
  readonly cert?: Buffer | undefined;
  /** Private key of `cert`. @default - none */
  readonly key?: Buffer | undefined;
  /** CA that signed the members' peer certificates. @default - `ca` */
  readonly peerCa?: Buffer | undefined;
  /** Path of the CA file, for error messages and for external programs such as etcdctl. @default - unknown */
  readonly caFile?: string | undefined;
  /** Path of the client certificate, for error messages and for external programs. @default - unknown */
  readonly certFile?: string | undefined;
  /** Path of the client's private key, to pass to external programs such as etcdctl. @default - unknown */
  readonly keyFile?: string | undefined;
}

/** Returns the common name of the client certificate, which etcd uses as the user name. */
export function commonNameOf(tls: TlsOptions | undefined): string | undefined {
  // Unlike the text in `subject`, this has no escapes. Of several names, Go takes the last: `FillFromRDNSequence` in
  // https://pkg.go.dev/crypto/x509/pkix
  const [certificate] = certificatesIn(tls?.cert);
  const { subject }: Partial<PeerCertificate> = certificate?.toLegacyObject() ?? {};
  return [subject?.CN].flat().at(-1);
}

/** Returns the CAs to trust (`ca`, or else this machine's default CAs), with a description for error messages. */
export function trustOf({ ca, caFile }: Pick<TlsOptions, "ca" | "caFile"> = {}): Trust {
  if (ca === undefined) {
    const authorities = defaultAuthorities().flatMap((encoded) => certificateOf(encoded) ?? []);
    return { authorities, title: "a CA that this machine trusts" };
  }
  const title = caFile === undefined ? "the given CA" : `the CA in ${caFile}`;
  return { authorities: certificatesIn(ca), title };
}

/** TLS contexts by options object. They are cached because creating one is slow: 50 ms with the system's CAs. */
const contexts = new WeakMap<TlsOptions, SecureContext>();
const NO_OPTIONS: TlsOptions = {};

/**
 * Returns Node's TLS context for these options. Calls with the same options object share one cached context.
 *
 * @throws UsageError if the certificates or the key cannot be used
 */
export function secureContextOf(tls: TlsOptions = NO_OPTIONS): SecureContext {
  // The cache also ensures that all connections with these options trust the same CAs.
  const known = contexts.get(tls);
  if (known !== undefined) return known;
  const { ca, cert, key, peerCa } = tls;
  if ((cert === undefined) !== (key === undefined)) {
    throw new UsageError("tls.cert and tls.key must be used together");
  }
  const pemFile = (name: string, content: Buffer | undefined): PemFile | undefined =>
    content && { title: `tls.${name}`, path: `${name}.pem`, content };
  const problems = tlsProblems({
    ca: pemFile("ca", ca),
    cert: pemFile("cert", cert),
    key: pemFile("key", key),
    peerCa: pemFile("peerCa", peerCa),
  });
  if (problems.length > 0) {
    const { message, remedy } = summarize(problems);
    throw new UsageError(message, { remedy });
  }
  const context = createContext(tls);
  contexts.set(tls, context);
  return context;
}

function createContext({ ca, cert, key }: TlsOptions): SecureContext {
  const authorities = ca === undefined ? defaultAuthorities() : encodedCertificatesIn(ca);
  const privateKey = key && privateKeyIn(key);
  try {
    return createSecureContext({
      // `trustAnchor` is needed because Node before 20.18 and 22.9 ignores `allowPartialTrustChain`.
      ca: authorities.map(trustAnchor),
      // Like Go, also trust certificates that are not self-signed.
      allowPartialTrustChain: true,
      ...(privateKey && {
        cert: certificatesIn(cert).join(""),
        key: privateKey.export({ type: "pkcs8", format: "pem" }),
      }),
    });
  } catch (error) {
    throw new UsageError(`the client certificate cannot be used: ${reasonOf(error)}`, {
      remedy: "issue a new one, with a P-256 or RSA 2048 key and a SHA-256 signature",
      cause: error,
    });
  }
}

/** DER bytes that `openssl x509 -addtrust serverAuth` appends to a CA certificate to mark it as trusted. */
const TRUSTED_FOR_SERVERS = Buffer.from("300c300a06082b06010505070301", "hex");

/**
 * Converts a base64 CA certificate to OpenSSL's `TRUSTED CERTIFICATE` PEM format, so that Node trusts it even if it is
 * an intermediate CA.
 */
function trustAnchor(encoded: string): string {
  const der = Buffer.concat([Buffer.from(encoded, "base64"), TRUSTED_FOR_SERVERS]).toString("base64");
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${der.match(/.{1,64}/g)!.join("\n")}\n-----END TRUSTED CERTIFICATE-----\n`;
}
