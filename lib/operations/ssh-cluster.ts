import { join } from "node:path";
import { refuseDuringRestore } from "../backups/restore";
import { applyChanges, describe, findCorruption } from "../changes/apply";
import { compare, type Situation, type Step } from "../changes/compare";
import { cancelDowngrade, prepareDowngrade } from "../changes/downgrade";
import { untilAccepted } from "../changes/membership";
import { saveSnapshot } from "../changes/snapshot";
import { failureTolerance, quorum, type SshCluster } from "../cluster/cluster";
import { compareReleases, minorVersion, tarballUrl } from "../cluster/etcd-release";
import { plainHttpWarning } from "../cluster/plain-http";
import { ExternalError, UsageError } from "../errors";
import { counted, joinAnd } from "../messages";
import { MACHINE } from "../rendering/machine-layout";
import { snapshotsDirOf, stateDirOf } from "../targets/local/cluster-record";
import { checkReleaseChange } from "../targets/local/find-etcd";
import { timestamp } from "../targets/local/process/member-folder";
import { otherScheme, smallQuota } from "../targets/local/refusals";
import { keepsTrust } from "../targets/local/tls-paths";
import { SshBackupStore } from "../targets/ssh/backups";
import { Fleet } from "../targets/ssh/fleet";
import { wantedTrust } from "../targets/ssh/installation";
import { SshMachines } from "../targets/ssh/machines";
import { preflight, problemTable, unusable } from "../targets/ssh/preflight";
import type { StepOptions } from "../targets/target";
import { ensureCertificates } from "./certificates";
import { memberUsers } from "./connection/cluster-endpoints";
import type { DownOptions } from "./down";
import { downloadTarball } from "./fetch-tarball";
import type { LocalUpOptions } from "./local-cluster";
import { deleteMemberUsers, ensureMemberUsers } from "./member-users";
import type { ApplyOptions } from "./run-terraform";

interface SshUpOptions extends LocalUpOptions {
  /** Restart a single member, or all members at once. @default false */
  readonly allowDowntime?: boolean | undefined;
}

/**
 * Changes the members on the user's machines until they are as defined, one at a time.
 *
 * @returns the steps
 * @throws {UsageError | ExternalError} if a machine has a problem, the change would lose data, or a step fails
 */
export function upOverSsh(
  cluster: SshCluster,
  options: SshUpOptions,
  apply: ApplyOptions,
): Promise<readonly Step[]> {
  const { timeoutMs, restart, dryRun = false, allowDowntime = false } = options;
  const { signal, onLine } = apply;
  const warning = plainHttpWarning(cluster);
  if (warning !== undefined) onLine(`warning: ${warning}`);
  return Fleet.with(cluster, { ...apply, withoutLock: dryRun }, async (fleet) => {
    fleet.warnings.forEach((line) => onLine(line));
    refuseDuringRestore(fleet.record.restore);
    const architectures = await preflight(fleet, onLine);
    checkCas(fleet, allowDowntime, onLine);
    if (!dryRun) await ensureCertificates(cluster, options, apply);
    const machines = new SshMachines(fleet, { ...options, ...apply, architectures });
    const situation = await machines.situation();
    const dataRelease = dataReleaseOf(fleet, situation);
    refuseUnconfirmedMembers(fleet, situation);
    refuseDataLoss(fleet, situation, dataRelease);
    const corruption = await findCorruption(situation, machines);
    const steps = compare({ ...situation, corruption, restart: new Set(restart) });
    if (dryRun) {
      (steps.length === 0 ? ["no changes"] : steps.map(describe)).forEach((line) => onLine(line));
      return steps;
    }
    if (!allowDowntime) refuseDowntime(steps, situation);
    if (steps.some(({ kind }) => kind !== "create" && kind !== "start"))
      await apply.confirm([], steps.map(describe));
    await stageEtcd(machines, apply);
    await fleet.save({ members: situation.listed });
    if (dataRelease !== undefined && situation.hasQuorum)
      await prepareRelease(machines, dataRelease, { ...apply, timeoutMs });
    if (steps.length > 0) await applyChanges(machines, { signal, onLine, timeoutMs, restart, corruption });
    else if (
      [...machines.installations].every(([host, one]) => one.refresh(fleet.installedOn(host)).length === 0)
    )
      onLine("no changes");
    if (situation.hasQuorum) await updateMemberUsers(machines, apply);
    await machines.finish();
    return steps;
  });
}

/** With authentication, members need users to take backups. The certificates of former members are still valid. */
export async function updateMemberUsers(
  machines: SshMachines,
  { signal, onLine }: StepOptions,
): Promise<void> {
  const { cluster, previousNames } = machines.fleet;
  const names = memberUsers(cluster, cluster.tls?.operator, cluster.members);
  if (names === undefined) return;
  const gone = previousNames.filter((name) => !names.includes(name));
  const granted = await untilAccepted("update the users of the members", { signal }, () =>
    machines.withClient(async (client) => {
      if (gone.length > 0) await deleteMemberUsers(client, gone, signal);
      return ensureMemberUsers(client, names, signal);
    }),
  );
  for (const name of granted ?? [])
    onLine(`${name}: created its user with the role root, which it needs for backups`);
}

/** New CAs lock out all clients. So they must come from `pki init`, not from a checkout without `pki/`. */
export function checkCas(fleet: Fleet, mayRestartAll: boolean, onLine: StepOptions["onLine"]): void {
  const { tls } = fleet.cluster;
  if (tls?.pkiFolder === undefined) return;
  const wanted = wantedTrust(fleet.cluster) ?? "";
  const installed = fleet.own.map((host) => fleet.installedOn(host));
  if (
    installed.every(({ trust, data }) => trust === undefined || data !== "kept" || keepsTrust(trust, wanted))
  )
    return;
  const message = `${tls.pkiFolder} does not contain the CAs that the members use`;
  if (mayRestartAll && wanted !== "") {
    onLine(`warning: ${message}; all clients will need new certificates`);
    return;
  }
  throw new UsageError(`${message}; nothing was changed`, {
    remedy: `copy ${tls.pkiFolder} from the computer that last ran \`cdktf-etcd up\`, or from your backup\nif it is lost, run \`cdktf-etcd pki init\`, then this command${mayRestartAll ? "" : " with --allow-downtime"}: all members restart at once, and all clients need new certificates`,
  });
}

/** The oldest release among the members determines the format of the data. */
function dataReleaseOf(fleet: Fleet, { listed }: Situation): string | undefined {
  return fleet.own
    .filter(({ label }) => listed.some(({ name }) => name === label))
    .map((host) => fleet.installedOn(host))
    .flatMap(({ data, dataRelease = [] }) => (data === "kept" ? dataRelease : []))
    .sort(compareReleases)[0];
}

/** `up` would take them for members that were added by hand, and forget their machines. */
function refuseUnconfirmedMembers({ unconfirmed }: Fleet, { listed }: Situation): void {
  const names = unconfirmed
    .filter(({ address }) => listed.some(({ peerUrls }) => peerUrls[0]?.includes(`//${address}:`)))
    .map(({ name, address }) => `${name} (${address})`);
  if (names.length > 0)
    throw new ExternalError(
      `cannot remove ${joinAnd(names)}, which only one machine names; nothing was changed`,
      {
        remedy: [
          "if you know these machines, put them back in the definition and run `cdktf-etcd up`; then remove them",
          "if they are lost, run this on the computer that last ran `cdktf-etcd up`, or run `cdktf-etcd restore`",
        ].join("\n"),
      },
    );
}

function refuseDataLoss(fleet: Fleet, situation: Situation, dataRelease: string | undefined): void {
  const { cluster } = fleet;
  const { listed, actual, hasQuorum } = situation;
  const sizes = fleet.own.map((host) => ({ name: host.label, bytes: fleet.installedOn(host).databaseBytes }));
  const problem = otherScheme(situation) ?? smallQuota(cluster, sizes);
  if (problem !== undefined) throw problem;
  if (dataRelease !== undefined)
    checkReleaseChange({ dataRelease, running: hasQuorum ? "some" : "none" }, cluster.etcd.release);
  const voters = listed.filter(({ isLearner }) => !isLearner).map(({ name }) => name);
  const lost = voters
    .filter((voter) => actual.some(({ name, data }) => name === voter && data !== "kept"))
    .sort();
  if (
    lost.length === 0 ||
    (hasQuorum && voters.length > 1) ||
    voters.length - lost.length >= quorum(voters.length)
  )
    return;
  throw new ExternalError(
    `the data of ${joinAnd(lost)} is missing or not reachable, and cluster ${cluster.name} has no quorum without it; nothing was changed`,
    {
      remedy: [
        `check that these machines are running, and that the disk for ${MACHINE.mountPoint} is mounted`,
        "if the data is gone, run `cdktf-etcd restore`",
        ...(lost.length === voters.length
          ? ["to start an empty cluster instead, first run `cdktf-etcd down --delete-data`"]
          : []),
      ].join("\n"),
    },
  );
}

function refuseDowntime(steps: readonly Step[], { listed, wanted }: Situation): void {
  const restarted = steps.find(({ kind }) => kind === "restart");
  if (restarted !== undefined && failureTolerance(Math.max(listed.length, wanted.length)) === 0)
    throw new UsageError(`${describe(restarted)}; nothing was changed`, {
      remedy: "to accept this, run the same command with --allow-downtime",
    });
}

/** Copies etcd to all machines that need it, before any member stops. */
export async function stageEtcd(
  { fleet, installations, staged }: SshMachines,
  options: StepOptions,
): Promise<void> {
  const { release, downloadBaseUrl } = fleet.cluster.etcd;
  const outdated = [...installations].filter(
    ([host, { build }]) => fleet.installedOn(host).build !== build && !staged.has(host),
  );
  if (outdated.length === 0) return;
  const files = new Map<string, string>();
  for (const [, { architecture, sha256 }] of outdated) {
    const url = tarballUrl(release, architecture, downloadBaseUrl);
    if (!files.has(sha256)) files.set(sha256, (await downloadTarball({ url, sha256 }, options)).file);
  }
  // From here on, `down` finds what is on the machines.
  await fleet.save();
  await Promise.all(
    outdated.map(async ([host, { sha256 }]) => {
      options.onLine(`${host.label}: installing etcd ${release}`);
      await host.run([["stage", sha256]], files.get(sha256));
      staged.add(host);
    }),
  );
}

/** Prepares a change to another minor version. */
async function prepareRelease(
  machines: SshMachines,
  dataRelease: string,
  { signal, onLine, timeoutMs }: StepOptions & Pick<SshUpOptions, "timeoutMs">,
): Promise<void> {
  const { name, etcd } = machines.fleet.cluster;
  const version = minorVersion(etcd.release);
  const change = compareReleases(version, minorVersion(dataRelease));
  if (change === 0) return;
  await machines.withClient(async (client) => {
    const file = join(snapshotsDirOf(stateDirOf(name)), `ssh-${timestamp()}.db`);
    await untilAccepted("save a snapshot", { signal }, () => saveSnapshot(client, file, signal));
    onLine(`saved a snapshot: ${file}`);
    if (change > 0) return cancelDowngrade(client, signal);
    onLine(`preparing the data for etcd ${version}`);
    await prepareDowngrade(client, { version, tls: machines.connection.tls, signal, timeoutMs });
  });
}

/**
 * Stops the members, or removes everything that `up` has installed.
 *
 * @throws {ExternalError} after the other machines, if one cannot be reached
 */
export function downOverSsh(
  cluster: SshCluster,
  { deleteData = false, deleteBackups = false }: DownOptions,
  apply: ApplyOptions,
): Promise<void> {
  const { onLine } = apply;
  return Fleet.with(cluster, apply, async (fleet) => {
    const { own } = fleet;
    fleet.warnings.forEach((line) => onLine(line));
    const problems = unusable(fleet.hosts);
    const action = deleteData ? "uninstall etcd, and DELETE its data" : "stop etcd, and keep its data";
    const backups = new SshBackupStore(fleet, onLine);
    if (own.length > 0 || deleteBackups)
      await apply.confirm(
        [],
        [
          ...own.map(({ label, machine }) => `${label}: ${action} on ${machine.address}`),
          ...(deleteBackups ? [`DELETE the backups in ${backups.location}`] : []),
          ...problems.map(({ host, message }) => `${host.label}: skip, ${message}`),
        ],
      );
    else if (problems.length === 0) onLine(`cluster ${cluster.name} is not installed on its machines`);
    await new SshMachines(fleet, { ...apply, timeoutMs: 0 }).stopAll(({ label }) => {
      if (!deleteData) onLine(`${label}: stopped, data kept in ${MACHINE.dataDir}`);
    });
    if (deleteData)
      await Promise.all(
        own.map(async (host) => {
          await fleet.uninstall(host, "delete_data");
          onLine(`${host.label}: uninstalled etcd, and deleted its data`);
        }),
      );
    if (deleteBackups) await backups.deleteAll();
    if (deleteBackups || own.length > 0)
      onLine(`${deleteBackups ? "deleted" : "kept"} the backups in ${backups.location}`);
    if (deleteData && unusable(fleet.wanted).length === 0) fleet.forget();
    if (problems.length > 0)
      throw new ExternalError(`skipped ${counted(problems.length, "machine")}\n${problemTable(problems)}`);
  });
}
