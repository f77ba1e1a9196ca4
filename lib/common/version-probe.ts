import { request as requestOverHttp, type IncomingMessage } from "node:http";
import { request as requestOverTls } from "node:https";
import { TLSSocket, type ConnectionOptions, type SecureContext } from "node:tls";

const MAX_REPLY_BYTES = 4096;

/**
 * Matches Node's error codes for the TLS alerts with which a server rejects a client certificate (RFC 8446, 6.2). This
 * includes the generic `bad_certificate` (42), which etcd 3.4 sends for every rejection.
 */
const ABOUT_CERTIFICATE =
  /^ERR_SSL_[\w/]+_ALERT_(?:BAD_CERTIFICATE|UNSUPPORTED_CERTIFICATE|CERTIFICATE_(?:REVOKED|EXPIRED|UNKNOWN|REQUIRED)|UNKNOWN_CA|ACCESS_DENIED)$/;

/**
 * Watches a TLS handshake. The returned function takes the code of a socket error, and reports whether the server
 * rejected the client certificate or requires one.
 */
export function watchForRejection(socket: TLSSocket): (code: string | undefined) => boolean {
  let isServerDone = false;
  // Only TLS 1.2 has this line.
  socket.on("keylog", (line: Buffer) => (isServerDone ||= line.toString().startsWith("CLIENT_RANDOM ")));
  socket.on("secureConnect", () => (isServerDone = false));
  // In TLS 1.2, the server's alert can be vague or get lost. So every handshake failure after the server has sent its
  // own certificate counts as a rejection: no other cause is left at that point.
  return (code = "") => isServerDone || ABOUT_CERTIFICATE.test(code);
}

/**
 * The outcome of `GET /version`. `etcd`: the server is etcd. `other`: an HTTP server that is not etcd. `silent`: the
 * request timed out. `closed`: the connection failed or ended without an HTTP response.
 */
export type VersionReply = "etcd" | "other" | "silent" | "closed";

export interface VersionOptions {
  /** TLS context of the request. @default - plain text */
  readonly tls?: SecureContext | undefined;
  /** Address of this machine from which to connect. @default - chosen by the system */
  readonly localAddress?: string;
}

/**
 * Sends `GET /version` to find out whether a server is etcd, which responds on its client and peer ports even without a
 * quorum. Does not verify the server's certificate. Returns:
 *
 * - `etcd` for etcd's response. A server that demands or rejects a client certificate is also assumed to be etcd.
 * - `other` for any other HTTP response
 * - `silent` on a timeout
 * - `closed` if the connection fails or closes without a response
 */
export function getVersion(
  { host, port }: { readonly host: string; readonly port: number },
  timeoutMs: number,
  { tls, localAddress }: VersionOptions = {},
): Promise<VersionReply> {
  const options = { host, port, localAddress, path: "/version", agent: false } as const;
  const overTls: ConnectionOptions = { secureContext: tls, rejectUnauthorized: false };

  return new Promise((resolve) => {
    let server: VersionReply | undefined;
    let isRejection: ReturnType<typeof watchForRejection> = () => false;

    const receive = (response: IncomingMessage): void => {
      server = "other";
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => {
        text += chunk;
        if (text.length > MAX_REPLY_BYTES) call.destroy();
      });
      response.on("end", () => resolve(/"etcdserver"\s*:/.test(text) ? "etcd" : "other"));
    };

    const call =
      tls === undefined
        ? requestOverHttp(options, receive)
        : requestOverTls({ ...options, ...overTls }, receive);
    call.on("socket", (socket) => {
      if (socket instanceof TLSSocket) isRejection = watchForRejection(socket);
    });

    // Not the socket's idle timeout, which does not limit the total time.
    const timer = setTimeout(() => {
      server ??= "silent";
      call.destroy();
    }, timeoutMs);
    call.on("error", ({ code }: NodeJS.ErrnoException) => {
      if (isRejection(code)) resolve("etcd");
    });
    call.on("close", () => {
      clearTimeout(timer);
      resolve(server ?? "closed");
    });

    call.end();
  });
}
