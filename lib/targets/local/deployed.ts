import { minorVersion } from "../../cluster/etcd-release";
import { backupsDirOf, stateDirOf } from "../../project/folders";
import type { DeployedTarget } from "../deployed";
import { currentEtcd } from "./current-etcd";

export const deployed: DeployedTarget = {
  route: undefined,
  withLock: undefined,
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
