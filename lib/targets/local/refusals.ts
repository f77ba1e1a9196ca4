import { existsSync, readdirSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import type { ActualMember, Situation } from "../../changes/compare";
import { quorum, type LocalCluster } from "../../cluster/cluster";
import { formatSize } from "../../cluster/units";
import { ExternalError, UsageError } from "../../errors";
import { joinAnd, joinOr } from "../../messages";
import { backupsDirOf, readClusterRecord, snapshotsDirOf, stateDirOf } from "./cluster-record";
import { databasesOf, logStartOf, memberFolder } from "./process/member-folder";

/** The latest snapshots and databases are named in messages. */
const MAX_COPIES = 3;

const RESTORE = "run `cdktf-etcd restore --from FILE` (docs/backups.md of cdktf-etcd)";

/**
 * Refuses changes that would lose data or the quorum, before anything is changed.
 *
 * @throws {UsageError} if the definition asks for the change
 * @throws {ExternalError} if data is missing
 */
export function refuseDataLoss(cluster: LocalCluster, situation: Situation): void {
  const problem =
    otherToken(cluster, situation) ??
    otherScheme(situation) ??
    unannouncedPorts(situation) ??
    smallQuota(cluster, databaseSizes(cluster.name, situation)) ??
    copiedData(cluster.name, situation) ??
    lostData(cluster.name, situation);
  if (problem !== undefined) throw problem;
}

/** After a restore with etcdutl, no member runs and each one has data. */
function otherToken({ name, etcd }: LocalCluster, { wanted, actual }: Situation): UsageError | undefined {
  const old = readClusterRecord(stateDirOf(name))?.initialClusterToken ?? etcd.initialClusterToken;
  if (old === etcd.initialClusterToken || isRestored({ wanted, actual })) return undefined;
  return new UsageError(
    `etcd.initialClusterToken changed from ${old} to ${etcd.initialClusterToken}, but the members still have their old data`,
    { remedy: "undo the change; `cdktf-etcd restore` does not need a new token" },
  );
}

const isRestored = ({ wanted, actual }: Pick<Situation, "wanted" | "actual">): boolean =>
  actual.every(({ isRunning }) => !isRunning) &&
  wanted.every(({ name }) => actual.some((one) => one.name === name && one.data === "kept"));

/** The members could not connect to each other during the change. */
export function otherScheme({ wanted, listed }: Situation): UsageError | undefined {
  const schemes = (urls: readonly string[]): Set<string> => new Set(urls.map((url) => new URL(url).protocol));
  const old = schemes(listed.flatMap(({ peerUrls }) => peerUrls));
  const isSame = [...schemes(wanted.map(({ peerUrl }) => peerUrl))].every((scheme) => old.has(scheme));
  if (old.size === 0 || isSame) return undefined;
  const hasTls = old.has("https:");
  return new UsageError(
    `the cluster was created ${hasTls ? "with" : "without"} TLS, which cannot be changed`,
    {
      remedy: `${hasTls ? "remove tls: false" : "set tls: false"}, or stop the clients and run \`cdktf-etcd backup take\`, then \`cdktf-etcd restore\``,
    },
  );
}

/** Without a quorum, members cannot announce new ports, and would look for each other on the old ones. */
function unannouncedPorts({
  wanted,
  listed,
  hasQuorum,
  mustRestartTogether,
}: Situation): UsageError | undefined {
  const voters = listed.filter(({ isLearner }) => !isLearner);
  const moved = voters.filter((one) =>
    wanted.some(({ name, peerUrl }) => name === one.name && !one.peerUrls.includes(peerUrl)),
  );
  const canAnnounce = hasQuorum && mustRestartTogether !== true;
  if (canAnnounce || voters.length <= 1 || voters.length - moved.length >= quorum(voters.length))
    return undefined;
  return new UsageError(
    "the members' address and peer ports can only be changed while the cluster is running, and not together with its CAs",
    { remedy: "undo this change, run `cdktf-etcd up`, and then change them" },
  );
}

/** The file of a database can be larger than its pages by this much: `AllocSize` in https://github.com/etcd-io/bbolt. */
const PREALLOCATED_BYTES = 16 * 2 ** 20;

interface DatabaseSize {
  readonly name: string;
  readonly bytes: number;
}

const databaseSizes = (clusterName: string, { actual }: Situation): DatabaseSize[] =>
  actual.map(({ name }) => {
    const file = join(memberFolder(stateDirOf(clusterName), name).dataDir, "member", "snap", "db");
    return { name, bytes: statSync(file, { throwIfNoEntry: false })?.size ?? 0 };
  });

/** etcd would reject all writes. It compares the size of all pages, including free ones. */
export function smallQuota(
  { etcd }: Pick<LocalCluster, "etcd">,
  sizes: readonly DatabaseSize[],
): UsageError | undefined {
  const { quotaBackendBytes = 0 } = etcd.settings;
  const largest = sizes.find(
    ({ bytes }) => quotaBackendBytes > 0 && bytes - PREALLOCATED_BYTES >= quotaBackendBytes,
  );
  if (largest === undefined) return undefined;
  return new UsageError(
    `etcd.settings.quotaBackendBytes is ${formatSize(quotaBackendBytes)}, but the database of ${largest.name} is larger: etcd would reject all writes`,
    { remedy: "set a higher quota, or delete keys, compact the history, and run `cdktf-etcd defrag`" },
  );
}

/** Two members with the same ID would damage each other's data. */
function copiedData(clusterName: string, { wanted, actual }: Situation): ExternalError | undefined {
  const members = actual
    .filter(({ name }) => wanted.some((one) => one.name === name))
    .sort((one, other) => Number(other.isRunning) - Number(one.isRunning));
  const owners = new Map<string, string>();
  for (const { name } of members) {
    const folder = memberFolder(stateDirOf(clusterName), name);
    const start = logStartOf(folder);
    if (start === undefined) continue;
    const owner = owners.get(start);
    owners.set(start, name);
    if (owner === undefined) continue;
    const path = relative("", folder.dataDir);
    return new ExternalError(`${owner} and ${name} have the same data: one is a copy of the other`, {
      remedy: `members cannot share data. If ${name} has the copy, move it away and run the same command again; ${name} then gets the data from the others:\n  mv ${path} ${path}-copy`,
    });
  }
  return undefined;
}

/** Without this check, the members would start again as a new, empty cluster. */
function lostData(clusterName: string, situation: Situation): ExternalError | undefined {
  const { actual, hasQuorum, listed } = situation;
  // Members that run with deleted files can be replaced one after another.
  if (hasQuorum && listed.length > 1) return undefined;
  const stateDir = stateDirOf(clusterName);
  const lost = missingMembers(clusterName, situation);
  if (lost.length === 0) return undefined;
  const copies = [
    ...listFiles(backupsDirOf(stateDir)),
    ...listFiles(snapshotsDirOf(stateDir)),
    ...[...actual].flatMap(({ name }) => databasesOf(memberFolder(stateDir, name))),
  ]
    .sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs)
    .slice(0, MAX_COPIES)
    .map((file) => relative("", file));
  const running = actual
    .filter(({ name, isRunning }) => isRunning && lost.includes(name))
    .map(({ name }) => name);
  return new ExternalError(
    `the data of ${joinAnd(lost)} is missing in ${join(stateDir, "members")}, and cluster ${clusterName} cannot start without it`,
    {
      remedy: [
        ...(running.length === 0
          ? []
          : [
              `${joinAnd(running)} still ${running.length === 1 ? "runs" : "run"} with the deleted files: before you stop anything, save them with \`cdktf-etcd etcdctl snapshot save backup.db\``,
            ]),
        `restore a snapshot${copies.length === 0 ? "" : `, for example ${joinOr(copies)}`}: ${RESTORE}`,
        ...(copies.length === 0 && running.length === 0
          ? ["to start an empty cluster instead, run `cdktf-etcd down --delete-data`, then `cdktf-etcd up`"]
          : []),
      ].join("\n"),
    },
  );
}

/** Members without data, if the cluster cannot replace them. */
function missingMembers(clusterName: string, { wanted, actual, listed }: Situation): string[] {
  const dataOf = (...names: (string | undefined)[]): ActualMember["data"] =>
    actual.find(({ name, data }) => names.includes(name) && data !== "none")?.data ?? "none";
  if (listed.length === 0) {
    // Either nothing has started yet, or the record of the cluster is lost, or a snapshot was restored.
    const names = wanted.map(({ name }) => name);
    const missing = names.filter((name) => dataOf(name) !== "kept");
    const isNew = readClusterRecord(stateDirOf(clusterName)) !== undefined || missing.length === names.length;
    return isNew && !names.some((name) => dataOf(name) === "lost") ? [] : missing;
  }
  const voters = listed.filter(({ isLearner }) => !isLearner);
  const missing = voters.filter(({ name, peerUrls }) => {
    const newName = wanted.find(({ peerUrl }) => peerUrls.includes(peerUrl))?.name;
    const isElsewhere = newName === undefined && !actual.some((one) => one.name === name);
    return !isElsewhere && dataOf(name, newName) !== "kept";
  });
  const hasQuorumOfData = voters.length - missing.length >= quorum(voters.length);
  return hasQuorumOfData ? [] : missing.map(({ name }) => name).toSorted();
}

const listFiles = (folder: string): string[] =>
  existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
