import { minorVersion } from "../../cluster/etcd-release";
import { backupsDirOf, stateDirOf } from "../../project/folders";
import type { DeployedTarget } from "../deployed";
import { currentEtcd } from "./current-etcd";
import { watchForExit } from "./process/exit";

export const deployed: DeployedTarget = {
  route: undefined,
  withLock: undefined,
  watchForExit({ name, members }, signal) {
    const names = members.map((member) => member.name);
    return watchForExit(stateDirOf(name), names, signal);
  },
  consoleCommand: undefined,
  installedEtcd(cluster) {
    if (cluster.target !== "local") return {};
    const current = currentEtcd(cluster, stateDirOf(cluster.name));
    return {
      path: cluster.local.etcdPath,
      members: current && { release: minorVersion(current.release), etcd: current.etcd },
    };
  },
  backupFolder: (name) => backupsDirOf(stateDirOf(name)),
};
