import { once } from "node:events";
import { connect, createServer, type Http2Session, type IncomingHttpHeaders } from "node:http2";
import type { ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { PassThrough, type Readable } from "node:stream";
import { onTestFinished } from "vitest";

/** A proxy for a member without TLS that disturbs single gRPC methods. It stops with the test. */
export class GrpcProxy {
  endpoint = "";
  /** Methods of all requests so far, e.g. `Txn`. */
  readonly methods: string[] = [];
  /** Responses of this method are dropped, and its streams stay open. */
  muted: string | undefined;
  /** Requests of this method wait for `release()`. */
  held: string | undefined;
  /** Responses that contain this text are dropped. */
  dropped: string | undefined;
  /** New watches reach the member this much later. */
  watchDelayMs = 0;
  readonly waiting: (() => Promise<void>)[] = [];
  private readonly sessions: Http2Session[] = [];
  private readonly server = createServer();
  private port = 0;

  private constructor(private readonly target: string) {}

  static async to(target: string): Promise<GrpcProxy> {
    const proxy = new GrpcProxy(target);
    proxy.server.on("session", (session) => proxy.sessions.push(session));
    proxy.server.on("stream", (stream, headers) => proxy.accept(stream, headers));
    onTestFinished(() => proxy.stop());
    await proxy.listen();
    return proxy;
  }

  /** Starts to accept connections. After `stop()`, it uses the same port again. */
  async listen(): Promise<void> {
    await once(this.server.listen(this.port, "127.0.0.1"), "listening");
    this.port = (this.server.address() as AddressInfo).port;
    this.endpoint = `http://127.0.0.1:${this.port}`;
  }

  /** Closes all connections and refuses new ones, like a member that has exited. */
  stop(): void {
    this.server.close();
    this.disconnect();
  }

  disconnect(): void {
    this.sessions.splice(0).forEach((session) => session.destroy());
  }

  /** Sends the held requests, even if the client has given up, and waits for the member's responses. */
  async release(): Promise<void> {
    this.held = undefined;
    await Promise.all(this.waiting.splice(0).map((send) => send()));
  }

  private accept(client: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    const body = client.on("error", () => undefined).pipe(new PassThrough());
    const send = (): Promise<void> => this.forward(client, headers, body);
    this.methods.push(methodOf(headers));
    if (methodOf(headers) === this.held) this.waiting.push(send);
    else if (methodOf(headers) === "Watch") setTimeout(() => void send(), this.watchDelayMs);
    else void send();
  }

  private async forward(client: ServerHttp2Stream, headers: IncomingHttpHeaders, body: Readable) {
    const session = connect(this.target).on("error", () => client.destroy());
    this.sessions.push(session);
    const member = body.pipe(session.request(headers));
    const isHeard = (): boolean => client.writable && !client.closed && methodOf(headers) !== this.muted;
    // 14 is UNAVAILABLE, for a stream that ends without a status.
    let trailers: IncomingHttpHeaders = { "grpc-status": "14" };
    client.on("wantTrailers", () => client.sendTrailers(trailers));
    member.on("response", (response) => {
      if (isHeard())
        client.respond(response, { waitForTrailers: true, endStream: "grpc-status" in response });
    });
    member.on("data", (chunk: Buffer) => {
      const isDropped = this.dropped !== undefined && chunk.includes(this.dropped);
      if (isHeard() && !isDropped) client.write(chunk);
    });
    member.on("trailers", (received: IncomingHttpHeaders) => (trailers = received));
    await once(member, "close").catch(() => undefined);
    if (isHeard()) client.end();
    session.close();
  }
}

const methodOf = (headers: IncomingHttpHeaders): string => headers[":path"]?.split("/").at(-1) ?? "";
