import { DamagedDataError, type Machines, type StartOptions } from "../../changes/apply";
import type { Situation, Step } from "../../changes/compare";
import { askMembers, CATCH_UP_TIMEOUT_MS } from "../../changes/membership";
import { allDone, findLeader, stopLeaderLast } from "../../changes/stop-all";
import { addressOf, ClusterClient, pause, type UserCredentials } from "../../client";
import { initialCluster, quorum, type Architecture } from "../../cluster/cluster";
import { CLIENT_PORT, PEER_PORT } from "../../cluster/members";
import { ExternalError } from "../../errors";
import { MACHINE } from "../../rendering/machine-layout";
import { defaultCallTimeoutMs, type ListedMember } from "../../verification";
import { operatorTls } from "../local/machines";
import { isDamagedData } from "../local/process/exit";
import { errorsIn } from "../local/process/log-errors";
import { keepsTrust } from "../local/tls-paths";
import { isV2Refusal, v2RefusalRemedy } from "../local/v2-data";
import type { StepOptions } from "../target";
import { isDirectlyReachable } from "./connection";
import type { Fleet } from "./fleet";
import type { Facts, Host } from "./host";
import { Installation, wantedTrust } from "./installation";

interface SshMachinesOptions extends StepOptions {
  /** @default - nothing is installed */
  readonly architectures?: ReadonlyMap<Host, Architecture>;
  /** How long to wait for a member. */
  readonly timeoutMs: number;
  readonly user?: UserCredentials | undefined;
  /** Restart members even if the cluster seems to have no quorum. */
  readonly allowDowntime?: boolean | undefined;
}

/** Exit code of `timeout`. */
const TIMED_OUT = "124";
/** A new member exits if it asks a follower that has not applied the new member list yet. */
const JOIN_ATTEMPTS = 3;
const JOIN_RETRY_MS = 1000;

/** The members on machines that are reached over SSH. A member is identified by its address. */
export class SshMachines implements Machines {
  readonly installations: ReadonlyMap<Host, Installation>;
  /** Machines to which this run has copied etcd. */
  readonly staged = new Set<Host>();
  private readonly direct = new Set<Host>();
  /** Members' machines that were reinstalled or replaced at the same address. */
  private readonly emptied: readonly Host[];
  private hasQuorum = false;

  constructor(
    readonly fleet: Fleet,
    private readonly options: SshMachinesOptions,
  ) {
    const { cluster, wanted } = fleet;
    this.emptied = wanted.filter((host) => !fleet.isOwn(host) && this.isRecordedMember(host));
    this.installations = new Map(
      wanted.flatMap((host, index) => {
        const architecture = options.architectures?.get(host);
        return architecture === undefined
          ? []
          : [[host, new Installation(cluster, cluster.members[index]!, architecture)]];
      }),
    );
  }

  get connection(): Machines["connection"] {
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
    const { fleet } = this;
    const scheme = fleet.cluster.tls === undefined ? "http" : "https";
    return fleet.own.flatMap((host) =>
      fleet.installedOn(host).isRunning ? [`${scheme}://${host.machine.address}:${CLIENT_PORT}`] : [],
    );
  }

  async withClient<T>(use: (client: ClusterClient) => Promise<T>): Promise<T> {
    const client = ClusterClient.open({
      ...this.connection,
      endpoints: this.endpoints,
      callTimeoutMs: defaultCallTimeoutMs,
    });
    try {
      return await use(client);
    } finally {
      client.close();
    }
  }

  async observe(): Promise<Situation> {
    await this.fleet.inspect();
    const situation = await this.situation();
    if (situation.hasQuorum) await this.fleet.save({ members: situation.listed });
    return situation;
  }

  /** Asks the members that were running when the machines were last inspected. Changes nothing. */
  async situation(): Promise<Situation> {
    const { fleet } = this;
    const running = fleet.own.filter((host) => fleet.installedOn(host).isRunning);
    await Promise.all(running.map((host) => this.findWay(host)));
    const known = await askMembers(this.endpoints, this.connection);
    for (const {
      label,
      connection: { tunnelFailure },
    } of running.filter((host) => !this.direct.has(host)))
      if (tunnelFailure !== undefined && tunnelFailure.kind !== "refused")
        throw new ExternalError(`${label}: ${tunnelFailure.message}`, tunnelFailure);
    const listed = (known?.listed ?? this.recordedMembers()).map((member) => this.identify(member));
    const voters = listed.filter(({ isLearner }) => !isLearner);
    const elsewhere = voters.filter(({ peerUrls }) => this.hostAt(peerUrls[0]) === undefined);
    this.hasQuorum = known !== undefined && known.followers + elsewhere.length >= quorum(voters.length);
    const trust = wantedTrust(fleet.cluster);
    return {
      wanted: [...this.installations.values()].map(({ member: { name, peerUrl }, settings }) => ({
        name,
        peerUrl,
        settings,
      })),
      actual: fleet.hosts.map((host) => {
        const { isRunning, data, settings } = fleet.installedOn(host);
        const peerUrl = listed.find(({ peerUrls }) => this.hostAt(peerUrls[0]) === host)?.peerUrls[0];
        return { name: host.label, peerUrl, isRunning, data, settings };
      }),
      listed,
      hasQuorum: this.hasQuorum,
      leaderId: this.hasQuorum ? known?.leaderId : undefined,
      learners: fleet.cluster.learners,
      mustRestartTogether:
        trust !== undefined &&
        running.some((host) => !keepsTrust(fleet.installedOn(host).trust ?? trust, trust)),
    };
  }

  private async findWay(host: Host): Promise<void> {
    if (this.direct.has(host) || host.connection.tunnel !== undefined) return;
    if (await isDirectlyReachable(host.machine)) this.direct.add(host);
    else await host.connection.openTunnel();
  }

  /** If the first deploy was interrupted, the members may have formed the cluster after that. */
  private recordedMembers(): readonly ListedMember[] {
    const { fleet } = this;
    if (fleet.record.members.length > 0) return fleet.record.members;
    const wasReady = fleet.own
      .map((host) => fleet.installedOn(host))
      .find(({ dataRelease }) => dataRelease !== undefined);
    return (wasReady?.variables.get("ETCD_INITIAL_CLUSTER")?.split(",") ?? []).map((entry) => {
      const [name = "", peerUrl = ""] = entry.split("=");
      return { id: name, name, peerUrls: [peerUrl], clientUrls: [], isLearner: false };
    });
  }

  /**
   * Names an entry after the machine at its address. It counts as started even if etcd has not published it: it may
   * have voted, so it must not start without data again.
   */
  private identify(member: ListedMember): ListedMember {
    const [peerUrl = ""] = member.peerUrls;
    const host = this.hostAt(peerUrl);
    if (host === undefined || (member.name === "" && this.fleet.installedOn(host).data !== "kept"))
      return member;
    return { ...member, name: host.label, clientUrls: [peerUrl.replace(/\d+$/, String(CLIENT_PORT))] };
  }

  private hostAt(url = ""): Host | undefined {
    const { host, port = 0 } = URL.canParse(url) ? addressOf(url) : {};
    return this.fleet.hosts.find(
      ({ machine }) => machine.address === host && [CLIENT_PORT, PEER_PORT].includes(port),
    );
  }

  async start(
    { member: name, kind }: Step,
    { existingCluster, withAllOthers = false }: StartOptions = {},
  ): Promise<void> {
    const { fleet } = this;
    const { onLine, signal, allowDowntime = false } = this.options;
    if (kind === "restart" && !this.hasQuorum && !allowDowntime)
      throw new ExternalError(`${name} is not restarted, because no quorum responds`, {
        remedy: "see `cdktf-etcd verify`; if the cluster is down anyway, use --allow-downtime",
      });
    const host = fleet.hosts.find(({ label }) => label === name)!;
    const installed = fleet.installedOn(host);
    // The members were changed after a first deploy in which they never had a quorum.
    if (
      kind === "create" &&
      installed.data === "kept" &&
      installed.variables.get("ETCD_INITIAL_CLUSTER") !== initialCluster(fleet.cluster.members)
    )
      await this.setDataAside(name);
    const timeoutMs = Math.max(this.options.timeoutMs, kind === "add" ? CATCH_UP_TIMEOUT_MS : 0);
    const start = [
      "start_etcd",
      Math.ceil(timeoutMs / 1000),
      ...(kind === "create" || kind === "add" ? ["first"] : []),
    ];
    onLine(`${name}: ${kind === "restart" ? "restarting" : "starting"}`);
    // One call, so that a lost connection does not leave the member stopped.
    const install = this.installations.get(host)?.install(installed, existingCluster) ?? [];
    let result = await host.change(
      ["stop_etcd"],
      ...install,
      ...(withAllOthers ? [["skip_corrupt_check"]] : []),
      start,
    );
    for (
      let attempt = 1;
      kind === "add" && attempt < JOIN_ATTEMPTS && result["status"] === "1";
      attempt += 1
    ) {
      await pause(JOIN_RETRY_MS, signal);
      result = await host.change(["stop_etcd"], start);
    }
    if (result["status"] !== "0") throw this.startError(host, result, timeoutMs);
    onLine(`${name}: started`);
  }

  private startError(host: Host, { status, log = "" }: Facts, timeoutMs: number): ExternalError {
    const { dataRelease } = this.fleet.installedOn(host);
    const errors = errorsIn(log);
    const what =
      status === TIMED_OUT ? `etcd has no leader after ${timeoutMs / 1000} s` : "etcd did not start";
    const message = `${host.label}: ${what}${errors.map((line) => `\n    ${line}`).join("")}`;
    if (isV2Refusal(errors))
      return new ExternalError(message, { remedy: v2RefusalRemedy(dataRelease ?? "3.5") });
    const remedy = `see \`${host.connection.command} sudo journalctl -u etcd\`; fix the cause or undo the change in the definition, then run the same command again`;
    const isDamaged =
      status !== TIMED_OUT && dataRelease === this.fleet.cluster.etcd.release && isDamagedData(errors);
    return new (isDamaged ? DamagedDataError : ExternalError)(message, { remedy });
  }

  /** Stops all members, so that they stay stopped after a reboot. */
  async stopAll(onStopped: (host: Host) => void): Promise<Facts[]> {
    const { fleet } = this;
    const running = fleet.own.filter((host) => fleet.installedOn(host).isRunning);
    await Promise.allSettled(running.map((host) => this.findWay(host)));
    const leader = this.hostAt(await findLeader(this.endpoints, this.connection));
    const stop = async (host: Host): Promise<Facts> => {
      const facts = await fleet.stop(host);
      onStopped(host);
      return facts;
    };
    return stopLeaderLast(fleet.own, leader, (some) => allDone(some.map(stop)));
  }

  /** {@link start} and {@link setDataAside} stop the member. */
  stop(): Promise<void> {
    return Promise.resolve();
  }

  async setDataAside(memberName: string): Promise<void> {
    const host = this.fleet.own.find(({ label }) => label === memberName);
    if (host === undefined) return;
    const { moved } = (await this.fleet.unlessBroken(host, host.change(["set_data_aside"]))) ?? {};
    if (moved !== undefined) this.options.onLine(`${memberName}: stopped, and moved its data to ${moved}`);
  }

  /** When all steps are done: installs what needs no restart, and cleans up former machines. */
  async finish(): Promise<void> {
    const { fleet } = this;
    const { onLine } = this.options;
    for (const [host, installation] of this.installations) {
      const calls = installation.refresh(fleet.installedOn(host));
      if (calls.length === 0) continue;
      await host.change(...calls);
      onLine(
        `${host.label}: updated its ${calls[0]?.[0] === "put_tls" ? "certificates" : "files"} without a restart`,
      );
    }
    if (!this.hasQuorum) return;
    const gone = fleet.former.filter((host) => !this.isRecordedMember(host));
    const reachable = gone.filter((host) => fleet.isOwn(host));
    for (const host of gone) {
      if (fleet.own.includes(host)) {
        await fleet.unlessBroken(host, fleet.uninstall(host, "set_data_aside"));
        onLine(
          fleet.own.includes(host)
            ? `warning: ${host.label} keeps its data and private keys: cannot uninstall etcd`
            : `${host.label}: uninstalled etcd, and kept its data in ${MACHINE.mountPoint}`,
        );
      } else if (host.failure !== undefined)
        onLine(`warning: ${host.label} keeps its data and private keys: ${host.failure.message}`);
    }
    this.warnAboutKeys([
      ...this.emptied,
      ...gone.filter((host) => fleet.isOwn(host) || !reachable.includes(host)),
    ]);
    fleet.former = fleet.former.filter((host) => !gone.includes(host));
    await fleet.save();
  }

  private isRecordedMember(host: Host): boolean {
    return this.fleet.record.members.some(({ peerUrls }) => this.hostAt(peerUrls[0]) === host);
  }

  /** Certificates are not revoked, and etcd cannot distinguish the old and the new one of a member. */
  private warnAboutKeys(lost: readonly Host[]): void {
    const { tls, members } = this.fleet.cluster;
    if (tls === undefined || lost.length === 0) return;
    const { onLine } = this.options;
    for (const {
      machine: { name, address },
    } of lost) {
      const role = members.some((member) => member.name === name)
        ? " (with authentication, the role root)"
        : "";
      onLine(
        `warning: the key of the old machine of ${name} (${address}) keeps its access${role} until its certificate expires`,
      );
    }
    const remedy =
      tls.pkiFolder === undefined
        ? "replace your CAs and all certificates, and run `cdktf-etcd roll --all`"
        : "run `cdktf-etcd pki rotate-ca --target ssh` three times";
    onLine(`  if a machine or its disk may be in the wrong hands, ${remedy}`);
  }
}
