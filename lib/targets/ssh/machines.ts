import { downloadTarball } from "../../binaries/fetch-tarball";
import { membershipOf, type ClusterState } from "../../changes/cluster-state";
import type { Step } from "../../changes/compare";
import { etcdApi, type Credentials, type EtcdApi } from "../../changes/etcd-api";
import { adviceForOldEntries, errorsIn, exitCauseIn } from "../../changes/log-errors";
import {
  DamagedDataError,
  RemovedMemberError,
  type Machines,
  type StartOptions,
} from "../../changes/machines";
import type { MemberUsers } from "../../changes/member-users";
import { askMembers } from "../../changes/membership";
import { allDone, findLeader, stopLeaderLast } from "../../changes/stop-all";
import { WAIT_LONGER } from "../../changes/time-limit";
import { addressOf } from "../../client";
import type { ListedMember } from "../../client/member-status";
import { hasManagedPki } from "../../cluster/cluster";
import { tarballUrl, type Architecture } from "../../cluster/etcd-release";
import { commandFor } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import { withHeartbeat } from "../../common/heartbeat";
import { joinAnd } from "../../common/messages";
import { pause } from "../../common/poll";
import type { Progress } from "../../common/print";
import { keepsTrust, checkOperatorKey, operatorTls } from "../../project/trust";
import { formerMemberUsers, memberUsers } from "../../users/administrators";
import type { OpenOptions } from "../target";
import { changedPairs, installPairs, warnAboutKeys, type Pair } from "./certificates";
import { isDirectlyReachable } from "./connection";
import type { Fleet } from "./fleet";
import type { Call, Facts, Host } from "./host";
import { Installation, wantedTrust } from "./installation";
import { clientUrlOf } from "./network";

/** Exit code of the `timeout` program when its command has timed out. */
const TIMED_OUT = "124";
/** Maximum attempts to start a new member. Retries are needed, because etcd exits if a peer does not know it yet. */
const JOIN_ATTEMPTS = 3;
const JOIN_RETRY_MS = 1000;

/** Observes, installs, starts and stops members over SSH. A member is identified by its address. */
export class SshMachines implements Machines {
  readonly installations: ReadonlyMap<Host, Installation>;
  readonly etcd: EtcdApi;
  /** Machines to which this run has copied etcd. */
  private readonly staged = new Set<Host>();
  private readonly direct = new Set<Host>();
  /** Machines of existing members on which this cluster is no longer installed, e.g. after an OS reinstallation. */
  private readonly emptied: readonly Host[];
  private hasQuorum = false;

  /**
   * Sets up the management of members over SSH.
   *
   * @param architectures the CPU architecture of each machine; etcd can only be installed on machines in this map
   */
  constructor(
    private readonly fleet: Fleet,
    private readonly options: OpenOptions,
    private readonly io: Progress,
    architectures: ReadonlyMap<Host, Architecture> = new Map(),
  ) {
    const { cluster, wanted } = fleet;
    this.etcd = etcdApi(() => this.connection, io);

    this.emptied = wanted.filter(
      (host) => host.failure === undefined && !fleet.isOwn(host) && fleet.isRecordedMember(host),
    );
    this.installations = new Map(
      wanted.flatMap((host, index) => {
        const architecture = architectures.get(host);
        if (architecture === undefined) return [];
        return [[host, new Installation(cluster, cluster.members[index]!, architecture, host.resolved)]];
      }),
    );
  }

  private get connection(): Credentials {
    return {
      tls: operatorTls(this.fleet.cluster),
      user: this.options.user,
      connectTo: (endpoint) => {
        const host = this.hostAt(endpoint);
        return host === undefined || this.direct.has(host) ? undefined : host.connection.tunnel;
      },
    };
  }

  /** Client URLs of the running members. */
  private get endpoints(): string[] {
    return this.fleet.running.map((host) => clientUrlOf(this.fleet.cluster, host));
  }

  /**
   * The etcd user names with which members log in to take backups: `wanted` for the members in the definition, and
   * `former` for removed members. Undefined if commands do not manage them.
   */
  get users(): MemberUsers | undefined {
    const { cluster, previousNames } = this.fleet;
    const wanted = memberUsers(cluster);
    // The users of removed members must be deleted, because their certificates are still valid.
    const previous = previousNames.map((name) => ({ name }));
    return wanted && { wanted, former: formerMemberUsers(cluster, previous) };
  }

  async observe(): Promise<ClusterState> {
    await this.fleet.inspect();
    const clusterState = await this.clusterState();
    if (clusterState.hasQuorum) await this.save(clusterState.listed);
    return clusterState;
  }

  save(members: readonly ListedMember[]): Promise<void> {
    return this.fleet.save({ members });
  }

  checkLock(): void {
    // `Host` checks its lock before each change.
  }

  stop(): void {
    // `start` and `setDataAside` stop the member in the same call, which survives a lost connection.
  }

  /** Returns the cluster's state, from the last inspection of the machines and a query to the running members. */
  async clusterState(): Promise<ClusterState> {
    const { fleet } = this;
    const { running } = fleet;
    await Promise.all(running.map((host) => this.ensureRoute(host)));
    if (running.length > 0) checkOperatorKey(fleet.cluster);

    const answer = await askMembers(this.endpoints, this.connection);
    for (const { label, connection } of running.filter((host) => !this.direct.has(host))) {
      const { tunnelFailure } = connection;
      if (tunnelFailure !== undefined && tunnelFailure.kind !== "refused") {
        throw new ExternalError(`${label}: ${tunnelFailure.message}`, tunnelFailure);
      }
    }

    const recorded = fleet.record.members.map((member) => this.identify(member));
    const known = answer?.listed.map((member) => this.identify(member)) ?? recorded;
    const actual = fleet.hosts.map((host) => ({
      ...fleet.installedOn(host),
      name: host.label,
      blocker: fleet.blockerOn(host),
      peerUrl: known.find(({ peerUrls }) => this.hostAt(peerUrls[0]) === host)?.peerUrls[0],
    }));
    const membership = membershipOf(actual, answer && { ...answer, listed: known }, recorded);
    this.hasQuorum = membership.hasQuorum;

    const trust = wantedTrust(fleet.cluster);
    const { unreachable } = fleet;
    const unavailable = fleet.cluster.members
      .filter(({ name }) => unreachable.some((member) => member.name === name))
      .map((member) => ({ member, settings: {} }));
    const wanted = [...this.installations.values(), ...unavailable];

    return {
      wanted: wanted.map(({ member: { name, peerUrl }, settings }) => ({ name, peerUrl, settings })),
      unreachable,
      actual,
      ...membership,
      listed: membership.listed.map((member) => this.identify(member)),
      learners: fleet.cluster.learners,
      mustRestartTogether:
        trust !== undefined &&
        running.some((host) => !keepsTrust(fleet.installedOn(host).trust ?? trust, trust)),
    };
  }

  private async ensureRoute(host: Host): Promise<void> {
    if (this.direct.has(host) || host.connection.tunnel !== undefined) return;
    const address = addressOf(clientUrlOf(this.fleet.cluster, host));
    if (await isDirectlyReachable(address)) this.direct.add(host);
    else await host.connection.openTunnel(address);
  }

  /**
   * Returns an entry of etcd's member list with the name and client URL of the SSH machine at its peer URL. Returns the
   * entry unchanged if no machine matches, or if the member has never started (it has no name and no data).
   */
  private identify(member: ListedMember): ListedMember {
    const [peerUrl = ""] = member.peerUrls;
    const host = this.hostAt(peerUrl);
    // A member with data may have voted, so it counts as started, and must not start again without its data.
    if (host === undefined || (member.name === "" && this.fleet.installedOn(host).data !== "kept")) {
      return member;
    }
    return { ...member, name: host.label, clientUrls: [clientUrlOf(this.fleet.cluster, host)] };
  }

  private hostAt(url = ""): Host | undefined {
    const { host, port = 0 } = URL.canParse(url) ? addressOf(url) : {};
    const { client, peer } = this.fleet.cluster.ports;
    return this.fleet.hosts.find(
      ({ machine: { address, clientAddress = address } }) =>
        (host === address && port === peer) || (host === clientAddress && port === client),
    );
  }

  /** The machines to which the definition's etcd release still has to be copied. */
  get unstaged(): [Host, Installation][] {
    return [...this.installations].filter(
      ([host, { build }]) => this.fleet.installedOn(host).build !== build && !this.staged.has(host),
    );
  }

  /** Downloads the etcd tarballs that the machines need into the local cache, and returns their paths by checksum. */
  async downloadEtcd(): Promise<Map<string, string>> {
    const { fleet, io, unstaged } = this;
    const { release, downloadBaseUrl } = fleet.cluster.etcd;
    const files = new Map<string, string>();
    for (const [, { architecture, sha256 }] of unstaged) {
      const url = tarballUrl(release, architecture, downloadBaseUrl);
      if (!files.has(sha256)) files.set(sha256, (await downloadTarball({ release, url, sha256 }, io)).file);
    }
    return files;
  }

  /** Copies etcd to all machines that need it, before any member stops. */
  async stageEtcd(): Promise<void> {
    const { fleet, io, unstaged } = this;
    if (unstaged.length === 0) return;

    const files = await this.downloadEtcd();
    // From here on, `down` finds what is on the machines.
    await fleet.save();
    // Without the caller's `onStep`, a restore keeps the name of its own step.
    await withHeartbeat({ signal: io.signal, onLine: io.onLine }, async ({ onStep }) => {
      onStep?.("installing etcd");
      await Promise.all(
        unstaged.map(async ([host, { sha256 }]) => {
          io.onLine(`${host.label}: installing etcd ${fleet.cluster.etcd.release}`);
          await host.run([["stage", sha256, fleet.cluster.etcd.release]], files.get(sha256));
          this.staged.add(host);
        }),
      );
    });
  }

  async start(
    { member: name, kind }: Step,
    { existingCluster, withAllOthers = false, isProvenSound = false, timeoutMs }: StartOptions,
  ): Promise<void> {
    const { fleet } = this;
    const { onLine, signal } = this.io;
    const host = fleet.hosts.find(({ label }) => label === name)!;
    const installed = fleet.installedOn(host);
    const isFirst = kind === "create" || kind === "add";
    const start: Call = ["start_etcd", Math.ceil(timeoutMs / 1000), ...(isFirst ? ["first"] : [])];

    onLine(kind === "restart" ? `${name}: restarting` : `${name}: starting`);
    const install = this.installations.get(host)?.install(installed, existingCluster) ?? [];
    const skipCheck: Call[] = withAllOthers || isProvenSound ? [["skip_corrupt_check"]] : [];
    // If these failed after the stop, the member would stay stopped.
    const checks: Call[] = kind === "restart" ? [["protect_config"], ["require_room_to_restart"]] : [];
    // This is one call, so that a lost connection does not leave the member stopped.
    let result = await this.changeMember(host, ...checks, ["stop_etcd"], ...install, ...skipCheck, start);

    const attempts = kind === "add" ? JOIN_ATTEMPTS : 1;
    for (let attempt = 1; attempt < attempts && result["status"] === "1"; attempt += 1) {
      await pause(JOIN_RETRY_MS, signal);
      result = await this.changeMember(host, ["stop_etcd"], start);
    }

    if (result["status"] !== "0") throw this.startError(host, result, timeoutMs);
    onLine(`${name}: started`);
  }

  /** Runs calls that stop a member. If they fail, and etcd is not running afterwards, the error says so. */
  private async changeMember(host: Host, ...calls: readonly Call[]): Promise<Facts> {
    try {
      return await host.change(...calls);
    } catch (error) {
      if (error instanceof ExternalError && (await this.isKnownToBeStopped(host))) {
        error.message += `\n${host.label} stays stopped`;
      }
      throw error;
    }
  }

  private async isKnownToBeStopped(host: Host): Promise<boolean> {
    try {
      await this.fleet.inspect([host]);
      return !this.fleet.installedOn(host).isRunning;
    } catch {
      // After a lost connection, the machine completes the calls by itself.
      return false;
    }
  }

  private startError(host: Host, { status, log = "" }: Facts, timeoutMs: number): ExternalError {
    const { dataRelease } = this.fleet.installedOn(host);
    const errors = errorsIn(log);
    const what =
      status === TIMED_OUT
        ? `etcd has no leader after ${timeoutMs / 1000} s`
        : "etcd did not start, so the member is stopped";
    const message = `${host.label}: ${what}${errors.map((line) => `\n    ${line}`).join("")}`;

    const logs = this.fleet.wanted.includes(host)
      ? commandFor(`logs ${host.label}`)
      : `${host.connection.command} sudo journalctl -u etcd`;
    const remedy = `see \`${logs}\`; fix the cause or undo the change in the definition, then run the same command again`;

    const { release } = this.fleet.cluster.etcd;
    const wayForward = adviceForOldEntries(errors, release);
    if (wayForward !== undefined) return new ExternalError(message, { remedy: `${remedy}\n${wayForward}` });
    if (exitCauseIn(errors) === "removed") return new RemovedMemberError(message, { remedy });
    if (status === TIMED_OUT) return new ExternalError(message, { remedy: `${remedy}\n${WAIT_LONGER}` });
    const isDamaged = dataRelease === release && exitCauseIn(errors) === "damage";
    return new (isDamaged ? DamagedDataError : ExternalError)(message, { remedy });
  }

  /** Stops etcd on the cluster's reachable machines, and disables its service, so that a reboot does not start it. */
  async stopAll(onStopped: (host: Host) => void): Promise<void> {
    const { fleet } = this;
    await Promise.allSettled(fleet.running.map((host) => this.ensureRoute(host)));
    const leader = this.hostAt(await findLeader(this.endpoints, this.connection));
    const stop = (host: Host): Promise<void> => fleet.stop(host).then(() => onStopped(host));
    await stopLeaderLast(fleet.own, leader, (some) => allDone(some.map(stop)));
  }

  async setDataAside(memberName: string): Promise<void> {
    const host = this.fleet.own.find(({ label }) => label === memberName);
    if (host === undefined) return;
    const change = this.changeMember(host, ["set_data_aside"]);
    const { moved } = (await this.fleet.tolerateOnFormerHost(host, change)) ?? {};
    if (moved !== undefined) this.io.onLine(`${memberName}: stopped, and moved its data to ${moved}`);
  }

  /** Installs new certificates on running members. This needs no quorum, so it works even if the old ones expired. */
  async renewCertificates(): Promise<void> {
    for (const [host, pairs] of this.renewals) {
      await installPairs(host, pairs);
      this.io.onLine(`${host.label}: updated its certificates without a restart`);
      await this.fleet.inspect([host]);
    }
  }

  /**
   * The new certificates and keys to install on each running member. A certificate is included only if all running
   * members already trust its CA.
   */
  get renewals(): [Host, Pair[]][] {
    const { fleet } = this;
    const { running } = fleet;
    return [...this.installations].flatMap(([host, { member }]) => {
      if (!hasManagedPki(fleet.cluster) || !running.includes(host)) return [];
      const pairs = changedPairs(fleet, host, member.name, running).filter(({ isUsable }) => isUsable);
      return pairs.length === 0 ? [] : [[host, pairs]];
    });
  }

  /**
   * Finishes a deploy over SSH: applies file updates that need no etcd restart and, if there is a quorum, uninstalls
   * etcd from the machines of removed members.
   *
   * @param waiting postponed changes, e.g. restarts; their members are not updated
   */
  async finish(waiting: readonly Step[] = []): Promise<void> {
    const { fleet } = this;
    const { onLine } = this.io;
    for (const [host, installation] of this.installations) {
      const installed = fleet.installedOn(host);
      const outdated = installation.outdated(installed);
      // A member with a postponed change keeps its old files, so that the next `up` updates them.
      if (outdated === undefined || waiting.some(({ member }) => member === host.label)) continue;
      await host.change(...installation.refresh(installed));
      onLine(`${host.label}: updated its ${outdated} without a restart`);
    }
    if (!this.hasQuorum) return;

    const gone = fleet.former.filter((host) => !fleet.isRecordedMember(host));
    const lost = gone.filter((host) => !fleet.isOwn(host));
    for (const host of gone.filter((machine) => fleet.isOwn(machine))) {
      await fleet.tolerateOnFormerHost(host, fleet.uninstall(host, "set_data_aside").then(onLine));
      if (fleet.isOwn(host)) lost.push(host);
    }

    const installed = lost.filter((host) => host.failure !== undefined || fleet.isOwn(host));
    if (installed.length > 0) {
      const addresses = joinAnd(installed.map(({ machine }) => machine.address));
      onLine(
        `warning: etcd, its data and its keys remain on ${addresses}: see docs/ssh.md#clean-up-a-former-machine`,
      );
    }
    warnAboutKeys(fleet, [...this.emptied, ...lost], this.io);

    fleet.former = fleet.former.filter((host) => !gone.includes(host));
    await fleet.save();
  }
}
