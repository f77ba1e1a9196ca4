import { isDeepStrictEqual } from "node:util";
import { membershipOf, placeholderMember, type ClusterState } from "../../changes/cluster-state";
import { describeStep, isCorrupt, planSteps, type Step } from "../../changes/compare";
import { etcdApi, type EtcdApi } from "../../changes/etcd-api";
import { LostDataError, StateChangedError } from "../../changes/machines";
import type { Machines, StartOptions } from "../../changes/machines";
import { askMembers, rootRoleRemedy } from "../../changes/membership";
import { WAIT_LONGER } from "../../changes/time-limit";
import { isAboutUser, isTimeout } from "../../client";
import type { ListedMember } from "../../client/member-status";
import type { ClusterOutputs } from "../../cluster/outputs";
import { commandFor, lostDataAdvice } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import { pause } from "../../common/poll";
import type { Progress } from "../../common/print";
import { humanizeDuration } from "../../common/time";
import { status, type EndpointStatus } from "../../verification";
import type { OpenOptions } from "../target";
import type { AwsAccess } from "./access";
import { consoleCommand } from "./deployed";
import { refuseOtherChanges, type PlannedMember, type PlannedMembers } from "./planned-members";
import type { Stack } from "./run-terraform";
import { RUN_AGAIN } from "./session-manager/failure";

interface AwsMachinesOptions extends Pick<Stack, "terraform">, Pick<OpenOptions, "allowDowntime"> {
  readonly access: AwsAccess;
  readonly checkLock: () => Promise<void>;
  /** Names of members whose instances are replaced even if they are up to date. */
  readonly requested: readonly string[];
}

/** How long a started member must stay healthy before the rollout continues. The value is from Vault's autopilot. */
const STABLE_MS = 10_000;
const POLL_MS = 1000;
/** Estimated time to replace an EC2 instance. Progress messages use it until a replacement has been timed. */
const TYPICAL_REPLACEMENT_MS = 180_000;

/**
 * Observes and restarts the members of a cluster on AWS. A restart replaces the member's EC2 instance with Terraform,
 * and keeps its IP address and data volume.
 */
export class AwsMachines implements Machines {
  readonly etcd: EtcdApi;
  /** Names of the corrupt members. */
  private corrupt: readonly string[] = [];
  /** Names of the members whose instances this run has replaced. */
  private readonly replaced = new Set<string>();
  /** Names of the members whose instances have yet to be replaced, even if they are up to date. */
  private readonly requested: Set<string>;
  /** The members as listed in the Terraform outputs before this command changed anything. */
  private readonly deployed: ClusterOutputs["members"];
  private listed: readonly ListedMember[];
  private rows: readonly EndpointStatus[] = [];
  /** Promise chain that replaces EC2 instances one after another, because only one Terraform may run at a time. */
  private queue: Promise<unknown> = Promise.resolve();
  private replacementMs = TYPICAL_REPLACEMENT_MS;

  constructor(
    private readonly planned: PlannedMembers,
    private readonly options: AwsMachinesOptions,
    private readonly io: Progress,
  ) {
    this.etcd = etcdApi(() => options.access.connection, io);
    this.requested = new Set(options.requested);
    this.deployed = options.access.outputs.members;
    this.listed = this.deployed.map(({ name, peerUrl, endpoint }) => ({
      ...placeholderMember(name, peerUrl),
      clientUrls: [endpoint],
    }));
  }

  checkLock(): Promise<void> {
    return this.options.checkLock();
  }

  save(): void {
    // Terraform's state has the members.
  }

  stop(): void {
    // Terraform stops an instance when it replaces or destroys it.
  }

  setDataAside(): void {
    // The next instance of a removed member does this when it boots.
  }

  async observe(): Promise<ClusterState> {
    const rows = (this.rows = await status(this.options.access.connection));
    const denied = rows.find(({ problem }) => isAboutUser(problem?.kind))?.problem;
    if (denied !== undefined && rows.every((row) => row.status === undefined)) {
      throw new ExternalError(denied.message, { remedy: rootRoleRemedy() });
    }

    const endpoints = rows.flatMap((row) => (row.status === undefined ? [] : row.endpoint));
    const answer = await askMembers(endpoints, this.options.access.connection);
    const clusterState = this.assume((name) => this.responds(name));
    // No list is saved here. The one from Terraform lacks the IDs and learners, so any answer is better.
    const membership = membershipOf(clusterState.actual, answer, answer?.listed ?? this.listed);
    this.listed = membership.listed;
    return { ...clusterState, ...membership };
  }

  /** Derives the cluster state from Terraform's plan, without asking the members. Assumes that there is a quorum. */
  assume(isRunning: (name: string) => boolean = () => true): ClusterState {
    const { wanted, leaving, learners } = this.planned;
    const deployed = (name: string) => this.deployed.find((member) => member.name === name);
    const machines = [
      ...wanted.map(({ name, settings, actualSettings }) => ({
        name,
        settings: this.replaced.has(name) ? settings : actualSettings,
      })),
      ...leaving.map(({ name }) => ({
        name,
        settings: deployed(name)?.aws?.settings ?? {},
        peerUrl: deployed(name)?.peerUrl,
      })),
    ];

    return {
      wanted,
      actual: machines.map(({ name, ...machine }) => ({
        ...machine,
        name,
        isRunning: isRunning(name),
        // A member that has lost its data rejoins by itself.
        data: "kept",
        dataRelease: this.rowOf(name)?.status?.version ?? deployed(name)?.aws?.settings?.["etcd.release"],
      })),
      listed: this.listed,
      hasQuorum: true,
      learners,
      restart: new Set(this.requested),
    };
  }

  /** Asks for new instances for these members, even if this run has already replaced them. */
  request(names: readonly string[]): void {
    for (const name of names) this.requested.add(name);
  }

  /** Remembers which members have corrupt data, so that this command later replaces their EC2 instances. */
  noteCorruption(clusterState: ClusterState): void {
    // A corrupt member is removed from etcd first, so its new instance moves the old data aside when it boots.
    this.corrupt = clusterState.listed.flatMap((member) =>
      isCorrupt(member, clusterState) ? member.name : [],
    );
  }

  /**
   * The members whose EC2 instances this command has yet to replace. The possible reasons are a changed configuration,
   * corrupt data, a stopped instance, or a request from the user.
   */
  get outdated(): readonly PlannedMember[] {
    return this.planned.wanted.filter(({ name, settings, actualSettings }) => {
      if (this.requested.has(name)) return true;
      if (this.replaced.has(name)) return false;
      return (
        !isDeepStrictEqual(settings, actualSettings) || this.corrupt.includes(name) || this.isStopped(name)
      );
    });
  }

  describe(step: Step): string {
    if (this.outdated.some(({ name }) => name === step.member)) {
      return `${step.member}: replace its instance, ${step.reason}`;
    }
    return step.kind === "start" ? `${step.member}: wait for it, ${step.reason}` : describeStep(step);
  }

  async start(step: Step, { timeoutMs }: StartOptions): Promise<void> {
    const { member: name } = step;
    const began = performance.now();
    const isReplaced = await this.replaceIfOutdated(step);
    if (step.kind === "restart" && !isReplaced) throw new StateChangedError();

    let healthySince = Infinity;
    await this.waitFor(name, "is healthy", timeoutMs, () => {
      if (this.rowOf(name)?.problem?.kind === "learner") return true;
      const hasLeader = this.rowOf(name)?.status?.leaderId !== undefined;
      healthySince = hasLeader ? Math.min(healthySince, performance.now()) : Infinity;
      return performance.now() - healthySince >= STABLE_MS;
    });

    if (isReplaced) this.replacementMs = performance.now() - began;
    this.io.onLine(`${name}: healthy after ${humanizeDuration(performance.now() - began)}`);
  }

  async untilJoined(step: Step, timeoutMs: number): Promise<void> {
    const hasStarted = (name: string): boolean =>
      this.listed.some((member) => member.name === name) && this.responds(name);
    if (hasStarted(step.member)) return;

    await this.replaceIfOutdated(step);
    await this.waitFor(step.member, "has joined the cluster", timeoutMs, (clusterState) => {
      if (hasStarted(step.member)) return true;
      // etcd allows one learner at a time, and another new member may be first.
      if (planSteps(clusterState)[0]?.member !== step.member) throw new StateChangedError();
      return false;
    });
  }

  /**
   * Replaces a member's EC2 instance if it is outdated. Waits for earlier replacements to finish first.
   *
   * @returns false if the instance is up to date, or cannot be replaced safely now
   */
  private replaceIfOutdated(step: Step): Promise<boolean> {
    const member = this.outdated.find(({ name }) => name === step.member);
    if (member === undefined) return Promise.resolve(false);
    const result = this.queue.then(() => this.replace(member, step));
    this.queue = result;
    return result;
  }

  private async replace({ name, resource }: PlannedMember, step: Step): Promise<boolean> {
    const { terraform, access } = this.options;
    const { onLine } = this.io;
    const isSafe = async (): Promise<boolean> => {
      const clusterState = await this.observe();
      if (this.canSpare(step, clusterState)) return true;
      onLine(
        clusterState.hasQuorum
          ? `${name}: not replaced yet, because the health of the members has changed`
          : `${name}: not replaced, because no quorum responds; if the cluster is down anyway, use --allow-downtime`,
      );
      return false;
    };
    if (!(await isSafe())) return false;

    const done = this.replaced.size;
    const left = this.outdated.length;
    const minutes = Math.ceil((left * this.replacementMs) / 60_000);
    onLine(`${name}: replacing its instance (${done + 1} of ${done + left}, about ${minutes} min left)`);

    // Without a refresh, the plan cannot contain changes that the user has not seen.
    const { resources } = await terraform.plan([`-replace=${resource}`, "-refresh=false"]);
    refuseOtherChanges(resources, resource);

    await this.checkLock();
    // A plan takes long enough for another member to fail.
    if (!(await isSafe())) return false;
    await terraform.apply();
    this.replaced.add(name);
    this.requested.delete(name);
    await access.reconnect();
    return true;
  }

  /** Whether the cluster's current health allows stopping this member's EC2 instance in order to replace it. */
  private canSpare({ member, kind }: Step, { hasQuorum, listed, actual }: ClusterState): boolean {
    const others = listed.filter(({ name, isLearner }) => name !== member && !isLearner);
    // The checks below protect the quorum. That is impossible for the only voter, and needless for a stopped instance.
    if (others.length === 0 || this.isStopped(member)) return true;
    // From here, a firewall that rejects connections looks like members that are down.
    if (!hasQuorum) return this.options.allowDowntime === true;

    if (kind === "restart") {
      return actual.every(
        (machine) => machine.isRunning || !others.some(({ name }) => name === machine.name),
      );
    }
    return !this.responds(member) || !listed.some(({ name }) => name === member);
  }

  /**
   * Polls the cluster until `isReached` returns true, and prints the progress of member `name`. Throws on timeout.
   *
   * @param goal the awaited condition, as text for messages, e.g. `is healthy`
   */
  private async waitFor(
    name: string,
    goal: string,
    timeoutMs: number,
    isReached: (clusterState: ClusterState) => boolean,
  ): Promise<void> {
    const { signal, onLine } = this.io;
    const until = performance.now() + timeoutMs;
    let reported: string | undefined;

    for (;;) {
      const clusterState = await this.observe();
      if (isReached(clusterState)) return;

      const row = this.rowOf(name);
      const problem =
        row?.problem?.message ?? (row?.status?.leaderId === undefined ? "no leader" : undefined);
      const state = problem ?? `etcd responds, and must do so for ${STABLE_MS / 1000} s`;
      if (state !== reported) onLine(`${name}: waiting until it ${goal} (${state})`);
      reported = state;

      if (performance.now() > until + (problem === undefined ? 2 * STABLE_MS : 0)) {
        const message = `timed out after ${humanizeDuration(timeoutMs)} waiting until ${name} ${goal}: ${state}`;
        throw this.timeoutError(name, message, clusterState);
      }
      await pause(POLL_MS, signal);
      signal.throwIfAborted();
    }
  }

  /** Creates the error, with troubleshooting advice, for a member that did not become ready in time. */
  private timeoutError(name: string, message: string, clusterState: ClusterState): ExternalError {
    const { hasQuorum, listed, wanted, actual } = clusterState;
    // Without a quorum, several members time out together, and share this remedy.
    const isAffected = (member: string): boolean => member === name || (!hasQuorum && !this.responds(member));
    const names = actual.map((member) => member.name).filter(isAffected);
    const isDown = this.rows.every(({ problem }) => problem?.kind === "refused");

    const lines = [
      ...(names.some((member) => this.hasTimedOutInTunnel(member)) ? [RUN_AGAIN] : []),
      ...names.map((member) => `to see why, run: ${consoleCommand(this.options.access.outputs, member)}`),
      ...(isDown ? [lostDataAdvice()] : []),
      WAIT_LONGER,
      "fix the cause or undo the change in the definition, then run the same command again",
    ];

    // A removal needs a quorum. Without one, the members' IDs may not be known either.
    if (hasQuorum && listed.length > 2) {
      for (const { id } of listed.filter((member) => member.name === name)) {
        lines.push(`if its data is damaged, remove the member: ${commandFor("etcdctl")} member remove ${id}`);
      }
    }

    const downtime = wanted.length < 3 ? " --allow-downtime" : "";
    for (const member of names) {
      const roll = `${commandFor("roll")} ${member}${downtime}`;
      lines.push(`if the machine is broken or the member was removed, replace the instance: ${roll}`);
    }
    if (hasQuorum) return new ExternalError(message, { remedy: lines.join("\n") });

    // The members' disks cannot be read from here, so lost data is a possible cause of the missing quorum.
    lines.push("only if the data is damaged, and the cluster has no quorum without it:");
    return new LostDataError(message, { remedy: lines.join("\n") });
  }

  /** Whether the member answered the last status request. A "not supported for learner" error counts as an answer. */
  private responds(name: string): boolean {
    const row = this.rowOf(name);
    // Learners do not accept logins, so even a healthy one can reject the request.
    return row?.status !== undefined || row?.problem?.kind === "learner";
  }

  /** Whether the last status request to the member went through Session Manager, and timed out. */
  private hasTimedOutInTunnel(name: string): boolean {
    const { endpoint = "", problem } = this.rowOf(name) ?? {};
    return isTimeout(problem?.kind) && this.options.access.connection.connectTo?.(endpoint) !== undefined;
  }

  private isStopped(name: string): boolean {
    if (this.replaced.has(name)) return false;
    return this.planned.staying.some(({ member, isStopped }) => member === name && isStopped);
  }

  private rowOf(name: string): EndpointStatus | undefined {
    return this.rows.find(({ member }) => member === name);
  }
}
