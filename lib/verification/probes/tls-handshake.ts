import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import {
  connect,
  createSecureContext,
  type DetailedPeerCertificate,
  type SecureContext,
  type TLSSocket,
} from "node:tls";
import { secureContextOf, type Endpoint, type TlsOptions } from "../../client";
import { watchForRejection } from "../../common/version-probe";

/** The result of a diagnostic TLS handshake, which continues even if the server's certificate is invalid. */
export interface TlsHandshake {
  /** Whether a TCP connection was established. This can be true even if the server process is frozen. */
  readonly connected: boolean;
  /** The server's certificate, followed by the available CA certificates of its chain; empty if it sent none. */
  readonly chain: readonly X509Certificate[];
  /** OpenSSL's error code for an invalid server certificate chain; `undefined` if it is valid or was not checked. */
  readonly chainError: string | undefined;
  /**
   * Whether the server accepted us as a TLS client. `refused`: it rejected our client certificate, or requires one.
   * `undecided`: the connection timed out or failed for another reason.
   */
  readonly answer: "accepted" | "refused" | "undecided";
  /**
   * Why the connection ended: Node's error code, `unknown` for an error without a code, or `ECONNRESET` if the server
   * closed it. `undefined` if we closed it.
   */
  readonly error: string | undefined;
}

export const NO_HANDSHAKE: TlsHandshake = {
  connected: false,
  chain: [],
  chainError: undefined,
  answer: "undecided",
  error: undefined,
};

/**
 * Performs a diagnostic TLS handshake. Returns the server's certificates, and whether it accepted us as a client.
 *
 * @param connectTimeoutMs the part of `timeoutMs` for the TCP connection. @default - all of it
 */
export function probeTls(
  { address, serverName, onRefused }: Pick<Endpoint, "address" | "serverName" | "onRefused">,
  secureContext: SecureContext,
  timeoutMs: number,
  connectTimeoutMs = timeoutMs,
): Promise<TlsHandshake> {
  return new Promise((resolve) => {
    let result = NO_HANDSHAKE;
    const add = (seen: Partial<TlsHandshake>): void => void (result = { ...result, ...seen });

    const socket = connect({
      ...address,
      // The server name must not be an address: RFC 6066, 3.
      servername: isIP(serverName) === 0 ? serverName : "",
      secureContext,
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
      ALPNProtocols: ["h2", "http/1.1"],
    });
    const isRejection = watchForRejection(socket);

    // The socket's idle timeout would not limit a server that sends single bytes.
    const timer = setTimeout(() => socket.destroy(), timeoutMs);
    // Node runs timers before I/O, so a busy process may not have noticed the connection yet.
    const connectTimer = setTimeout(
      () => setImmediate(() => result.connected || socket.destroy()),
      connectTimeoutMs,
    );
    const accepted = (): void => {
      add({ answer: "accepted" });
      socket.destroy();
    };

    socket.on("connect", () => add({ connected: true }));
    socket.on("keylog", (line: Buffer) => {
      // In TLS 1.2, a server rejects the client before `secureConnect`. At this point, its certificate is available.
      if (line.subarray(0, 13).toString() === "CLIENT_RANDOM") add({ chain: chainOf(socket) });
    });
    socket.on("secureConnect", () => {
      // This is the error code, unlike in Node's types:
      // https://nodejs.org/docs/latest-v20.x/api/tls.html#tlssocketauthorizationerror
      const chainError = socket.authorized ? undefined : String(socket.authorizationError);
      add({ chain: chainOf(socket), chainError });
      if (socket.getProtocol() === "TLSv1.2") accepted();
    });
    // A TLS 1.3 server checks the client certificate only after the client has finished its handshake, so the result
    // comes with the server's next message: a session ticket, HTTP/2 settings or an alert.
    socket.on("session", () => socket.getProtocol() === "TLSv1.3" && accepted());
    socket.on("data", accepted);

    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      add({ error: code ?? "unknown" });
      if (code === "ECONNREFUSED") onRefused?.();
      if (isRejection(code)) add({ answer: "refused" });
    });
    socket.on("end", () => add({ error: result.error ?? "ECONNRESET" }));
    socket.on("close", () => {
      clearTimeout(timer);
      clearTimeout(connectTimer);
      resolve(result);
    });
  });
}

/** Returns the server's certificate, followed by the CA certificates of its chain as far as they are available. */
function chainOf(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  const seen = new Set<string>();
  // `getPeerX509Certificate` is not used, because it only works once (Node 20).
  // The object is empty if there is no certificate, unlike in Node's types.
  let next: Partial<DetailedPeerCertificate> | undefined = socket.getPeerCertificate(true);
  while (next?.raw !== undefined && next.fingerprint256 !== undefined && !seen.has(next.fingerprint256)) {
    seen.add(next.fingerprint256);
    const certificate = new X509Certificate(next.raw);
    // OpenSSL finds issuers in our CAs by their name, even if they have a different key.
    if (chain.at(-1)?.verify(certificate.publicKey) === false) break;
    chain.push(certificate);
    next = next.issuerCertificate;
  }
  return chain;
}

/** The TLS contexts with which the probes connect: with the user's client certificate, a self-signed one, or none. */
export class TlsContexts {
  private readonly created: Partial<Record<"bare" | "foreign" | "peer", SecureContext>> = {};

  /**
   * Validates the TLS options, if there are any.
   *
   * @throws UsageError if the certificates or the key cannot be used
   */
  constructor(readonly options: TlsOptions | undefined) {
    // Without options, there may be no endpoint with TLS, and reading all CAs takes time.
    if (options !== undefined) this.own();
  }

  /** Returns a TLS context with the configured CAs and, if one is configured, the client certificate. */
  own(): SecureContext {
    return secureContextOf(this.options);
  }

  /** Returns a TLS context for connecting without a client certificate. */
  bare(): SecureContext {
    const { ca, cert } = this.options ?? {};
    return cert === undefined ? this.own() : (this.created.bare ??= secureContextOf({ ca }));
  }

  /** Returns a context with a self-signed client certificate, which no server should accept. */
  foreign(): SecureContext {
    return (this.created.foreign ??= createSecureContext(foreignCertificate));
  }

  /** Returns a context for peer URLs. It has no client certificate, and trusts the peer CA if that is known. */
  peer(): SecureContext {
    const ca = this.options?.peerCa ?? this.options?.ca;
    return (this.created.peer ??= ca === undefined ? createSecureContext() : secureContextOf({ ca }));
  }
}

/**
 * A self-signed client certificate with its key, to test whether servers reject it. It is hard-coded, because Node
 * cannot create certificates, and its key is not a secret. It is valid until 2126, and was created with: `openssl req
 * -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=cdktf-etcd stranger" -days 36500 -addext
 * basicConstraints=critical,CA:FALSE -addext extendedKeyUsage=clientAuth`
 */
export const foreignCertificate = {
  cert: `-----BEGIN CERTIFICATE-----
MIIBpjCCAUugAwIBAgIUPvcN0ER/iAIpeJcZo8iaAopn93swCgYIKoZIzj0EAwIw
HjEcMBoGA1UEAwwTY2RrdGYtZXRjZCBzdHJhbmdlcjAgFw0yNjExMjQwMjA0MzBa
GA8yMTI2MTAzMTAyMDQzMFowHjEcMBoGA1UEAwwTY2RrdGYtZXRjZCBzdHJhbmdl
cjBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABL3yExLHy3dxwmX7D/42xHJsk7BR
CVwFZzScTFW2bnzTPZlejUZcC3MNGmxzuN+ChApLiX9hdnzXkuqdapJz/bSjZTBj
MB0GA1UdDgQWBBScLGufwdjt+HSB8eSF8JmSEqclOTAfBgNVHSMEGDAWgBScLGuf
wdjt+HSB8eSF8JmSEqclOTAMBgNVHRMBAf8EAjAAMBMGA1UdJQQMMAoGCCsGAQUF
BwMCMAoGCCqGSM49BAMCA0kAMEYCIQDAk4mujjN5n2ngbbqcfDfaxS0g0oEk7QoA
n3EwRhLNBAIhALQ6ODDi2WfWz/fhNUMa2Ukit5it0FGg3RnPNjFxDrwl
-----END CERTIFICATE-----
`,
  key: `-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgcF1zuBBpbETzKSRl
Ei4VJoiC9uNac1OS4jEn85HPaFqhRANCAAS98hMSx8t3ccJl+w/+NsRybJOwUQlc
BWc0nExVtm580z2ZXo1GXAtzDRpsc7jfgoQKS4l/YXZ815LqnWqSc/20
-----END PRIVATE KEY-----
`,
} as const;
