import { findTools, type EtcdTools } from "../../binaries/tools";
import type { SshCluster } from "../../cluster/cluster";
import { outputsOf } from "../../cluster/outputs";
import { quotedCommand } from "../../common/advice";
import { UsageError, type Diagnostic } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { printNotice } from "../../common/print";
import type { Io } from "../../project/io";
import { selectMembers } from "../../project/options";
import { MACHINE } from "../../rendering/machine-layout";
import { renderSshFiles } from "../../rendering/member-files";
import type { StateLocation } from "../../terraform/state";
import type {
  Deployment,
  DeploymentTarget,
  LogRequest,
  MemberFile,
  MemberLog,
  OpenOptions,
  UseBackups,
} from "../target";
import type { MachineReport, MachineReports, UninspectedMachine } from "../../verification/options";
import { SshBackupStore } from "./backups";
import { SshConnection } from "./connection";
import { diskProblem } from "./data-disk";
import { refuseOtherDataFolder } from "./data-folder";
import { SshDeployment } from "./deployment";
import { Fleet } from "./fleet";
import { Host } from "./host";
import { unusable } from "./preflight";
import { sudoPassword } from "./sudo-password";

export class SshTarget implements DeploymentTarget {
  readonly state: StateLocation;

  constructor(private readonly cluster: SshCluster) {
    // The definition has all addresses, so commands work in any checkout.
    this.state = {
      name: cluster.members.map(({ address }) => address).join(", "),
      isRemote: true,
      readOutput: () => Promise.resolve(outputsOf(cluster)),
    };
  }

  open<T>(
    mode: "read" | "change",
    options: OpenOptions,
    io: Io,
    use: (deployment: Deployment) => Promise<T>,
  ): Promise<T> {
    return Fleet.with(this.cluster, { ...io, withoutLock: mode === "read" }, (fleet) => {
      fleet.warnings.forEach((line) => io.onLine(line));
      refuseOtherDataFolder(fleet);
      return use(new SshDeployment(fleet, options, io));
    });
  }

  withBackups<T>(options: OpenOptions, io: Io, use: UseBackups<T>): Promise<T> {
    return Fleet.with(this.cluster, { ...io, withoutLock: true }, (fleet) => {
      fleet.warnings.forEach((line) => printNotice(line));
      for (const { host, message } of unusable(fleet.hosts)) {
        printNotice(`warning: cannot read the backups on ${host.label}: ${message}`);
      }
      // Only `backup take` adds to this store. Restores and upgrades use that of the deployment.
      return use(new SshBackupStore(fleet, { ...options, leavesReserve: true }, io));
    });
  }

  inspectMachines(io: Io): Promise<MachineReports> {
    return Fleet.with(this.cluster, { ...io, withoutLock: true }, (fleet) =>
      Promise.resolve(fleet.wanted.map((host) => uninspected(fleet, host) ?? machineReport(fleet, host))),
    );
  }

  async logs({ member, since, lastLines, follow, signal }: LogRequest): Promise<MemberLog[]> {
    const { members, ssh, dataDir } = this.cluster;
    const names = selectMembers(this.cluster, member === undefined ? "all" : [member]);
    const machines = members.filter(({ name }) => names.includes(name));
    const range =
      since === undefined
        ? [`--lines=${lastLines}`]
        : ["--lines=all", `--since=@${Math.floor(+since / 1000)}`];

    return Promise.all(
      (await SshConnection.to(machines, ssh, signal)).map(async (connection) => {
        const host = new Host(connection.machine.name, connection, dataDir, signal);
        await host.becomeRoot(() => sudoPassword(signal));
        return {
          name: host.label,
          chunks: host.stream(["send_log", ...range, ...(follow ? ["--follow"] : [])]),
        };
      }),
    );
  }

  findTools(signal: AbortSignal, withoutPackage?: boolean): Promise<EtcdTools> {
    return findTools({ ...this.cluster.etcd, withoutPackage }, signal);
  }

  addStack(): never {
    throw new UsageError("the target ssh does not use Terraform", {
      remedy: `run ${quotedCommand("up")}`,
    });
  }

  memberFiles(name: string): MemberFile[] {
    return this.cluster.members.flatMap((member) =>
      member.name === name ? renderSshFiles(this.cluster, member) : [],
    );
  }
}

/** Returns why a machine has no running member to report on; undefined if it has one. */
function uninspected(fleet: Fleet, host: Host): UninspectedMachine | undefined {
  if (fleet.running.includes(host)) return undefined;
  return { name: host.label, failure: host.failure?.message ?? "no running member of this cluster found" };
}

/** Returns the problem of a running member's disk, and what would keep it from starting or from taking backups. */
function machineReport(fleet: Fleet, host: Host): MachineReport {
  const { label: name } = host;
  const installed = fleet.installedOn(host);
  const { startProblem, blocker, data, variables, isEnabled, timer, forcing } = installed;
  const causes = [
    startProblem,
    data === "kept" || blocker !== undefined ? undefined : "its data is missing",
    variables.size > 0 ? undefined : `${MACHINE.envFile} is missing`,
    isEnabled ? undefined : "etcd.service is not enabled",
  ].filter((cause) => cause !== undefined);

  const problems: Diagnostic[] = [];
  const remedy = `Run ${quotedCommand("up")}, which repairs this or prints the fix.`;
  if (forcing.files.length > 0) {
    const message = `${name} would split the cluster at its next start: --force-new-cluster is set in ${joinAnd(forcing.files)}`;
    problems.push({ message, remedy: `Do not restart it. ${remedy}` });
  }
  if (causes.length > 0) {
    problems.push({ message: `${name} would not start again: ${causes.join("; ")}`, remedy });
  }
  if (timer !== "on" && fleet.cluster.etcd.backup !== undefined) {
    problems.push({ message: `the backup timer of ${name} is off`, remedy: `Run ${quotedCommand("up")}.` });
  }
  return { name, problems, diskProblem: diskProblem(name, installed.disk, installed.databaseBytes) };
}
