import type { Restore, RestoreMachines } from "../../backups/backup";
import type { BlockedMember } from "../../changes/blocked";
import type { ClusterState, UnreachableMember } from "../../changes/cluster-state";
import { planSteps, describeStep, type Step } from "../../changes/compare";
import { movedDataNote, newerDataWarning } from "../../changes/existing-data";
import { urlHost } from "../../cluster/addresses";
import { evenCountWarning } from "../../cluster/members";
import { outputsOf } from "../../cluster/outputs";
import { plainHttpWarning } from "../../cluster/plain-http";
import { quotedCommand } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import { counted, joinAnd } from "../../common/messages";
import type { Progress } from "../../common/print";
import { dataPaths, MACHINE } from "../../rendering/machine-layout";
import type { TlsFileReader } from "../../users/own-certificates";
import {
  NO_WORK,
  type Deployment,
  type MemberCertificates,
  type OpenOptions,
  type Preparation,
  type Survey,
  type SurveyRequest,
  type Teardown,
  type TeardownRequest,
  type Work,
} from "../target";
import { describeRepairs } from "./access";
import { SshBackupStore } from "./backups";
import { checkPki, memberCertificates, readOwnFiles } from "./certificates";
import type { Fleet } from "./fleet";
import type { Host } from "./host";
import { SshMachines } from "./machines";
import { refuseMovedClients, refuseMovedPeers, refuseOtherAddress } from "./network";
import { preflight, problemTable, unusable } from "./preflight";
import { SshRestore } from "./restore-machines";

const FORCING_LINE = `ETCD_FORCE_NEW_CLUSTER from ${MACHINE.envFile}`;

/** Inspects, changes, restores and removes a cluster on the user's own machines, over open SSH connections. */
export class SshDeployment implements Deployment {
  readonly savedMembers: ClusterState["listed"];
  readonly isUnfinished: boolean;
  /**
   * Installs, starts and stops members over SSH. It can install etcd only after {@link preflight} has detected the
   * machines' CPU architectures.
   */
  private machines: SshMachines;

  constructor(
    private readonly fleet: Fleet,
    private readonly options: OpenOptions,
    private readonly io: Progress,
  ) {
    this.machines = new SshMachines(fleet, options, io);
    // An interrupted restore has already saved the list with the new machines.
    const isMoving = fleet.record.restore?.phase === "switching" && fleet.former.length > 0;
    this.savedMembers = isMoving ? [] : fleet.record.members;
    // An invalid record has no machines either.
    this.isUnfinished = fleet.record.members.length === 0 && fleet.record.machines.length > 0;
  }

  get unreachable(): readonly UnreachableMember[] {
    return this.fleet.unreachable;
  }

  get blocked(): readonly BlockedMember[] {
    return this.fleet.blocked;
  }

  get isNew(): boolean {
    const { fleet } = this;
    // A machine that cannot be inspected may have a member.
    if (unusable(fleet.wanted).length > 0) return false;
    return (
      fleet.record.members.length === 0 && fleet.own.every((host) => fleet.installedOn(host).data === "none")
    );
  }

  /** The machines whose env file sets `--force-new-cluster`. */
  private get withForcingLine(): Host[] {
    return this.fleet.own.filter((host) => this.fleet.installedOn(host).forcing.isInEnvFile);
  }

  readonly readTlsFiles: TlsFileReader = () => readOwnFiles(this.fleet);

  backups({ leavesReserve = false } = {}): SshBackupStore {
    return new SshBackupStore(this.fleet, { ...this.options, leavesReserve }, this.io);
  }

  readRestore(): Promise<Restore | undefined> {
    return Promise.resolve(this.fleet.record.restore);
  }

  cancelRestore(canceled: Restore): Work {
    return { ...NO_WORK, run: () => this.fleet.save({ restore: canceled }) };
  }

  async preflight(isDryRun = false): Promise<void> {
    const { fleet, options, io } = this;
    for (const warning of [plainHttpWarning(fleet.cluster), evenCountWarning(fleet.cluster)]) {
      if (warning !== undefined) io.onLine(`warning: ${warning}`);
    }
    // A refusal would end the run before it deletes the line.
    for (const { label } of this.withForcingLine) {
      io.onLine(
        `warning: ${label}: a restart splits the cluster until you or ${quotedCommand("up")} delete ${FORCING_LINE}`,
      );
    }
    this.machines = new SshMachines(fleet, options, io, await preflight(fleet, io.onLine, isDryRun));
    checkPki(fleet, options, io);
    if (isDryRun) await this.machines.downloadEtcd();
  }

  async survey({ plannedCertificates }: SurveyRequest): Promise<Survey> {
    const { fleet, machines } = this;
    await fleet.inspect();
    refuseOtherAddress(fleet);
    refuseMovedClients(fleet);

    const clusterState = await machines.clusterState();
    refuseMovedPeers(fleet, clusterState);
    refuseUnconfirmedMembers(fleet, clusterState);

    return {
      scope: "all",
      clusterState,
      machines,
      leaving: [],
      databases: () => [],
      users: machines.users,
      prepare: (steps, planned) => this.prepare(steps, planned, plannedCertificates),
    };
  }

  private prepare(
    steps: readonly Step[],
    clusterState: ClusterState,
    planned: readonly string[],
  ): Preparation {
    const { fleet, machines } = this;
    const waiting = planSteps(clusterState)
      .map(({ member }) => member)
      .filter((name) => !steps.some(({ member }) => member === name));
    const updates = this.describeUpdates(steps, waiting, planned);
    const forcing = this.withForcingLine;
    const repairable = fleet.wanted.filter((host) => {
      const { isRunning, hasLinkedMarkers, repairs } = fleet.installedOn(host);
      // Otherwise, stopped members are repaired when they start.
      return hasLinkedMarkers || (isRunning && repairs.length > 0);
    });
    const repairs = [
      ...forcing.map(({ label }) => `${label}: delete ${FORCING_LINE}, without a restart`),
      ...repairable.map((host) => `${host.label}: repair ${describeRepairs(fleet.installedOn(host))}`),
    ];
    const cleanUps = fleet.former.map((host) => describeCleanUp(fleet, host));

    const receivers = machines.unstaged.map(([{ label }]) => label);
    const forced = fleet.own
      .filter((host) => fleet.installedOn(host).forcing.isFound)
      .map(({ label }) => label);
    const notes = newerDataWarning(steps, clusterState, forced);
    if (receivers.length > 0) notes.push(`copy etcd ${fleet.cluster.etcd.release} to ${joinAnd(receivers)}`);

    const run = async (): Promise<void> => {
      // This is first, because a machine can reboot at any time.
      for (const host of forcing) {
        await host.change(["delete_forcing"]);
        this.io.onLine(`${host.label}: deleted ${FORCING_LINE}`);
      }
      // This cannot wait for a quorum, because members that cannot read their keys do not respond.
      for (const host of repairable) await this.repairFiles(host);
      await machines.renewCertificates();
      await machines.stageEtcd();
      await machines.save(clusterState.listed);
    };
    const finish = (last: ClusterState) => machines.finish(planSteps(last));

    return {
      infrastructure: { ...NO_WORK, summary: repairs, notes, run },
      cleanUp: { ...NO_WORK, summary: [...updates, ...cleanUps], run: finish },
      describe: (step) => describeStep(step) + movedDataNote(step, clusterState),
      outputs: () => outputsOf(fleet.cluster),
    };
  }

  private async repairFiles(host: Host): Promise<void> {
    await host.change(...this.fleet.installedOn(host).repairs);
    this.io.onLine(`${host.label}: repaired its files`);
    await this.fleet.inspect([host]);
  }

  /**
   * Returns the lines that announce file and certificate updates in the printed plan, for example
   * `etcd-0: update its files without a restart`.
   *
   * @param steps the planned member changes. Updates that are part of a step, e.g. a new member's files, are omitted.
   * @param waiting names of the members whose changes are postponed while a member is unreachable or blocked
   * @param planned in a dry run, the certificates that a real run would have issued
   */
  private describeUpdates(steps: readonly Step[], waiting: string[], planned: readonly string[]): string[] {
    const { fleet, machines } = this;
    const updates = [...machines.installations].flatMap(([host, installation]) => {
      const installed = fleet.installedOn(host);
      if (waiting.includes(host.label)) {
        const isRenewed = machines.renewals.some(([renewed]) => renewed === host);
        const getsCertificates =
          isRenewed || (installed.isRunning && installation.hasPlannedCertificate(planned));
        return getsCertificates ? `${host.label}: update its certificates without a restart` : [];
      }

      const kind = steps.find(({ member }) => member === host.label)?.kind;
      // A new member gets all files with its step.
      if (kind !== undefined && kind !== "start" && kind !== "restart") return [];

      const outdated = installation.outdated(installed, planned);
      if (outdated === undefined) return [];
      if (kind === undefined) return `${host.label}: update its ${outdated} without a restart`;
      return outdated === "files" ? [] : `${host.label}: update its ${outdated}`;
    });

    for (const [host, installation] of machines.installations) {
      if (waiting.includes(host.label)) continue;
      updates.push(...installation.copyCommandChange(fleet.installedOn(host)));
    }
    return updates;
  }

  certificates(): MemberCertificates {
    return memberCertificates(this.fleet, this.options, this.io);
  }

  restoreMachines(): RestoreMachines {
    const { fleet, machines, io } = this;
    const outside = fleet.unconfirmed.map(({ name }) => name);
    const labels = [...unusable(fleet.former).map(({ host }) => host.label), ...outside];
    if (labels.length > 0) {
      io.onLine(
        `warning: cannot stop ${joinAnd(labels)}; keep former machines off, or clients may use their old data`,
      );
    }
    return new SshRestore(fleet, machines, io);
  }

  /**
   * Prepares the `down` command, and returns a summary with a `run` function. `run` stops the members; with
   * `deleteData`, it also uninstalls etcd and deletes its data. It skips unusable machines, e.g. unreachable ones, and
   * at the end throws an error that lists them.
   */
  teardown({ deleteData, deleteBackups }: TeardownRequest): Promise<Teardown> {
    const { fleet, machines } = this;
    const { onLine } = this.io;
    const hosts = fleet.own;
    const problems = unusable(fleet.hosts);
    const backups = this.backups();
    const action = deleteData ? "uninstall etcd, and DELETE its data" : "stop etcd, and keep its data";

    const run = async (): Promise<void> => {
      await machines.stopAll(({ label }) => {
        if (!deleteData) {
          onLine(`${label}: stopped, data kept in ${dataPaths(fleet.cluster.dataDir).dataDir}`);
        }
      });
      if (deleteData) {
        await Promise.all(hosts.map((host) => fleet.uninstall(host, "delete_data").then(onLine)));
      }

      if (deleteBackups) {
        await backups.deleteAll();
        onLine(`deleted the backups in ${backups.location}`);
      } else if (hosts.length > 0) {
        onLine(`kept the backups in ${backups.location}`);
      }

      if (deleteData && unusable(fleet.wanted).length === 0) fleet.deleteLocalRecord();
      if (problems.length > 0) {
        throw new ExternalError(`skipped ${counted(problems.length, "machine")}\n${problemTable(problems)}`);
      }
    };

    return Promise.resolve({
      isDeployed: hosts.length > 0 || problems.length > 0,
      summary: [
        ...hosts.map(({ label, machine }) => `${label}: ${action} on ${machine.address}`),
        ...(deleteBackups ? [`DELETE the backups in ${backups.location}`] : []),
      ],
      notes: problems.map(({ host, message }) => `${host.label}: skip, ${message}`),
      resources: [],
      run,
    });
  }
}

function describeCleanUp(fleet: Fleet, host: Host): string {
  if (fleet.isOwn(host)) return `${host.label}: uninstall etcd on ${host.machine.address}, and keep its data`;

  const reason = host.failure?.message ?? "which no longer has this cluster";
  return `${host.label}: forget ${host.machine.address}, ${reason}`;
}

/**
 * Throws if an etcd member is on an untrusted machine ({@link Fleet.unconfirmed}): one that appears in too few copies
 * of the cluster's saved machine list, so that its entry may be forged.
 *
 * The `up` command ignores untrusted machines. Without this check, it would forget them without uninstalling etcd.
 */
function refuseUnconfirmedMembers({ unconfirmed }: Fleet, { listed }: ClusterState): void {
  const names = unconfirmed
    .filter(({ address }) => listed.some(({ peerUrls }) => peerUrls[0]?.includes(`//${urlHost(address)}:`)))
    .map(({ name, address }) => `${name} (${address})`);
  if (names.length > 0) {
    throw new ExternalError(`cannot remove ${joinAnd(names)}, which only one machine names`, {
      remedy: [
        `if you know these machines, put them back in the definition and run ${quotedCommand("up")}; then remove them`,
        `if they are lost, run this on the computer that last ran ${quotedCommand("up")}, or run ${quotedCommand("restore")}`,
      ].join("\n"),
    });
  }
}
