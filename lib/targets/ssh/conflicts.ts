/** Finds what is in a member's way on its machine: a different cluster, another etcd, outdated data, or busy ports. */
import type { SshCluster } from "../../cluster/cluster";
import { quotedCommand } from "../../common/advice";
import { sshRecordFile } from "../../project/folders";
import { dataPaths, MACHINE } from "../../rendering/machine-layout";
import type { Fleet } from "./fleet";
import { lines, type Facts, type Host, type Problem } from "./host";
import { givenCertificates } from "./installation";
import { portsOf } from "./network";

const TAKE_OVER = 'to take it over, see "Take over an existing etcd" in docs/ssh.md';

/**
 * Creates the preflight problem for a machine with an etcd installation that cdktf-etcd does not manage. Its advice
 * points to the guide for taking over that installation.
 *
 * @param otherwise additional advice for users who do not want to take it over
 */
const oldEtcdProblem = (message: string, otherwise?: string): Problem => ({
  message,
  remedy: otherwise === undefined ? TAKE_OVER : `${TAKE_OVER}; ${otherwise}`,
  isOldEtcd: true,
});

export function conflicts(fleet: Fleet, host: Host, facts: Facts): Problem[] {
  const foreign = ownershipProblem(fleet, host, facts);
  if (foreign !== undefined) return [foreign];

  return [
    ...otherInstallations(fleet, host, facts),
    ...missedRestores(fleet, host),
    ...busyPorts(fleet, host, facts),
  ];
}

function ownershipProblem(fleet: Fleet, host: Host, { existing }: Facts): Problem | undefined {
  const copyRecord = `if the machine belongs to this cluster, copy the file from another member, or from ${sshRecordFile(fleet.cluster.name)}`;
  if (fleet.hasInvalidRecord(host)) {
    return { message: `${MACHINE.recordFile} is invalid`, remedy: copyRecord };
  }

  const record = fleet.recordOn(host);
  // A reinstalled machine can have a different etcd, but not our script.
  const isOurMember = fleet.isRecordedMember(host) && lines(existing).includes(MACHINE.checkDataScript);
  if (record === undefined && isOurMember) {
    return {
      message: `${MACHINE.recordFile} is missing`,
      remedy: `delete any link in its place; ${copyRecord}`,
    };
  }
  if (record === undefined || fleet.isOwn(host)) return undefined;

  const mayBeRenamed = record.name !== fleet.cluster.name && fleet.own.length === 0;
  const orRename = mayBeRenamed ? `, or set name: ${record.name} if it is this cluster` : "";
  return {
    message: `belongs to another etcd cluster, named ${record.name}`,
    remedy: `use another machine${orRename}`,
  };
}

function* otherInstallations(fleet: Fleet, host: Host, facts: Facts): Iterable<Problem> {
  const hasRecord = fleet.recordOn(host) !== undefined;
  const packages = oldPackageProblems(facts, hasRecord);
  yield* packages;

  const paths = etcdPaths(fleet.cluster, host, facts);
  if (!hasRecord && paths.length > 0 && packages.length === 0) {
    const remedy = "if it is unused, move its data away, then uninstall it";
    yield oldEtcdProblem(`another etcd is installed: ${paths.join(", ")}`, remedy);
  }

  if (!hasRecord && facts["missingMount"]) {
    yield {
      message: `an earlier member has left its data on a disk at ${facts["missingMount"]}, which is not mounted`,
      remedy: `mount that disk or a new one; to use the root disk, never mount the old one there again, and run \`sudo rm ${MACHINE.mountFile}\``,
    };
  }

  if (hasRecord && facts["tlsLink"] === "" && lines(facts["existing"]).includes(MACHINE.tlsFolder)) {
    yield {
      message: `${MACHINE.tlsFolder} has your own certificates`,
      remedy: `set tls again; to replace them, run ${quotedCommand("down")} and move that folder away`,
    };
  }
}

function* missedRestores(fleet: Fleet, host: Host): Iterable<Problem> {
  const record = fleet.recordOn(host);
  const { isRunning, restoreToken } = fleet.installedOn(host);
  const { restore, serial } = fleet.record;

  // Such machines can have a quorum of their own, which `up` would take for the cluster.
  if (isRunning && !fleet.isRecordedMember(host) && record?.restore?.token !== restore?.token) {
    yield {
      message: "runs etcd with the data from before the last restore",
      remedy: `run \`${host.connection.command} sudo systemctl disable --now etcd\``,
    };
  }

  // Its record was outvoted, but the majority may be the machines that missed the restore.
  const hasUnknownRestore = restoreToken !== undefined && restoreToken !== restore?.token;
  if (hasUnknownRestore && restoreToken === record?.restore?.token && record.serial > serial) {
    yield {
      message: "has the data of a restore that the other machines do not know",
      remedy: `if they missed it, run ${quotedCommand("up")} without them in the definition, then add them again; otherwise, replace this machine`,
    };
  }
}

function* busyPorts(fleet: Fleet, host: Host, facts: Facts): Iterable<Problem> {
  const { isRunning, variables } = fleet.installedOn(host);
  const urls = [...variables].flatMap(([name, value]) => (name.startsWith("ETCD_LISTEN") ? [value] : []));

  for (const port of portsOf(fleet.cluster)) {
    // The name of a process has up to 15 bytes of any kind.
    const [, name, pid] = /\(\("(.{0,15})",pid=(\d+),/s.exec(facts[`listener${port}`] ?? "") ?? [];
    // systemd may have started the member since it was inspected.
    const isOwnProcess = fleet.isOwn(host) && pid === facts["mainPid"];
    // Without `ss`, the process is unknown. Without etcd.env, so are the member's URLs.
    const isOwnPort = isRunning && (urls.length === 0 || urls.some((url) => url.endsWith(`:${port}`)));
    if (isOwnProcess || isOwnPort || !lines(facts["ports"]).includes(String(port))) continue;

    // Without `ss`, the name is unknown.
    const isEtcd = name === undefined ? etcdPaths(fleet.cluster, host, facts).length > 0 : name === "etcd";
    const byProcess = name === undefined ? "" : ` by ${name} (pid ${pid})`;
    const message = `port ${port} is in use${byProcess}`;
    if (isEtcd && fleet.recordOn(host) === undefined) yield oldEtcdProblem(message);
    else yield { message, remedy: "stop that program, or use another machine" };
  }
}

/** Returns the paths on the machine that indicate an installed etcd. */
function etcdPaths(cluster: SshCluster, host: Host, { existing }: Facts): string[] {
  const given = givenCertificates(cluster, host);
  const { oldDataPrefix } = dataPaths(cluster.dataDir);
  return lines(existing).filter((path) => !given.includes(path) && !path.startsWith(oldDataPrefix));
}

/**
 * Reports Debian or Ubuntu packages, such as `etcd-server`, that would delete etcd's data on `apt purge`. This includes
 * removed packages, because dpkg keeps their purge scripts.
 *
 * @param isInstalled whether cdktf-etcd has already set up this machine; the problems are then only warnings
 */
function oldPackageProblems(facts: Facts, isInstalled: boolean): Problem[] {
  const { purgeScripts = "", existing } = facts;
  const { mountPoint, dataDir, oldDataPrefix } = MACHINE;
  const isOurData = (path: string): boolean => path === `${dataDir}/member` || path.startsWith(oldDataPrefix);
  // These scripts also delete the user etcd, and disable etcd.service.
  const scripts = [...purgeScripts.matchAll(/^\/var\/lib\/dpkg\/info\/(\w[\w.+:-]*)\.postrm$/gm)];

  return scripts.map(([script, name = ""]) => {
    const message = `the package ${name} has a script that deletes ${mountPoint} when it is purged`;
    if (isInstalled || lines(existing).some(isOurData)) {
      const remedy = `to keep the data, disable that script: \`sudo mv ${script} /root/\``;
      return { message, remedy, isWarning: isInstalled };
    }

    const line = purgeCommand(name, facts);
    return oldEtcdProblem(message, `if that etcd is unused, move its data away, then purge it: \`${line}\``);
  });
}

/** Returns a shell command that purges an etcd package with `apt`, after moving etcd's data to a safe folder. */
function purgeCommand(packageName: string, { dataFolder, existing }: Facts): string {
  const { mountPoint } = MACHINE;
  const aside = `${mountPoint}-old-${new Date().toISOString().replace(/\D/g, "").slice(0, 14)}`;

  const commands: string[] = [];
  if (lines(existing).includes("/usr/bin/etcd")) commands.push("systemctl stop etcd");
  if (dataFolder === "folder") commands.push(`mv -T ${mountPoint} ${aside}`);
  // A mount point cannot be renamed, and the script would empty it.
  if (dataFolder === "mount") {
    commands.push(`mkdir -m 700 ${aside}`);
    commands.push(`find ${mountPoint} -mindepth 1 -maxdepth 1 -exec mv -t ${aside} {} +`);
    commands.push(`chmod 755 ${mountPoint}`);
  }
  commands.push(`apt purge ${packageName}`);

  return commands.map((command) => `sudo ${command}`).join(" && ");
}
