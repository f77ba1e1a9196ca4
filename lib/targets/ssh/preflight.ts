/** Finds all problems of the machines before anything is changed. */
import { urlHost } from "../../cluster/addresses";
import type { SshCluster } from "../../cluster/cluster";
import { checksumsUrl, type Architecture } from "../../cluster/etcd-release";
import { neededDiskSpace } from "../../cluster/rules/sizing";
import { renderColumns } from "../../common/columns";
import { ExternalError } from "../../common/errors";
import { counted, DELETE_OLD_DATA, joinAnd } from "../../common/messages";
import { MAX_INPUT_BYTES } from "../../common/read-input";
import { backupFolderOf } from "../../rendering/backup-files";
import { MACHINE } from "../../rendering/machine-layout";
import { memberCaProblems } from "../../x509/files";
import { OPEN_CONFIG } from "./config-folder";
import { conflicts } from "./conflicts";
import { parseDataDisk } from "./data-disk";
import { dataFolderProblems } from "./data-folder";
import type { Fleet } from "./fleet";
import { lines, type Call, type Facts, type Host, type Problem } from "./host";
import { givenCaFiles, givenCertificates, installedPaths, type Installed } from "./installation";
import { addressProblems, lookUp, portsOf, resolveOwn, routeProblems } from "./network";

interface HostProblem extends Problem {
  readonly host: Host;
}

interface HostSurvey {
  readonly host: Host;
  readonly facts: Facts;
  /** Clock skew: the remote machine's time minus local time. A lower bound, because the SSH reply takes time. */
  readonly minAheadMs: number;
  readonly maxAheadMs: number;
}

const ARCHITECTURES: Readonly<Record<string, Architecture>> = { x86_64: "amd64", aarch64: "arm64" };
/** Oldest supported systemd version: the first with `SystemCallFilter=@system-service`. */
const OLDEST_SYSTEMD = 239;
const MIB = 2 ** 20;
/** Minimum free disk space for `data` (five WAL files of 64 MB and a small database) and `programs` (two releases). */
const MIN_FREE_MIB = { data: 512, programs: 256 };
/** Minimum memory: what a machine with 512 MiB reports after the kernel has reserved its share. */
const MIN_MEMORY_MIB = 400;
/**
 * Latency of a synchronous write above which a disk is too slow for etcd.
 * https://etcd.io/docs/v3.6/faq/#what-does-the-etcd-warning-failed-to-send-out-heartbeat-on-time-mean
 */
const SLOW_DISK_MS = 10;
const DISK_WRITES = 20;
/** Maximum difference between the machines' clocks. Above it, etcd warns "prober found high clock drift". */
const MAX_CLOCK_DIFFERENCE_MS = 1000;
/**
 * How far a machine's clock may lag behind this computer's. The lag matters, because this computer sets the timestamps
 * of new certificates and backups.
 */
const MAX_CLOCK_BEHIND_MS = 30_000;

/**
 * Checks that the machines in the definition can run etcd: system, disks, network and clocks. On existing members,
 * problems such as low disk space are only warnings, so that they do not block repairs.
 *
 * @param isDryRun if true, an etcd installation that cdktf-etcd does not manage is only a warning
 * @returns the CPU architecture of each machine that was checked
 * @throws {ExternalError} with a table of all problems
 */
export async function preflight(
  fleet: Fleet,
  onLine: (line: string) => void,
  isDryRun = false,
): Promise<Map<Host, Architecture>> {
  const { cluster, hosts, wanted } = fleet;
  const usable = wanted.filter(({ failure }) => failure === undefined);
  // Without its disk, a machine gets no member, and must not keep the others from starting.
  const hasDisk = (host: Host): boolean => fleet.installedOn(host).missingMount === undefined;
  const isNew = (host: Host): boolean => hasDisk(host) && fleet.installedOn(host).data !== "kept";
  const surveys = await Promise.all(usable.map((host) => surveyHost(cluster, host, isNew(host))));

  const problems = [
    ...unusable(wanted.filter((host) => !fleet.unreachable.some((member) => member.host === host))),
    ...surveys
      .filter(({ host }) => hasDisk(host))
      .flatMap((survey) => hostProblems(fleet, survey, isNew(survey.host), isDryRun)),
    ...fleet.withOpenConfig.map((host): HostProblem => ({ host, ...OPEN_CONFIG })),
    ...clockProblems(surveys).map((problem) => ({ ...problem, isWarning: !isNew(problem.host) })),
    ...(await firewallProblems(surveys, isNew, cluster.ports.peer)),
  ].sort((a, b) => hosts.indexOf(a.host) - hosts.indexOf(b.host));

  const count = problems.filter(({ isWarning }) => isWarning !== true).length;
  if (count > 0) {
    throw new ExternalError(`found ${counted(count, "problem")}\n${problemTable(problems)}`, {
      remedy: deadMachineAdvice(fleet),
    });
  }

  for (const { host, message, remedy, isOldEtcd = false } of problems) {
    const advice = isOldEtcd ? "the takeover must remove it" : remedy;
    onLine(`warning: ${host.label}: ${message}; ${advice}`);
  }
  return new Map(
    surveys.map(({ host, facts: { architecture = "" } }) => [host, ARCHITECTURES[architecture]!]),
  );
}

async function surveyHost(cluster: SshCluster, host: Host, isNew: boolean): Promise<HostSurvey> {
  const paths = [...ownPaths(cluster), ...givenCertificates(cluster, host)];
  const sentAt = Date.now();
  const facts = await host.run([
    ["survey", ...paths],
    lookUp(cluster),
    ["check_data_folder"],
    ["inspect_disk"],
    ["closed_folders", ...givenCertificates(cluster, host)],
    ...givenCaFiles(cluster, host).map((file, index): Call => [
      "report_ca",
      `ca${index}`,
      file,
      MAX_INPUT_BYTES,
    ]),
    ["listeners", ...portsOf(cluster)],
    ["check_backup_folder", backupFolderOf(cluster).folder],
    ...(isNew ? [["measure_disk", DISK_WRITES] as const] : []),
  ]);
  host.resolved = resolveOwn(cluster, host, facts);

  const clockMs = Number(facts["seconds"]) * 1000;
  return { host, facts, minAheadMs: clockMs - Date.now(), maxAheadMs: clockMs + 1000 - sentAt };
}

function hostProblems(fleet: Fleet, survey: HostSurvey, isNew: boolean, isDryRun: boolean): HostProblem[] {
  const { host, facts } = survey;
  const found = conflicts(fleet, host, facts);
  const hasConflict = found.some(({ isWarning }) => isWarning !== true);
  // The advice for another etcd also covers its folder, but a dry run names all that is in the way.
  const ofFolder = hasConflict && !isDryRun ? [] : [...dataFolderProblems(fleet, host, facts, isNew)];

  const problems = [
    ...systemProblems(fleet, host, facts),
    ...caFileProblems(fleet.cluster, host, facts),
    ...addressProblems(fleet, host, facts),
    ...routeProblems(fleet, host, facts, isNew),
    ...found,
    ...ofFolder.map((problem) => (hasConflict ? { ...problem, isWarning: true } : problem)),
    ...ramDiskProblems(fleet, host, facts),
    ...backupFolderProblems(fleet.cluster, facts),
    ...capacityProblems(fleet.cluster, facts, fleet.installedOn(host), isNew),
  ];

  return problems.map((problem) => {
    const isExpected = isDryRun && problem.isOldEtcd === true;
    return { host, ...problem, ...(isExpected && { isWarning: true }) };
  });
}

/**
 * Returns a hint to add to an error about unreachable machines: a link to the recovery guide if all are unreachable, or
 * a note that `cluster.yaml` may be outdated. Undefined if neither applies.
 */
function deadMachineAdvice({ wanted, former, running }: Fleet): string | undefined {
  const dead = wanted.filter(({ connection }) => connection.unreachableCause !== undefined);
  if (dead.length === wanted.length && running.length === 0) {
    // The usual advice for a dead machine would create an empty cluster here.
    return "if a cluster has lost all machines, see docs/recovery.md#all-machines-are-lost";
  }

  // Reachable machines of the cluster that are not in the definition suggest that it is outdated.
  const others = former
    .filter(({ connection }) => connection.unreachableCause === undefined)
    .map(({ machine }) => machine.address);
  if (dead.length === 0 || others.length === 0) return undefined;
  // With an outdated definition, the usual advice would remove the machine that has replaced the dead one.
  return `first get the latest definition: this one may be out of date, because the cluster also has ${joinAnd(others)}`;
}

export const unusable = (hosts: readonly Host[]): HostProblem[] =>
  hosts.flatMap((host) => (host.failure === undefined ? [] : [{ host, ...host.failure }]));

export const problemTable = (problems: readonly HostProblem[]): string =>
  renderColumns(
    ["MACHINE", "PROBLEM", "FIX"],
    problems.map(({ host, message, remedy, isWarning = false }) => [
      host.label,
      isWarning ? `warning: ${message}` : message,
      remedy,
    ]),
  );

const ownPaths = (cluster: SshCluster): string[] => [
  ...installedPaths(cluster),
  ...(cluster.tls?.pkiFolder === undefined ? [] : [MACHINE.tlsFolder]),
];

function* systemProblems(fleet: Fleet, host: Host, facts: Facts): Iterable<Problem> {
  const { cluster } = fleet;
  const { architecture: reported = "", systemd = "", missing, existing, selinux } = facts;
  const { release, sha256, downloadBaseUrl } = cluster.etcd;

  const architecture = ARCHITECTURES[reported];
  if (architecture === undefined) {
    yield {
      message: `architecture ${reported} is not supported`,
      remedy: "use 64-bit Linux on amd64 or arm64",
    };
  } else if (sha256[architecture] === undefined) {
    yield {
      message: `no checksum of etcd ${release} for the architecture ${architecture}`,
      remedy: `set etcd.sha256.${architecture} from ${checksumsUrl(release, downloadBaseUrl)}`,
    };
  }

  const version = Number(/\d+/.exec(systemd)?.[0] ?? 0);
  if (version < OLDEST_SYSTEMD) {
    yield {
      message: version === 0 ? "systemd is not running" : `systemd ${version} is too old`,
      remedy: `use a distribution with systemd ${OLDEST_SYSTEMD} or later`,
    };
  }

  for (const program of lines(missing)) yield { message: `${program} not found`, remedy: "install it" };
  for (const file of givenCertificates(cluster, host)) {
    if (!lines(existing).includes(file)) {
      yield {
        message: `${file} not found`,
        remedy: "copy it there, or remove tls to let cdktf-etcd create certificates",
      };
    }
  }

  // Once the unit is installed, `parseAccess` knows whether it needs them.
  if (facts["userNamespaces"] === "0" && !fleet.isOwn(host)) {
    yield {
      message: "user namespaces are turned off",
      remedy: "if etcd does not start, set PrivateUsers=no with `sudo systemctl edit etcd`",
      isWarning: true,
    };
  }
  if (selinux === "Enforcing") {
    yield {
      message: "SELinux is enforcing",
      remedy: "if etcd does not start, see `sudo ausearch -m avc -ts recent`",
      isWarning: true,
    };
  }
}

/** Reports the user's own CA files that a member cannot use. A missing file has a problem of its own. */
function caFileProblems(cluster: SshCluster, host: Host, facts: Facts): Problem[] {
  return givenCaFiles(cluster, host).flatMap((path, index) => {
    const encoded = facts[`ca${index}`];
    if (encoded === undefined) return [];
    return memberCaProblems({ title: path, path, content: Buffer.from(encoded, "base64") });
  });
}

/** Reports a RAM disk on a new machine. A known machine may need a repair, so there only `verify` reports it. */
function* ramDiskProblems({ cluster, record }: Fleet, { machine }: Host, facts: Facts): Iterable<Problem> {
  const isKnown = record.machines.some(({ address }) => address === machine.address);
  if (!isKnown && parseDataDisk(facts).isInMemory) {
    yield {
      message: `${cluster.dataDir} is on a RAM disk, which a reboot empties`,
      remedy: "mount a disk there",
    };
  }
}

/** Reports a machine's backup folder if it is a symbolic link, or if users other than root can change it. */
function* backupFolderProblems(cluster: SshCluster, facts: Facts): Iterable<Problem> {
  const hasCopy = cluster.etcd.backup?.copyCommand !== undefined;
  const openFolder = facts[hasCopy ? "openCopyFolder" : "openFolder"];
  const risk = hasCopy ? "make etcd.backup.copyCommand copy any file" : "delete or replace backups";

  if (facts["linkedFolder"] !== undefined) {
    yield {
      message: `${backupFolderOf(cluster).folder} is a link, so backups are not stored there`,
      remedy: "replace it with a folder",
      isWarning: true,
    };
  }

  if (openFolder !== undefined) {
    const remedy = "set etcd.backup.folder to a folder that only root can change, including its parents";
    yield {
      message: `users other than root can write to ${openFolder}, and so ${risk}`,
      remedy: hasCopy ? `remove copyCommand for now, or ${remedy}` : remedy,
      isWarning: !hasCopy,
    };
  }
}

function* capacityProblems(
  { etcd, dataDir }: SshCluster,
  { mounts, memory = "", dd = "" }: Facts,
  { variables, databaseBytes }: Installed,
  isNew: boolean,
): Iterable<Problem> {
  const { quota, bytes } = neededDiskSpace(etcd);
  const hasNewQuota = isNew || variables.get("ETCD_QUOTA_BACKEND_BYTES") !== String(quota);
  const cleanUp = (path: string): string => (isNew || path !== dataDir ? "" : `; you can ${DELETE_OLD_DATA}`);
  const forQuotaMiB = Math.ceil((bytes - databaseBytes) / MIB);

  for (const [path = "", blocks, blockBytes, options = ""] of lines(mounts).map((line) => line.split(" "))) {
    const freeMiB = Math.floor((Number(blocks) * Number(blockBytes)) / MIB);
    const neededMiB = { [dataDir]: MIN_FREE_MIB.data, [MACHINE.binFolder]: MIN_FREE_MIB.programs }[path] ?? 1;
    const message = `only ${freeMiB} MiB of disk space for ${path}`;
    if (options.split(",").includes("ro")) {
      yield {
        message: `${path} is on a read-only disk`,
        remedy: "check `dmesg` for disk errors, and mount it read-write",
      };
    } else if (freeMiB < neededMiB) {
      yield { message, remedy: `make room for ${neededMiB} MiB${cleanUp(path)}`, isWarning: !isNew };
    } else if (hasNewQuota && path === dataDir && freeMiB < forQuotaMiB) {
      yield {
        message,
        remedy: `make room for ${forQuotaMiB} MiB, or lower etcd.settings.quotaBackendBytes${cleanUp(path)}`,
        isWarning: true,
      };
    }

    if (path === MACHINE.binFolder && options.split(",").includes("noexec")) {
      yield { message: `${path} is mounted with noexec`, remedy: "mount it without noexec" };
    }
  }

  const memoryMiB = Math.round(Number(/\d+/.exec(memory)?.[0]) / 1024);
  if (memoryMiB < MIN_MEMORY_MIB) {
    yield {
      message: `only ${memoryMiB} MiB of memory`,
      remedy: "give the machine at least 512 MiB",
      isWarning: !isNew,
    };
  }

  const writeMs = (Number(/copied, ([\d.]+) s/.exec(dd)?.[1]) * 1000) / DISK_WRITES;
  if (writeMs > SLOW_DISK_MS) {
    yield {
      message: `slow disk: a write takes ${Math.ceil(writeMs)} ms, and etcd needs less than ${SLOW_DISK_MS} ms`,
      remedy: "use an SSD, and move one member at a time: see docs/ssh.md#move-to-a-faster-disk",
      isWarning: true,
    };
  }
}

function clockProblems(surveys: readonly HostSurvey[]): HostProblem[] {
  const [best] = surveys.toSorted((a, b) => Math.abs(a.maxAheadMs) - Math.abs(b.maxAheadMs));
  const remedy = "turn on time synchronization: `sudo timedatectl set-ntp true`";

  return surveys.flatMap(({ host, minAheadMs, maxAheadMs }) => {
    const aheadMs = minAheadMs - best!.maxAheadMs;
    const behindMs = best!.minAheadMs - maxAheadMs;
    const off = (ms: number, other: string): HostProblem[] => {
      const seconds = Math.round(Math.abs(ms) / 1000);
      const direction = ms > 0 ? "ahead of" : "behind";
      return [{ host, message: `its clock is ${seconds} s ${direction} ${other}`, remedy }];
    };

    if (Math.max(aheadMs, behindMs) > MAX_CLOCK_DIFFERENCE_MS) {
      return off(maxAheadMs - best!.maxAheadMs, best!.host.label);
    }
    return maxAheadMs < -MAX_CLOCK_BEHIND_MS ? off(maxAheadMs, "this computer") : [];
  });
}

/** Reports peer ports that a firewall blocks, by testing TCP connections to and from the machines of new members. */
async function firewallProblems(
  surveys: readonly HostSurvey[],
  isNew: (host: Host) => boolean,
  port: number,
): Promise<HostProblem[]> {
  if (surveys.length < 2 || !surveys.some(({ host }) => isNew(host))) return [];

  const listening = surveys.flatMap(({ host, facts }) =>
    lines(facts["ports"]).includes(String(port)) ? [host] : [],
  );
  // If this fails, another check names the reason.
  const listeners = await Promise.allSettled(
    surveys
      .filter(({ host }) => isNew(host) && !listening.includes(host))
      .map(async ({ host }) => ({
        host,
        held: await host.hold(["listen", urlHost(host.resolved.get(host.machine.address)?.[0] ?? ""), port]),
      })),
  );
  const started = listeners.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  const targets = [...listening, ...started.map(({ host }) => host)];

  try {
    const problems = surveys.map(async ({ host }) => {
      const peers = targets.filter((peer) => peer !== host && (isNew(peer) || isNew(host)));
      const { blocked } = await host.run([["reach", port, ...peers.map(({ machine }) => machine.address)]]);
      const names = peers
        .filter(({ machine }) => lines(blocked).includes(machine.address))
        .map(({ label }) => label);
      if (names.length === 0) return [];

      const remedy = `allow TCP port ${port} from ${host.machine.address} in the firewall`;
      return [{ host, message: `cannot reach port ${port} of ${joinAnd(names)}`, remedy }];
    });
    return (await Promise.all(problems)).flat();
  } finally {
    await Promise.all(started.map(({ held }) => held.release()));
  }
}
