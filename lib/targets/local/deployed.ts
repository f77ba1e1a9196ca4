import { DEFAULT_RELEASE, minorVersion } from "../../cluster/etcd-release";
import { namedSettings } from "../../cluster/settings/named";
import { backupsDirOf, stateDirOf } from "../../project/folders";
import { withAbsoluteTls } from "../../project/trust";
import { envVariables } from "../../rendering/env-file";
import { readEnvFile } from "../../rendering/parse-env-file";
import type { DeployedTarget } from "../deployed";
import { currentEtcd } from "./current-etcd";
import { watchForExit } from "./process/exit";
import { memberFolder } from "./process/member-folder";
import { readRecord } from "./process/record";

export const deployed: DeployedTarget = {
  route: undefined,
  withLock: undefined,
  settings: {
    running({ name }, member) {
      const variables = readEnvFile(memberFolder(stateDirOf(name), member.name).envFile);
      return variables && namedSettings(variables);
    },
    defined(_, cluster, member) {
      if (cluster.target !== "local") return undefined;
      const state = readRecord(memberFolder(stateDirOf(cluster.name), member.name));
      const running = "record" in state ? state.record.release : undefined;
      const release = cluster.etcd.release ?? running ?? DEFAULT_RELEASE;
      return namedSettings(envVariables(withAbsoluteTls(cluster), member, { release, dataDir: "" }));
    },
  },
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
  folders: (name) => ({ state: stateDirOf(name), backups: backupsDirOf(stateDirOf(name)) }),
};
