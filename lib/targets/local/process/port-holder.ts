import { createServer } from "node:net";
import { numbersInProc, procLink, readProc } from "../../../common/process-identity";

/** Tries to listen on a port. Returns the error code, or undefined if the port is free. */
export function listenProblem(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error) => resolve("code" in error ? String(error.code) : error.message));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}

export interface PortHolder {
  readonly pid: number;
  readonly command: string | undefined;
}

/** Returns the process that listens on an IPv4 address and port, if this user has permission to see it. Linux only. */
export function findPortHolder(host: string, port: number): PortHolder | undefined {
  const inodes = new Set([...listeningInodes("net/tcp", port, host), ...listeningInodes("net/tcp6", port)]);
  if (inodes.size === 0) return undefined;
  for (const pid of numbersInProc()) {
    for (const descriptor of numbersInProc(`${pid}/fd`)) {
      const inode = /^socket:\[(\d+)\]$/.exec(procLink(`${pid}/fd/${descriptor}`) ?? "")?.[1];
      if (inode !== undefined && inodes.has(inode)) return { pid: Number(pid), command: commandOf(pid) };
    }
  }
  return undefined;
}

/** The command line of a process; undefined if this user has no permission to see it. */
function commandOf(pid: string): string | undefined {
  const line = readProc(`${pid}/cmdline`)?.replaceAll("\0", " ").trim();
  if (line) return line.length > 120 ? `${line.slice(0, 117)}...` : line;
  return procLink(`${pid}/exe`);
}

// Columns of /proc/net/tcp: local_address in 2, st in 4 (0A = LISTEN), inode in 10; proc_net(5).
function listeningInodes(file: string, port: number, host?: string): string[] {
  const text = readProc(file) ?? "";
  const hexPort = port.toString(16).toUpperCase().padStart(4, "0");
  const addresses = host === undefined ? undefined : ["00000000", littleEndianHex(host)];
  return text.split("\n").flatMap((line) => {
    const fields = line.trim().split(/\s+/);
    const [address, linePort] = (fields[1] ?? "").split(":");
    const matches =
      fields[3] === "0A" && linePort === hexPort && (addresses?.includes(address ?? "") ?? true);
    return matches && fields[9] !== undefined ? [fields[9]] : [];
  });
}

function littleEndianHex(ipv4: string): string {
  return ipv4
    .split(".")
    .reverse()
    .map((byte) => Number(byte).toString(16).toUpperCase().padStart(2, "0"))
    .join("");
}
