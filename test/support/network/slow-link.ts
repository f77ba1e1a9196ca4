import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Listener } from "./listeners";

interface Link {
  readonly roundTripMs: number;
  /** For each connection and direction. */
  readonly bytesPerSecond: number;
}

interface Forwarder extends Listener {
  /** Stops forwarding on open connections, but accepts new ones, like a firewall that has forgotten them. */
  silence(): void;
}

/**
 * A proxy that delays and throttles the connections to an endpoint. Like a tunnel with large buffers, it drops nothing
 * and keeps the order, so the answer to a ping waits behind all earlier data.
 */
export async function slowLink(endpoint: string, link: Link): Promise<Forwarder> {
  const { protocol, hostname, port } = new URL(endpoint);
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: hostname, port: Number(port), noDelay: true });
    sockets.add(near).add(far);
    forward(near, far, link);
    forward(far, near, link);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");

  return {
    endpoint: `${protocol}//127.0.0.1:${(server.address() as AddressInfo).port}`,
    silence: () => sockets.forEach((socket) => socket.pause()),
    stop: async () => {
      sockets.forEach((socket) => socket.destroy());
      await new Promise((done) => server.close(done));
    },
  };
}

function forward(from: Socket, to: Socket, { roundTripMs, bytesPerSecond }: Link): void {
  let busyUntilMs = 0;
  let queue = Promise.resolve();

  from.on("data", (chunk) => {
    busyUntilMs = Math.max(busyUntilMs, performance.now()) + (1000 * chunk.length) / bytesPerSecond;
    const arrivalMs = busyUntilMs + roundTripMs / 2;
    queue = queue.then(async () => {
      const leftMs = arrivalMs - performance.now();
      if (leftMs > 0 && !to.destroyed) await sleep(leftMs);
      to.write(chunk);
    });
  });
  from.on("error", () => to.destroy());
  from.on("close", () => void queue.then(() => to.end()));
}
