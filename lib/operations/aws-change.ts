import { dirname, join } from "node:path";
import { applyChanges } from "../changes/apply";
import { compare, type Step, type StepKind } from "../changes/compare";
import { ChangeLock } from "../changes/lock";
import { untilAccepted } from "../changes/membership";
import { saveSnapshot } from "../changes/snapshot";
import type { UserCredentials } from "../client";
import { failureTolerance, quorum } from "../cluster/cluster";
import { minorVersion } from "../cluster/etcd-release";
import type { ClusterOutputs } from "../cluster/outputs";
import { ExternalError, UsageError } from "../errors";
import { joinAnd } from "../messages";
import { protectFolder } from "../private-folder";
import { AwsMachines } from "../targets/aws/machines";
import { plannedMembers, type PlannedMembers, type PlannedOutput } from "../targets/aws/planned-members";
import { REMOVES_MEMBERS_VARIABLE } from "../targets/deploy-variables";
import { snapshotsDirOf, stateDirOf } from "../targets/local/cluster-record";
import { timestamp } from "../targets/local/process/member-folder";
import type { StepOptions } from "../targets/target";
import type { Plan, Terraform } from "../terraform/terraform";
import { cancelUnfinishedRestore } from "./aws-backups";
import { AwsAccess } from "./connection/aws-access";
import { memberUsers } from "./connection/cluster-endpoints";
import { outputsFrom } from "./deployed";
import { deleteMemberUsers, ensureMemberUsers } from "./member-users";
import { selectMembers } from "./options";
import { selectCluster } from "./outputs-file";

export interface AwsChangeOptions extends StepOptions {
  readonly terraform: Terraform;
  /** Selects one of several clusters in the stack. @default - its only cluster */
  readonly clusterName?: string | undefined;
  /** Whether the user's own app has synthesized the stack. @default false */
  readonly isOwnStack?: boolean;
  /** Members whose instances are replaced even if they are up to date. @default - none */
  readonly restart?: readonly string[] | "all" | undefined;
  /** How long to wait for a member. */
  readonly timeoutMs: number;
  readonly user: UserCredentials | undefined;
  readonly allowDowntime?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
  /** `cdktf-etcd roll` with the options for this cluster, for advice. */
  readonly rollCommand: string;
}

const ALLOW_REMOVALS = `-var=${REMOVES_MEMBERS_VARIABLE}=true`;

/** A planned change of a deployed cluster on AWS: Terraform's plan, and the steps for the members. */
export class AwsChange {
  private constructor(
    readonly plan: Plan,
    readonly steps: readonly Step[],
    readonly planned: PlannedMembers,
    readonly access: AwsAccess,
    private readonly machines: AwsMachines,
    private readonly options: AwsChangeOptions & { readonly lock: ChangeLock },
  ) {}

  /**
   * Plans the change. The cluster is locked until `use` has settled.
   *
   * @returns undefined if the cluster is not deployed
   * @throws {UsageError} if the change would harm the cluster
   * @throws {ExternalError} if the plan fails, or another run is changing the cluster
   */
  static async with<T>(
    options: AwsChangeOptions,
    use: (change: AwsChange) => Promise<T>,
  ): Promise<T | undefined> {
    const { terraform, clusterName, restart = [], dryRun = false } = options;
    const select = (json: unknown): object | undefined =>
      selectCluster(json, clusterName, "the stack", (name) => `--stack ${name}=FOLDER`);
    const readOutputs = async (): Promise<ClusterOutputs | undefined> => {
      const value = select(await terraform.outputs());
      return value && outputsFrom(value, "the Terraform state");
    };
    const deployed = await readOutputs();
    if (deployed === undefined) return undefined;
    if (!dryRun) await cancelUnfinishedRestore(deployed, options);
    const access = new AwsAccess(deployed, { ...options, readOutputs });
    const lock = new ChangeLock({ ...options, withClient: access.withClient });
    try {
      await access.connect();
      if (access.isReachable && !dryRun) await lock.hold();
      const plan = await terraform.plan([ALLOW_REMOVALS]);
      const json = await terraform.planJson();
      const after = Object.entries(json.output_changes ?? {}).map(([name, one]) => [
        name,
        { value: one.after },
      ]);
      const output = select(Object.fromEntries(after)) as PlannedOutput | undefined;
      if (output?.name !== deployed.name)
        throw new UsageError(`cluster ${deployed.name} is deployed, but is no longer in the stack`);
      const planned = plannedMembers(json, output);
      const requested = selectMembers(output, restart);
      const machines = new AwsMachines(planned, { ...options, access, lock, requested });
      const steps = compare(access.isReachable ? await machines.examine() : machines.assume());
      return await use(new AwsChange(plan, steps, planned, access, machines, { ...options, lock }));
    } finally {
      await lock.release();
      await access.close();
    }
  }

  describe(step: Step): string {
    return this.machines.describe(step);
  }

  /** What to do if the members cannot be reached. */
  get accessAdvice(): string {
    const { sessionManager = false } = this.access.outputs.aws ?? {};
    return `run \`${this.options.rollCommand}\` on a machine that can reach them${sessionManager ? "" : ", or set aws.sessionManager: true"}`;
  }

  /** @throws {UsageError} if instances have to be replaced, and the user has not allowed this */
  checkReplacements(): void {
    const { wanted, staying } = this.planned;
    const names = this.machines.outdated.map(({ name }) => name);
    if (staying.some(({ member, isProtected }) => isProtected && names.includes(member)))
      throw new UsageError(`termination protection prevents replacing the instance of ${joinAnd(names)}`, {
        remedy: "set aws.terminationProtection: false for this change, and turn it on again afterwards",
      });
    if (names.length > 0 && failureTolerance(wanted.length) === 0 && this.options.allowDowntime !== true)
      throw new UsageError(
        `${joinAnd(names)} is the only member, so the cluster is down for minutes while its instance is replaced`,
        { remedy: "to accept this, run the same command with --allow-downtime" },
      );
  }

  /** @throws {ExternalError} if members have to leave the cluster, and cannot be reached */
  checkRemovals(): void {
    const { leaving } = this.planned;
    if (this.access.isReachable || leaving.every(({ guard }) => guard === undefined)) return;
    throw new ExternalError(
      `cannot remove ${joinAnd(leaving.map(({ name }) => name))}: the members are not reachable; nothing was changed`,
      { remedy: `first ${this.accessAdvice}` },
    );
  }

  /** Removes the members that are no longer defined from etcd's member list. */
  async removeMembers(): Promise<void> {
    if (this.planned.leaving.length === 0 || !this.access.isReachable) return;
    const { hasQuorum, listed, wanted } = await this.machines.observe();
    if (!hasQuorum)
      throw new ExternalError(
        "the members have no quorum, so none of them can be removed; nothing was changed",
        {
          remedy: "put the removed members back in the definition, and repair the cluster first",
        },
      );
    const voters = listed.filter(({ isLearner }) => !isLearner);
    const remaining = voters.filter(({ name }) => !this.planned.leaving.some((one) => one.name === name));
    if (remaining.length < quorum(Math.min(voters.length, wanted.length)))
      throw new ExternalError(
        "too few of the remaining members have joined the cluster; nothing was changed",
        {
          remedy: `put the removed members back in the definition, and first run \`${this.options.rollCommand}\``,
        },
      );
    const { outputs, withClient } = this.access;
    const users = memberUsers(outputs, outputs.tls, this.planned.leaving);
    await this.carryOut("remove");
    if (users !== undefined)
      await untilAccepted("delete the users of the removed members", this.options, () =>
        withClient((client) => deleteMemberUsers(client, users, this.options.signal)),
      );
  }

  /** Stops the instances of removed members. Terraform does this when it detaches their volumes. */
  async stopRemoved(): Promise<void> {
    const { terraform } = this.options;
    const targets = this.planned.leaving.flatMap(({ guard }) => guard ?? []);
    if (targets.length === 0) return;
    const { resources } = await terraform.plan([ALLOW_REMOVALS, ...targets.map((one) => `-target=${one}`)]);
    const others = resources.map(({ address }) => address).filter((address) => !targets.includes(address));
    if (others.length > 0)
      throw new ExternalError(`stopping the removed members would also change ${joinAnd(others)}`, {
        remedy: "undo the other changes until the members are removed",
      });
    await terraform.apply();
    // A machine that was waiting to join may have added itself in the meantime.
    await this.carryOut("remove");
  }

  /** Applies Terraform's plan. {@link removeMembers} must have run. */
  async applyPlan(): Promise<void> {
    if (!this.plan.hasChanges) return;
    if (this.access.isReachable) await this.options.lock.hold();
    await this.options.terraform.apply();
    await this.access.reconnect();
  }

  /** Promotes new members and replaces outdated instances, one at a time. */
  async changeMembers(): Promise<void> {
    const { access, machines, options } = this;
    this.checkReplacements();
    const line = (settings: Readonly<Record<string, string>>): string =>
      minorVersion(settings["etcd.release"] ?? "");
    const isUpgrade = machines.outdated.some((one) => line(one.settings) !== line(one.actualSettings));
    const { hasQuorum } = await machines.observe();
    const users = memberUsers(access.outputs, access.outputs.tls, this.planned.wanted);
    if (hasQuorum && users !== undefined) {
      const granted = await untilAccepted("create the users of the members", options, () =>
        access.withClient((client) => ensureMemberUsers(client, users, options.signal)),
      );
      for (const name of granted ?? [])
        options.onLine(`${name}: created its user with the role root, which it needs to join`);
    }
    if (hasQuorum && isUpgrade) {
      const stateDir = stateDirOf(access.outputs.name);
      const file = join(snapshotsDirOf(stateDir), `aws-${timestamp()}.db`);
      protectFolder(dirname(stateDir));
      options.onLine(`saving a snapshot: ${file}`);
      await access.withClient((client) => saveSnapshot(client, file, options.signal));
    }
    await this.carryOut();
  }

  private async carryOut(only?: StepKind): Promise<void> {
    const { signal, onLine, timeoutMs, lock } = this.options;
    const { corruption } = this.machines;
    await applyChanges(this.machines, { signal, onLine, timeoutMs, lock, only, corruption });
  }
}
