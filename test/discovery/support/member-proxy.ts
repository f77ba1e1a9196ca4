import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import type { Address } from "../../../lib/client";

interface MemberProxyOptions {
  /** Delay in each direction. @default 0 */
  readonly delayMs?: number;
}

/** A proxy in front of a member that delays the data. */
export class MemberProxy {
  private readonly sockets = new Set<Socket>();

  private constructor(
    private readonly server: Server,
    readonly address: Address,
  ) {}

  static async to(endpoint: string, { delayMs = 0 }: MemberProxyOptions): Promise<MemberProxy> {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const proxy = new MemberProxy(server, {
      host: "127.0.0.1",
      port: (server.address() as AddressInfo).port,
    });
    const { hostname, port } = new URL(endpoint);
    server.on("connection", (client) => {
      const member = connect(Number(port), hostname);
      const later = (write: () => void): unknown => (delayMs === 0 ? write() : setTimeout(write, delayMs));
      client.on("data", (chunk) => later(() => member.write(chunk)));
      member.on("data", (chunk) => later(() => client.write(chunk)));
      for (const [socket, other] of [
        [client, member],
        [member, client],
      ] as const) {
        proxy.sockets.add(socket);
        socket.on("error", () => other.destroy()).on("close", () => other.destroy());
      }
    });
    return proxy;
  }

  async stop(): Promise<void> {
    this.sockets.forEach((socket) => socket.destroy());
    await new Promise((done) => this.server.close(done));
  }
}
