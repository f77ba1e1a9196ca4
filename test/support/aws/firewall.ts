/** A firewall or VPN on the operator's machine, which answers connections to the members' client port. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { onTestFinished } from "vitest";
import { firstLine } from "../background-program";
import { shell } from "../network/namespace-shell";
import type { NetworkNamespace } from "../network/network-namespace";

/** Redirects connections from 10.40.X.Y to 127.40.X.Y. If nothing listens there, the kernel rejects them. */
const REDIRECT = `
ip route "$1" local 10.40.0.0/16 dev lo src 127.0.0.1 table 2379
ip rule "$1" iif lo ipproto tcp dport 2379 table 2379
nft "$1" table ip firewall
[ "$1" = delete ] || nft 'table ip firewall {
  chain output {
    type nat hook output priority -100;
    ip daddr 10.40.0.0/16 tcp dport 2379 dnat to ip daddr | 127.0.0.0
  }
}'
`;

const SERVER = `
const [does, ...sockets] = process.argv.slice(1);
const selfSigned = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=vpn";
const pem = child_process.execSync(selfSigned, { stdio: "pipe" });
const inspector = tls.createServer({ key: pem, cert: pem }, (socket) => socket.on("error", () => undefined));
net.createServer((near) => {
  near.on("error", () => undefined);
  if (does === "resets") near.resetAndDestroy();
  if (does === "closes") near.resume().end();
  if (does === "inspects TLS") inspector.emit("connection", near);
  if (does === "forwards") stream.pipeline(near, net.connect(sockets[near.localAddress.split(".")[2]]), near, () => undefined);
}).listen(2379, "0.0.0.0", () => console.log("ready"));
process.stdin.resume().on("end", () => process.exit());
`;

interface Firewall {
  /** Turns a firewall that rejects into a direct route. @param sockets a Unix socket for each member */
  forwardTo(sockets: readonly string[]): Promise<void>;
}

/** The firewall ends with the test. */
export async function useFirewall(
  namespace: NetworkNamespace,
  does: "rejects" | "stays silent" | "resets" | "closes" | "inspects TLS",
): Promise<Firewall> {
  const listen = async (...words: readonly string[]): Promise<void> => {
    const [file, ...args] = namespace.command([process.execPath, "--eval", SERVER, ...words], "/");
    const server = spawn(file, args);
    const exit = once(server, "exit");
    onTestFinished(async () => {
      server.stdin.end();
      await exit;
    });
    await firstLine(server);
  };

  await shell(namespace, REDIRECT, "add");
  onTestFinished(async () => {
    await shell(namespace, REDIRECT, "delete");
  });
  if (does !== "rejects") await listen(does);
  return { forwardTo: (sockets) => listen("forwards", ...sockets) };
}
