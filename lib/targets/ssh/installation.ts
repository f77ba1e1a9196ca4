/** What should be on a member's machine, and what is there. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { ActualMember } from "../../changes/cluster-state";
import { memberIdInLog } from "../../changes/log-header";
import { tlsFilesOf, type Member, type SshCluster } from "../../cluster/cluster";
import { isRelease, type Architecture } from "../../cluster/etcd-release";
import { memberTlsFiles, pkiLayout, type MemberPurpose } from "../../cluster/pki-layout";
import { namedSettings } from "../../cluster/settings/named";
import { tryOrUndefined } from "../../common/errors";
import { trustInFiles } from "../../project/trust";
import { dataPaths, MACHINE, type MachineFile } from "../../rendering/machine-layout";
import { parseEnvFile } from "../../rendering/parse-env-file";
import { renderSshFiles } from "../../rendering/member-files";
import { moveDataCommand, parseAccess, type Access } from "./access";
import { parseDataDisk, type DataDisk } from "./data-disk";
import { parseForcing, type Forcing } from "./forcing";
import type { Call, Facts, Host } from "./host";

const UNIT_FILE = "/etc/systemd/system/etcd.service";

export const BACKUP_TIMER = "etcd-backup.timer";

/** Returns the remote command that starts `etcd.backup.copyCommand` in the background; empty if that is not set. */
export const startCopy = ({ etcd }: SshCluster): Call[] =>
  etcd.backup?.copyCommand === undefined ? [] : [["start_copy"]];

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

/** The observed state of a member's machine: its etcd release, configuration, certificates, services and data. */
export interface Installed extends Omit<ActualMember, "name" | "peerUrl" | keyof Access>, Access {
  /** Mount point of the member's data disk if that is not mounted; otherwise undefined. */
  readonly missingMount: string | undefined;
  readonly forcing: Forcing;
  readonly variables: ReadonlyMap<string, string>;
  /** The installed etcd release and the checksum of its tarball, as `RELEASE SHA256`; undefined if not installed. */
  readonly build: string | undefined;
  readonly databaseBytes: number;
  readonly disk: DataDisk;
  readonly trust: string | undefined;
  /** The member's certificates, in PEM format. */
  readonly certificates: Readonly<Record<MemberPurpose, string>>;
  readonly isEnabled: boolean;
  /** State of the backup timer. `partly on` means that it is either started or enabled, but not both. */
  readonly timer: "on" | "partly on" | "off";
  readonly copyProgram: string | undefined;
  readonly hasPreparedRestore: boolean;
  /** ID of the restore that created the member's data; undefined if the data did not come from a restore. */
  readonly restoreToken: string | undefined;
  /** Checksums of the installed files, as printed by `sha256sum`. */
  readonly checksums: string;
}

/** Returns the remote commands whose output `parseInstalled` reads. */
export function inspectCalls(cluster: SshCluster, host: Host): Call[] {
  const tls = tlsSources(cluster, "").map(([name]) => `${MACHINE.tlsFolder}/${name}`);
  return [
    ["inspect", ...installedPaths(cluster), ...tls],
    ["inspect_keys", "deniedOwnKeys", ...tls],
    ["inspect_keys", "deniedGivenKeys", ...givenCertificates(cluster, host), ...tokenKeys(cluster)],
  ];
}

/** Parses the output of the remote shell function `inspect`: a machine's etcd release, files, services and data. */
export function parseInstalled(facts: Facts, dataFolder: string): Installed {
  const { unit = "", env = "", files = "", logStart = "", started, release, binary, trust } = facts;
  const missingMount = facts["missingMount"] || undefined;
  // A log below the mount point of a missing disk may be an old copy.
  const data = missingMount === undefined ? dataStateOf(facts) : "lost";
  const variables = variablesIn(env);
  const build = binary === undefined ? undefined : release;
  const unitChecksum = files.split("\n").find((line) => line.endsWith(UNIT_FILE));
  const [dataRelease = ""] = (started ?? "").split(" ");
  // A member that fails at each start has a process for a part of the time.
  const isFailing = /^SubState=start$/m.test(unit) && /^NRestarts=[1-9]/m.test(unit);

  return {
    ...startConditions(facts, dataFolder),
    isRunning: /^MainPID=[1-9]/m.test(unit) && !isFailing,
    hasPreparedRestore: Boolean(facts["prepared"]),
    restoreToken: /restored-([\w-]+)$/.exec(facts["restored"] ?? "")?.[1],
    isEnabled: isUnitEnabled(unit, unitChecksum),
    timer: timerStateOf(facts),
    copyProgram: facts["copyProgram"],
    data,
    missingMount,
    settings: settingsOf(variables, build, trust, unitChecksum),
    variables,
    build,
    dataRelease: isRelease(dataRelease) ? dataRelease : undefined,
    wasReady: started !== undefined,
    databaseBytes: Number(facts["databaseBytes"] ?? 0),
    disk: parseDataDisk(facts),
    dataDir: dataPaths(dataFolder).dataDir,
    oldDataDir: facts["oldData"],
    setAsideCommand: `sudo systemctl stop etcd && sudo ${moveDataCommand(dataFolder)}`,
    logMemberId: data === "kept" ? memberIdInLog(Buffer.from(logStart.replace(/\s/g, ""), "hex")) : undefined,
    initialCluster: variables.get("ETCD_INITIAL_CLUSTER"),
    trust,
    certificates: {
      server: facts["serverCertificate"] ?? "",
      peer: facts["peerCertificate"] ?? "",
      gateway: facts["gatewayCertificate"] ?? "",
    },
    checksums: files,
  };
}

/** Returns what would keep the member from starting, or would make its start unsafe. */
function startConditions(
  facts: Facts,
  dataFolder: string,
): Access & Pick<Installed, "forcing" | "forcesNewCluster"> {
  const access = parseAccess(facts, dataFolder);
  const forcing = parseForcing(facts);
  const forcesNewCluster = forcing.blocker !== undefined;
  return { ...access, blocker: access.blocker ?? forcing.blocker, forcing, forcesNewCluster };
}

function dataStateOf({ logs = "0", started }: Facts): Installed["data"] {
  if (logs !== "0") return "kept";
  return started === undefined ? "none" : "lost";
}

/** Whether etcd's unit exists, and starts at boot. systemd notices a deleted unit only when it reloads. */
function isUnitEnabled(properties: string, checksum: string | undefined): boolean {
  return checksum !== undefined && /^UnitFileState=enabled$/m.test(properties);
}

function timerStateOf({ timer = "" }: Facts): Installed["timer"] {
  const isStarted = /^ActiveState=active$/m.test(timer);
  if (isStarted !== /^UnitFileState=enabled$/m.test(timer)) return "partly on";
  return isStarted ? "on" : "off";
}

/** Parses an env file, and skips invalid lines, so that one faulty manual edit does not hide the other variables. */
function variablesIn(env: string): Map<string, string> {
  const parse = (line: string) => tryOrUndefined(() => [...parseEnvFile(line, MACHINE.envFile)]) ?? [];
  return new Map(env.split("\n").flatMap(parse));
}

/**
 * Returns the values that require a member's restart when they change: its etcd configuration, release, trusted CAs and
 * systemd unit. The keys are display names, such as `peer URL`.
 */
function settingsOf(
  variables: ReadonlyMap<string, string>,
  build = "none none",
  trust = "none",
  unitChecksum = "none",
): Record<string, string> {
  const [release = "", checksum = ""] = build.split(" ");
  return {
    name: variables.get("ETCD_NAME") ?? "none",
    "client URL": variables.get("ETCD_LISTEN_CLIENT_URLS") ?? "none",
    "peer URL": variables.get("ETCD_LISTEN_PEER_URLS") ?? "none",
    ...namedSettings(variables),
    "etcd.release": release,
    "etcd binary": checksum.slice(0, 8),
    "CA certificates": trust,
    "etcd.service": unitChecksum.slice(0, 8),
  };
}

/** Returns a member's TLS files in `pki/`, each as `[file name on the machine, local path]`. */
function tlsSources(cluster: SshCluster, memberName: string): [string, string][] {
  return cluster.tls?.pkiFolder === undefined ? [] : Object.entries(memberTlsFiles(cluster, memberName));
}

/** Returns the paths of the TLS files that the user must put on the machine. Empty if `pki/` is used, or TLS is off. */
export function givenCertificates({ tls }: SshCluster, { machine }: Host): string[] {
  if (tls === undefined || tls.pkiFolder !== undefined) return [];
  const planes = [tls.client, tls.peer].map((plane) => tlsFilesOf(plane, machine.name));
  return [...new Set(planes.flatMap(({ caFile, certFile, keyFile }) => [caFile, certFile, keyFile]))];
}

/** Returns the CA files among {@link givenCertificates}. */
export function givenCaFiles({ tls }: SshCluster, { machine }: Host): string[] {
  if (tls === undefined || tls.pkiFolder !== undefined) return [];
  return [...new Set([tls.client, tls.peer].map((plane) => tlsFilesOf(plane, machine.name).caFile))];
}

/** Returns the paths of the keys in `etcd.settings.authToken`, such as `jwt,pub-key=PATH,priv-key=PATH`. */
const tokenKeys = ({ etcd }: SshCluster): string[] =>
  etcd.settings.authToken?.match(/(?<=(pub|priv)-key=)\/[^,]+/g) ?? [];

/**
 * Returns short hashes of the client and peer CAs in the local `pki/` folder, e.g. `1a2b3c4d 5e6f7a8b`. Undefined if
 * the cluster does not use `pki/`, or a CA file is missing.
 */
export function wantedTrust(cluster: SshCluster): string | undefined {
  const { clientCa, peerCa } = pkiLayout(cluster);
  if (cluster.tls?.pkiFolder === undefined) return undefined;
  return trustInFiles([clientCa.certFile, peerCa.certFile]);
}

/** Returns the paths of the configuration files, scripts and systemd units that `up` installs on every machine. */
export function installedPaths(cluster: SshCluster): string[] {
  return renderSshFiles(cluster, cluster.members[0]!).map(({ path }) => path);
}

export const hasFile = ({ checksums }: Installed, path: string, content: string): boolean =>
  checksums.split("\n").includes(`${sha256(content)}  ${path}`);

/** Renders the files that a member's machine should have, and builds the remote commands that install them. */
export class Installation {
  constructor(
    private readonly cluster: SshCluster,
    readonly member: Member,
    readonly architecture: Architecture,
    private readonly resolved: Host["resolved"],
  ) {}

  get sha256(): string {
    return this.cluster.etcd.sha256[this.architecture] ?? "";
  }

  get build(): string {
    return `${this.cluster.etcd.release} ${this.sha256}`;
  }

  get settings(): Record<string, string> {
    const files = this.files();
    const content = (file: string): string => files.find(({ path }) => path === file)?.content ?? "";
    const variables = variablesIn(content(MACHINE.envFile));
    return settingsOf(variables, this.build, wantedTrust(this.cluster), sha256(content(UNIT_FILE)));
  }

  /**
   * Returns the remote commands that install a member's binaries, certificates, configuration and systemd units. Before
   * they run, etcd must be stopped, and any new etcd release must have been uploaded to the machine.
   */
  install(installed: Installed, existingCluster?: string): Call[] {
    return [
      ["prepare"],
      ...installed.repairs,
      ...(installed.build === this.build ? [] : [["install_binaries", this.build] as const]),
      ...this.writeTls(installed, installed.hasOldGroup),
      ...this.write(installed, this.files(existingCluster)),
      ...this.enable(),
      // This needs the unit's user, which systemd knows only after `enable` has reloaded the unit.
      ["repair_data"],
    ];
  }

  /**
   * Returns what {@link refresh} needs to update on a machine:
   * - `"certificates"` if a TLS file is out of date
   * - `"files"` if only other files or systemd units are out of date
   * - undefined if everything is up to date
   *
   * @param planned paths of certificates that are yet to be issued (in a dry run); these count as out of date
   */
  outdated(installed: Installed, planned: readonly string[] = []): "certificates" | "files" | undefined {
    if (this.hasPlannedCertificate(planned) || this.writeTls(installed).length > 0) return "certificates";
    const hasUnits =
      installed.isEnabled && installed.timer === (this.cluster.etcd.backup === undefined ? "off" : "on");
    const hasFiles = this.write(installed, this.refreshedFiles()).length === 0;
    return hasUnits && hasFiles && !installed.hasPreparedRestore ? undefined : "files";
  }

  /**
   * Returns a line that tells the user that `etcd.backup.copyCommand` will be set, changed or removed; empty if it
   * stays the same. The line omits the command, which may contain a secret.
   */
  copyCommandChange({ copyProgram }: Installed): string[] {
    const programs = [copyProgram, this.files().find(({ path }) => path === MACHINE.copyProgram)?.content];
    const [old, wanted] = programs.map((text = "") => /^COMMAND=(.*)^FOLDER=/ms.exec(text)?.[1]);
    if (copyProgram === undefined || old === wanted) return [];

    let verb = "change";
    if (old === undefined) verb = "set";
    if (wanted === undefined) verb = "remove";
    return [`${this.member.name}: ${verb} etcd.backup.copyCommand, which runs as root`];
  }

  hasPlannedCertificate(certificates: readonly string[]): boolean {
    return tlsSources(this.cluster, this.member.name).some(([, file]) => certificates.includes(file));
  }

  /**
   * Returns the remote commands that update certificates, files and systemd units without restarting etcd. They also
   * delete the temporary folders (`restoring-*`) of an unfinished restore from a backup.
   */
  refresh(installed: Installed): Call[] {
    return [
      ...this.writeTls(installed),
      ...this.write(installed, this.refreshedFiles()),
      ["discard_restore"],
      ...this.enable(),
    ];
  }

  private enable(): Call[] {
    if (this.cluster.etcd.backup === undefined) {
      return [
        ["enable_units", "etcd.service"],
        ["stop_units", BACKUP_TIMER],
      ];
    }
    return [
      ["enable_units", "etcd.service", BACKUP_TIMER],
      ["systemctl", "start", "--no-block", BACKUP_TIMER],
      ...startCopy(this.cluster),
    ];
  }

  private writeTls(installed: Installed, needsNewGroup = false): Call[] {
    const { trust } = installed;
    const wanted = wantedTrust(this.cluster);
    if (wanted === undefined) return trust === undefined ? [] : [["rm", `${MACHINE.tlsFolder}/trust`]];

    const tls = tlsSources(this.cluster, this.member.name).map(
      ([name, file]) => [name, readFileSync(file, "utf8")] as const,
    );
    const isSame = tls.every(([name, content]) =>
      hasFile(installed, `${MACHINE.tlsFolder}/${name}`, content),
    );
    return isSame && trust === wanted && !needsNewGroup ? [] : [["put_tls", "trust", wanted, ...tls.flat()]];
  }

  private write(installed: Installed, files: readonly MachineFile[]): Call[] {
    return files.flatMap(({ path, mode, content }): Call[] => {
      if (hasFile(installed, path, content)) return [];
      const put: Call = ["put", path, mode, content];
      return path === MACHINE.copyProgram ? [["reset_copy"], put] : [put];
    });
  }

  /** Returns the files to install on the member's machine, except etcd's env file, whose changes need a restart. */
  private refreshedFiles(): MachineFile[] {
    return this.files().filter(({ path }) => path !== MACHINE.envFile);
  }

  private files(existingCluster?: string): MachineFile[] {
    return renderSshFiles(this.cluster, this.member, { resolved: this.resolved, existingCluster });
  }
}
