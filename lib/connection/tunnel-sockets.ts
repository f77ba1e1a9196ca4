import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream";
import { addressOf } from "../client";
import { ExternalError } from "../common/errors";
import { printWarning } from "../common/print";
import type { Tunnels } from "../targets/deployed";

/** Maximum length of a Unix socket's path on macOS, which has the lowest limit. */
const MAX_SOCKET_PATH_BYTES = 103;

/** Local Unix sockets that forward etcdctl's connections to the members, through SSH or Session Manager tunnels. */
export interface TunnelSockets {
  /** URLs of the sockets, for etcdctl. */
  readonly endpoints: readonly string[];
  readonly close: () => void;
}

/**
 * Opens a local Unix socket for each working tunnel to a member, so that etcdctl can connect through the tunnels.
 *
 * @throws {ExternalError} if no tunnel is open
 */
export function openSockets(endpoints: readonly string[], tunnels: Tunnels): TunnelSockets {
  reportFailedTunnels(endpoints, tunnels);

  const open = endpoints.filter((endpoint) => tunnels.tunnelFailure(endpoint) === undefined);
  // With a tunnel's port on localhost, TLS would fail: etcdctl checks the certificate against the host in the URL. For
  // a Unix socket it checks the file name, so each socket is named after the member's host. See `translateEndpoint` in
  // https://github.com/etcd-io/etcd/blob/v3.6.17/client/v3/internal/endpoint/endpoint.go
  const fileOf = (folder: string, endpoint: string): string =>
    join(folder, String(open.indexOf(endpoint)), addressOf(endpoint).host);
  // Node truncates longer paths without an error: unix(7).
  const tooLong = open
    .map((endpoint) => fileOf(join(tmpdir(), "etcd-XXXXXX"), endpoint))
    .find((file) => Buffer.byteLength(file) > MAX_SOCKET_PATH_BYTES);
  if (tooLong !== undefined) {
    throw new ExternalError(`the path of a socket is too long: ${tooLong}`, {
      remedy: "set TMPDIR to a shorter path",
    });
  }

  const folder = mkdtempSync(join(tmpdir(), "etcd-"));
  const sockets = open.map((endpoint) => {
    const file = fileOf(folder, endpoint);
    mkdirSync(dirname(file));
    const server = createServer((near) => {
      const far = connect(tunnels.connectTo(endpoint) ?? addressOf(endpoint));
      // Each direction closes both connections if it fails.
      pipeline(near, far, () => undefined);
      pipeline(far, near, () => undefined);
    }).listen(file);
    const scheme = endpoint.startsWith("https:") ? "unixs" : "unix";
    return { server, url: `${scheme}://${file}` };
  });

  return {
    endpoints: sockets.map(({ url }) => url),
    close: () => {
      for (const { server } of sockets) server.close();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** Warns about each failed tunnel, or throws if all have failed. */
function reportFailedTunnels(endpoints: readonly string[], tunnels: Tunnels): void {
  const problems = endpoints.flatMap((endpoint) => {
    const problem = tunnels.tunnelFailure(endpoint);
    return problem === undefined ? [] : [{ endpoint, ...problem }];
  });

  const [first] = problems;
  if (first !== undefined && problems.length === endpoints.length) {
    throw new ExternalError(`${first.endpoint}: ${first.message}`, { remedy: first.remedy });
  }
  for (const { endpoint, message, remedy } of problems) {
    printWarning({ message: `${endpoint}: ${message}`, remedy });
  }
}
