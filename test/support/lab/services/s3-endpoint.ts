import { once } from "node:events";
import { request as sendRequest, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { Server, Socket } from "node:net";
import { pipeline } from "node:stream/promises";

const PORT = 443;

/** Tells the emulator to also evaluate the policy of the VPC endpoint (`access_control.py`). */
const THROUGH_ENDPOINT = "x-emulator-through-gateway-endpoint";

/** `closed`: connections are refused. */
export type S3Connectivity = "open" | "closed" | { readonly cutAfterBytes: number };

export interface S3EndpointOptions {
  readonly address: string;
  readonly certPem: string;
  readonly keyPem: string;
  /** Port of the emulator on loopback. */
  readonly emulatorPort: number;
}

/**
 * S3 as machines see it: HTTPS with the host names of AWS. Requests are forwarded unchanged, because signatures cover
 * the host name and the path. The emulator supports both URL styles for buckets, and checks signatures and policies.
 */
export class S3Endpoint {
  private server: Server | undefined;
  private readonly sockets = new Set<Socket>();

  constructor(private readonly options: S3EndpointOptions) {}

  /** Open connections are reset. */
  async change(connectivity: S3Connectivity): Promise<void> {
    await this.close();
    if (connectivity === "closed") return;
    this.server = this.httpsServer(connectivity === "open" ? undefined : connectivity.cutAfterBytes);
    this.server.on("connection", (socket) => {
      this.sockets.add(socket);
      socket.once("close", () => this.sockets.delete(socket));
      // The caller handles the error. Without a listener, it would be an uncaught exception.
      socket.on("error", () => undefined);
    });
    await once(this.server.listen(PORT, this.options.address), "listening");
  }

  private async close(): Promise<void> {
    if (this.server === undefined) return;
    const closed = once(this.server, "close");
    this.server.close();
    for (const socket of this.sockets) socket.resetAndDestroy();
    await closed;
    this.server = undefined;
  }

  private httpsServer(cutAfterBytes: number | undefined): Server {
    const { certPem, keyPem } = this.options;
    return createHttpsServer({ cert: certPem, key: keyPem }, (request, response) => {
      const error = errorFor(request);
      if (error === undefined) this.forward(request, response, cutAfterBytes);
      else answer(response, error);
    });
  }

  private forward(
    request: IncomingMessage,
    response: ServerResponse,
    cutAfterBytes: number | undefined,
  ): void {
    const { method, url: path, headers } = request;
    // Only affects this connection.
    const { connection: _connection, expect: _expect, ...forwardedHeaders } = headers;
    const { emulatorPort: port } = this.options;
    const upstreamRequest = sendRequest(
      { host: "127.0.0.1", port, method, path, headers: { ...forwardedHeaders, [THROUGH_ENDPOINT]: "yes" } },
      (upstream) => {
        const { connection: _own, ...responseHeaders } = upstream.headers;
        response.writeHead(upstream.statusCode ?? 0, responseHeaders);
        const copied =
          cutAfterBytes === undefined
            ? pipeline(upstream, response)
            : copyFirstBytes(upstream, response, cutAfterBytes);
        copied.catch(() => response.destroy());
      },
    );
    upstreamRequest.once("error", ({ message }) => {
      if (response.headersSent) response.destroy();
      else answer(response, { status: 503, code: "ServiceUnavailable", message });
    });
    pipeline(request, upstreamRequest).catch(() => upstreamRequest.destroy());
  }
}

interface S3Error {
  readonly status: number;
  readonly code: string;
  readonly message: string;
}

function answer(response: ServerResponse, { status, code, message }: S3Error): void {
  response.writeHead(status, { "Content-Type": "application/xml" });
  response.end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`);
}

/**
 * The emulator treats requests without a session token as the administrator's, and reads the service from the
 * signature. Machines must only use the credentials of their roles, and only reach S3 here.
 */
function errorFor({ headers }: IncomingMessage): S3Error | undefined {
  if (headers["x-amz-security-token"] === undefined)
    return { status: 403, code: "AccessDenied", message: "Access Denied" };
  if (!/Credential=[^,]+\/s3\/aws4_request/.test(headers.authorization ?? "")) {
    const message = "The authorization header is malformed; it must be signed for s3.";
    return { status: 400, code: "AuthorizationHeaderMalformed", message };
  }
  return undefined;
}

/** Closes the connection early if the response is longer. */
async function copyFirstBytes(
  answer: IncomingMessage,
  response: ServerResponse,
  bytes: number,
): Promise<void> {
  response.flushHeaders();
  let left = bytes;
  for await (const part of answer as AsyncIterable<Buffer>) {
    response.write(part.subarray(0, left));
    left -= part.length;
    if (left < 0) {
      response.socket?.end();
      return;
    }
  }
  response.end();
}
