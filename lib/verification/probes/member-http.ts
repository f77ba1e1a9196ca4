import { request as requestPlainText, type IncomingMessage } from "node:http";
import { request as requestOverTls, type RequestOptions } from "node:https";
import { isIP } from "node:net";
import { checkServerIdentity, TLSSocket, type ConnectionOptions } from "node:tls";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import {
  classify,
  EndpointProblem,
  secureContextOf,
  timedOut,
  type Endpoint,
  type TlsOptions,
} from "../../client";

/** The size limit for a member's HTTP response. It is generous: the metrics of a large member are about 200 kB. */
const MAX_ANSWER_BYTES = 16 * 2 ** 20;

export interface HttpOptions {
  readonly tls: TlsOptions | undefined;
  readonly callTimeoutMs: number;
}

/**
 * Sends a GET request to a member's client URL, and returns the body.
 *
 * @throws EndpointProblem if no response with status 200 arrives in time
 */
export async function httpGet(endpoint: Endpoint, path: string, options: HttpOptions): Promise<string> {
  try {
    const { response, body } = await ask(endpoint, path, options);
    const { statusCode = 0, headers } = response;
    if (statusCode !== 200) {
      throw notServed(`${path} returned HTTP status ${statusCode}`, `HTTP ${statusCode}`);
    }
    return await textOf(body, headers["content-encoding"]);
  } catch (error) {
    throw protocolProblem(error) ?? classify(withCode(error));
  }
}

/**
 * Sends a test request to a member's HTTP (gRPC) gateway, and returns the HTTP status code. 404 means that the gateway
 * is disabled, and 503 that it cannot connect to the member's gRPC server.
 *
 * @returns undefined if the request fails or times out
 */
export async function gatewayStatus(endpoint: Endpoint, options: HttpOptions): Promise<number | undefined> {
  const answer = await ask(endpoint, "/v3/maintenance/status", options, "{}").catch(() => undefined);
  return answer?.response.statusCode;
}

/**
 * Tests for a privilege escalation: whether etcd's HTTP gateway runs anonymous requests as the user named in the
 * member's own certificate. Requires etcd authentication to be enabled.
 *
 * @param options must contain a client certificate without a common name, so that the test request is anonymous
 * @returns undefined if the test is inconclusive
 */
export async function gatewayHasUser(endpoint: Endpoint, options: HttpOptions): Promise<boolean | undefined> {
  // The gateway connects to etcd with the member's certificate, from which etcd may take the user.
  // The request has no `Accept` header, because only such requests are affected: `AuthInfoFromTLS` in
  // https://github.com/etcd-io/etcd/blob/release-3.6/server/auth/store.go
  const answer = await ask(endpoint, "/v3/auth/user/list", options, "{}").catch(() => undefined);
  const text = answer?.body.toString() ?? "";
  if (answer?.response.statusCode === 200 || /user name not found|permission denied/.test(text)) return true;
  return text.includes("user name is empty") ? false : undefined;
}

interface RawAnswer {
  readonly response: IncomingMessage;
  readonly body: Buffer;
}

/**
 * Sends an HTTP request to a member, and returns the response whatever its status.
 *
 * @param content the body to POST. @default - a GET request is sent
 */
function ask(endpoint: Endpoint, path: string, options: HttpOptions, content?: string): Promise<RawAnswer> {
  const { url, address, serverName } = endpoint;
  return new Promise((resolve, reject) => {
    // With gzip, the metrics are fifteen times smaller, which helps through a tunnel.
    const headers = { host: new URL(url).host, "accept-encoding": "gzip" };
    const method = content === undefined ? "GET" : "POST";
    const request = { ...address, method, path, headers, agent: false } as const;
    const isTls = url.startsWith("https:");
    const call = isTls
      ? requestOverTls({ ...request, ...tlsRequestOptions(serverName, options.tls) })
      : requestPlainText(request);

    let isHttpAgreed = true;
    call.on("socket", (socket) => {
      socket.once("secureConnect", () => {
        isHttpAgreed = !(socket instanceof TLSSocket) || socket.alpnProtocol !== false;
      });
    });

    // The socket's idle timeout would not limit a server that sends single bytes.
    const timer = setTimeout(() => call.destroy(timedOut(options.callTimeoutMs)), options.callTimeoutMs);

    call.on("response", (response) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on("data", (chunk: Buffer) => {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > MAX_ANSWER_BYTES) call.destroy(tooLong());
      });
      response.on("error", reject);
      response.on("end", () => resolve({ response, body: Buffer.concat(chunks) }));
    });

    call.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNREFUSED") endpoint.onRefused?.();
      // A gRPC-only port of recent etcd releases accepts the connection without a protocol (ALPN), then closes it.
      const isHungUp = !isHttpAgreed && error.message === "socket hang up";
      reject(isHungUp ? noHttp(error.message) : error);
    });
    call.on("close", () => clearTimeout(timer));

    call.end(content);
  });
}

function tlsRequestOptions(
  serverName: string,
  tls: TlsOptions | undefined,
): RequestOptions & ConnectionOptions {
  return {
    // The server name must not be an address (RFC 6066, 3). The certificate is checked against the endpoint's host,
    // even through a tunnel.
    servername: isIP(serverName) === 0 ? serverName : "",
    checkServerIdentity: (_host, certificate) => checkServerIdentity(serverName, certificate),
    secureContext: secureContextOf(tls),
  };
}

async function textOf(body: Buffer, encoding: string | undefined): Promise<string> {
  if (encoding !== "gzip") return body.toString();
  try {
    return (await promisify(gunzip)(body, { maxOutputLength: MAX_ANSWER_BYTES })).toString();
  } catch (error) {
    throw (error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE" ? tooLong() : error;
  }
}

const tooLong = (): EndpointProblem =>
  notServed("the response is too long", `more than ${MAX_ANSWER_BYTES} bytes`);

/**
 * Returns a "does not speak HTTP/1.1" problem if a request's error points to a gRPC-only port; otherwise `undefined`.
 * Such a port either replies in HTTP/2, which Node cannot parse, or refuses HTTP/1.1 in the TLS handshake (ALPN).
 */
function protocolProblem(error: unknown): EndpointProblem | undefined {
  const { code = "", message } = error as NodeJS.ErrnoException;
  const isOtherProtocol = code.startsWith("HPE_") || code === "ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL";
  return isOtherProtocol ? noHttp(message) : undefined;
}

const noHttp = (detail: string): EndpointProblem => notServed("the port does not speak HTTP/1.1", detail);

/** Prefixes an error's message with its code, such as `ECONNRESET`, because some Node messages omit the cause. */
function withCode(error: unknown): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (error instanceof EndpointProblem || !(error instanceof Error) || code === undefined) return error;
  return new Error(`${code}: ${error.message}`, { cause: error });
}

function notServed(message: string, detail: string): EndpointProblem {
  return new EndpointProblem("unknown", message, {
    remedy:
      "etcd serves /metrics on its client URL, unless --listen-client-http-urls is set. A proxy must forward this path.",
    detail,
  });
}
