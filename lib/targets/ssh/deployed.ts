import { addressOf } from "../../client";
import { printNotice } from "../../common/print";
import type { DeployedTarget } from "../deployed";
import { isDirectlyReachable, SshConnection } from "./connection";

export const deployed: DeployedTarget = {
  async route({ members, ssh = {} }, { isForced, signal }) {
    const addresses = members.map(({ endpoint }) => addressOf(endpoint));
    if (!isForced) {
      if ((await Promise.all(addresses.map(isDirectlyReachable))).includes(true)) return undefined;
      printNotice("no client port is reachable from here; connecting through SSH");
    }

    const connections = await SshConnection.to(members, ssh, signal, printNotice);
    await Promise.all(connections.map((connection, index) => connection.openTunnel(addresses[index]!)));
    const byEndpoint = new Map(members.map(({ endpoint }, index) => [endpoint, connections[index]]));
    return {
      connectTo: (endpoint) => byEndpoint.get(endpoint)?.tunnel,
      tunnelFailure: (endpoint) => byEndpoint.get(endpoint)?.tunnelFailure,
      // The rest of the command reuses the connections.
      close: () => Promise.resolve(),
    };
  },
  withLock: undefined,
  consoleCommand: undefined,
  installedEtcd: () => ({}),
  backupFolder: undefined,
};
