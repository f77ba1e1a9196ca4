import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { Member } from "../../../cluster/cluster";
import { quotedCommand } from "../../../common/advice";
import { ExternalError } from "../../../common/errors";
import { memberProcesses } from "../../../common/process-identity";
import { readEnvFile } from "../../../rendering/parse-env-file";
import { dataStateOf, memberFolder, membersFolder } from "./member-folder";
import { readRecords, runningMembers } from "./record";

/**
 * Checks that the ports of local members will be free when the members start. Call this before stopping any member.
 *
 * @param stops whether the running members get a rolling restart, or are stopped together
 * @throws ExternalError for the first port that cannot be used
 */
export async function checkPorts(
  stateDir: string,
  members: readonly Member[],
  stops: "one at a time" | "all at once",
): Promise<void> {
  for (const { name, clientUrl, peerUrl, metricsUrl } of members) {
    // If all members stop at once, a member may take over another member's port.
    const freed = runningMembers(stateDir)
      .filter(({ member }) => member === name || stops === "all at once")
      .flatMap((record) => [
        record.clientUrl,
        record.peerUrl,
        readEnvFile(memberFolder(stateDir, record.member).envFile)?.get("ETCD_LISTEN_METRICS_URLS"),
      ])
      .map((url) => url && new URL(url).host);

    const urls = { "local.clientPort": clientUrl, "local.peerPort": peerUrl, "etcd.metricsPort": metricsUrl };
    for (const [key, url] of Object.entries(urls)) {
      if (url === undefined || freed.includes(new URL(url).host)) continue;

      const error = await listenError(new URL(url));
      if (error?.code === "EADDRINUSE") {
        throw new ExternalError(`${name}: port ${new URL(url).port} is in use`, {
          remedy: inUseRemedy(stateDir, name, key),
        });
      }
      if (error !== undefined) {
        throw new ExternalError(`${name}: ${error.message}`, { remedy: `change local.address or ${key}` });
      }
    }
  }
}

/**
 * Checks that no other program listens on the client port of a local member that has died, e.g. in a reboot. Commands
 * could otherwise talk to the wrong cluster. Members that use TLS are not checked.
 *
 * @throws {ExternalError} if such a port is in use
 */
export async function refuseTakenEndpoints(stateDir: string): Promise<void> {
  for (const [name, state] of readRecords(stateDir)) {
    // With TLS, the certificates prevent a connection to the wrong cluster.
    if (state.kind !== "stale" || !state.record.clientUrl.startsWith("http:")) continue;

    // Listening on the port instead could make a concurrent start of the member fail.
    const { hostname, port } = new URL(state.record.clientUrl);
    const socket = connect(Number(port), hostname);
    const isTaken = await once(socket, "connect").catch(() => false);
    socket.destroy();
    if (isTaken !== false) {
      throw new ExternalError(`${name} is not running, and a different program uses its port ${port}`, {
        remedy: `stop that program or cluster, then run ${quotedCommand("up")}`,
      });
    }
  }
}

function inUseRemedy(stateDir: string, name: string, key: string): string {
  if (memberProcesses(membersFolder(stateDir)).length > runningMembers(stateDir).length) {
    return `a member still runs with deleted files: run ${quotedCommand("down")}, then the same command again`;
  }
  return key === "local.peerPort" && dataStateOf(memberFolder(stateDir, name), false) !== "none"
    ? `stop the program that uses it; ${key} of an existing cluster cannot be changed`
    : `stop the program that uses it, or change ${key}`;
}

function listenError({ hostname: host, port }: URL): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise((resolve) => {
    const server = createServer().once("error", resolve);
    server.listen({ host, port: Number(port), exclusive: true }, () =>
      server.close(() => resolve(undefined)),
    );
  });
}
