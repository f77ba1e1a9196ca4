/** Local servers and ports that are not etcd. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpServer, type RequestListener } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Session } from "node:http2";
import { createServer as createHttpsServer } from "node:https";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";

export interface Listener {
  readonly endpoint: string;
  stop(): Promise<void>;
}

/** Accepts connections but does not respond, like a frozen process. */
export async function silentListener(): Promise<Listener> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => sockets.add(socket.on("error", () => undefined))).listen(
    0,
    "127.0.0.1",
  );
  await once(server, "listening");
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: async () => {
      sockets.forEach((socket) => socket.destroy());
      await new Promise((done) => server.close(done));
    },
  };
}

/** A load balancer that selects the first member for the first connection, and the second one afterwards. */
export async function balancer(first: string, second: string): Promise<Listener> {
  const sockets = new Set<Socket>();
  let next = first;
  const server = createServer((client) => {
    const { hostname, port } = new URL(next);
    next = second;
    const member = connect(Number(port), hostname);
    for (const [socket, other] of [
      [client, member],
      [member, client],
    ] as const) {
      sockets.add(socket);
      socket.on("error", () => other.destroy()).on("close", () => other.destroy());
      socket.pipe(other);
    }
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: async () => {
      sockets.forEach((socket) => socket.destroy());
      await new Promise((done) => server.close(done));
    },
  };
}

/** A load balancer without a healthy member, which ends each connection in this way. */
export async function closingListener(close: (socket: Socket) => void): Promise<Listener> {
  const server = createServer((socket) => close(socket.on("error", () => undefined).resume())).listen(
    0,
    "127.0.0.1",
  );
  await once(server, "listening");
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: () => new Promise((done) => server.close(() => done())),
  };
}

/** Speaks gRPC, but fails each request with this message. */
export async function failingServer(message: string): Promise<Listener> {
  const sessions = new Set<ServerHttp2Session>();
  const server = createHttp2Server().listen(0, "127.0.0.1");
  server.on("session", (session) => sessions.add(session.on("error", () => undefined)));
  server.on("stream", (stream) => {
    stream.on("error", () => undefined);
    const reply = { "grpc-status": "2", "grpc-message": encodeURIComponent(message) };
    stream.respond({ ":status": 200, "content-type": "application/grpc", ...reply }, { endStream: true });
  });
  await once(server, "listening");
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: async () => {
      sessions.forEach((session) => session.destroy());
      await new Promise((done) => server.close(done));
    },
  };
}

const listenOnly = `
  const server = require("node:net").createServer();
  server.listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => process.stdout.write(String(server.address().port)));
`;

/**
 * Does not respond to connection attempts, like a firewall that drops packets. The process is stopped and its backlog
 * is full, so the kernel ignores each further SYN (tcp(7), listen(2)).
 */
export async function blackHole(): Promise<Listener> {
  const child = spawn(process.execPath, ["-e", listenOnly], { stdio: ["ignore", "pipe", "inherit"] });
  const killChild = (): void => void child.kill("SIGKILL");
  process.once("exit", killChild);
  const [text] = (await once(child.stdout, "data")) as [Buffer];
  const port = Number(text.toString());
  child.kill("SIGSTOP");
  const fillers = await fillBacklog(port);
  return {
    endpoint: `http://127.0.0.1:${port}`,
    stop: async () => {
      fillers.forEach((socket) => socket.destroy());
      process.removeListener("exit", killChild);
      const exit = once(child, "exit");
      child.kill("SIGKILL");
      await exit;
    },
  };
}

/** Opens connections until there is no response. */
async function fillBacklog(port: number): Promise<Socket[]> {
  const sockets: Socket[] = [];
  for (let attempt = 0; attempt < 20; attempt += 1) {
    const socket = connect(port, "127.0.0.1").on("error", () => undefined);
    sockets.push(socket);
    const answered = await new Promise((resolve) => {
      socket.once("connect", () => resolve(true));
      setTimeout(() => resolve(false), 300);
    });
    if (!answered) return sockets;
  }
  throw new Error("the kernel still accepts connections");
}

/** Responds to each request with 404, like a proxy for a whole network. Uses TLS if there is a certificate. */
export async function gateway(tls?: {
  readonly certFile: string;
  readonly keyFile: string;
}): Promise<Listener> {
  const answer: RequestListener = (_, response) => void response.writeHead(404).end("no such site\n");
  const server =
    tls === undefined
      ? createHttpServer(answer)
      : createHttpsServer({ cert: readFileSync(tls.certFile), key: readFileSync(tls.keyFile) }, answer);
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const scheme = tls === undefined ? "http" : "https";
  return {
    endpoint: `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: async () => {
      server.closeAllConnections();
      await new Promise((done) => server.close(done));
    },
  };
}
