/** The settings of members, to compare the deployed ones with the definition. */
import type { Cluster, Member } from "../../cluster/cluster";
import { DEFAULT_RELEASE } from "../../cluster/etcd-release";
import type { ClusterOutputs, MemberOutput } from "../../cluster/outputs";
import { isNamedSetting, namedSettings } from "../../cluster/settings/named";
import { envVariables } from "../../rendering/env-file";
import { memberFolder } from "../../targets/local/process/member-folder";
import { readEnvFile } from "../../targets/local/process/env-file";
import { readRecord } from "../../targets/local/process/record";
import { stateDirOf } from "../../targets/local/cluster-record";
import { withAbsoluteTls } from "../../targets/local/tls-paths";

type Settings = Readonly<Record<string, string>>;

/** The settings with which a deployed member was started; undefined if they were not recorded. */
export function runningSettings(
  { name: clusterName, target }: ClusterOutputs,
  { name, aws }: MemberOutput,
): Settings | undefined {
  if (target === "local") {
    const variables = readEnvFile(memberFolder(stateDirOf(clusterName), name).envFile);
    return variables && namedSettings(variables);
  }
  return (
    aws?.settings && Object.fromEntries(Object.entries(aws.settings).filter(([key]) => isNamedSetting(key)))
  );
}

/** The settings with which the next deploy would start the member. */
export function definedSettings(cluster: Cluster, member: Member): Settings {
  const record =
    cluster.target === "local" ? readRecord(memberFolder(stateDirOf(cluster.name), member.name)) : undefined;
  const running = record !== undefined && "record" in record ? record.record.release : undefined;
  const release = cluster.etcd.release ?? running ?? DEFAULT_RELEASE;
  const paths = cluster.target === "local" ? withAbsoluteTls(cluster) : cluster;
  return namedSettings(envVariables(paths, member, { release, dataDir: "" }));
}
