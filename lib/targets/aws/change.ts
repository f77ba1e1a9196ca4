import { applyChanges } from "../../changes/apply";
import { compare, type Step } from "../../changes/compare";
import { memberUsers } from "../../changes/member-users";
import { votersOf, type Situation } from "../../changes/situation";
import { failureTolerance, quorum } from "../../cluster/cluster";
import { ExternalError, UsageError } from "../../common/errors";
import { counted, joinAnd } from "../../common/messages";
import { REMOVES_MEMBERS_VARIABLE } from "../../terraform/deploy-variables";
import type { Plan } from "../../terraform/terraform";
import type { OpenOptions, Preparation, SurveyRequest } from "../target";
import type { AwsAccess } from "./access";
import type { AwsMachines } from "./machines";
import { infrastructureChanges, refuseExchange, type PlannedMembers } from "./planned-members";
import type { Stack } from "./run-terraform";

interface AwsChangeOptions extends OpenOptions, Stack, SurveyRequest {
  readonly access: AwsAccess;
  /** Whether this run changes the members. Otherwise, it only does Terraform's part. */
  readonly changesMembers: boolean;
  /** What to do if the members cannot be reached. */
  readonly accessAdvice: string;
}

export const ALLOW_REMOVALS = `-var=${REMOVES_MEMBERS_VARIABLE}=true`;

/** What comes before the steps on AWS: members leave etcd's list, and then Terraform applies its plan. */
export class AwsChange {
  private readonly leaving: readonly string[];

  constructor(
    private readonly plan: Plan,
    private readonly planned: PlannedMembers,
    private readonly machines: AwsMachines,
    private readonly options: AwsChangeOptions,
  ) {
    this.leaving = planned.leaving.map(({ name }) => name);
  }

  /** `roll` removes members before the deploy, and does everything else after it. */
  get onlyRemoves(): boolean {
    return this.options.membersOnly === true && this.leaving.length > 0;
  }

  /** @throws {UsageError | ExternalError} if the members cannot be changed like this */
  prepare(steps: readonly Step[], situation: Situation): Preparation {
    const { plan, machines } = this;
    const { access, changesMembers, membersOnly = false, dryRun = false } = this.options;
    machines.noteCorruption(situation);
    refuseExchange(this.planned);
    if (!dryRun) this.checkRemovals();
    if (this.onlyRemoves) return this.prepareRemoval(compare(situation).length > steps.length);
    if (membersOnly) this.refuseInfrastructure();
    if (changesMembers && !dryRun) this.checkReplacements();
    return {
      summary: [],
      notes: plan.resources.length > 0 || (steps.length === 0 && !membersOnly) ? [plan.summary] : [],
      resources: plan.resources,
      describe: (step) => machines.describe(step),
      run: async () => {
        await this.removeMembers();
        // Even an empty plan saves the refreshed state, on which the plans that replace instances are based. The saved
        // state is outdated after an upgrade of the provider, or after changes outside of Terraform.
        if (!plan.hasChanges && !(changesMembers && machines.outdated.length > 0)) return;
        await machines.checkLock();
        await this.options.terraform.apply();
        await access.reconnect();
      },
      finish: () => Promise.resolve(access.outputs),
    };
  }

  private prepareRemoval(hasOtherSteps: boolean): Preparation {
    const { onLine, rollCommand } = this.options;
    const names = joinAnd(this.leaving);
    return {
      summary: [`stop the ${this.leaving.length === 1 ? "instance" : "instances"} of ${names}`],
      run: async () => {
        await this.removeMembers();
        // The steps after this remove a machine that was waiting to join, and has added itself in the meantime.
        await this.stopRemoved();
      },
      finish: () => {
        const rest = hasOtherSteps ? `, then run \`${rollCommand}\` again` : "";
        onLine(`removed ${names}; to delete the instances and data volumes, deploy now${rest}`);
        return Promise.resolve(undefined);
      },
    };
  }

  private refuseInfrastructure(): void {
    const [first, ...others] = infrastructureChanges(this.plan.resources);
    if (first === undefined) return;
    throw new UsageError(
      `the definition also changes ${first.address}${others.length === 0 ? "" : ` and ${counted(others.length, "other resource")}`}`,
      { remedy: "deploy these changes first" },
    );
  }

  private checkReplacements(): void {
    const { wanted, staying } = this.planned;
    const names = this.machines.outdated.map(({ name }) => name);
    if (staying.some(({ member, isProtected }) => isProtected && names.includes(member)))
      throw new UsageError(`termination protection prevents replacing the instance of ${joinAnd(names)}`, {
        remedy: "set aws.terminationProtection: false for this change, and turn it on again afterwards",
      });
    // The shared guard misses that the others leave first, and that a member that does not respond may be running.
    if (names.length > 0 && failureTolerance(wanted.length) === 0 && this.options.allowDowntime !== true)
      throw new UsageError(
        `with fewer than three members, the cluster is down for minutes while the instance of ${joinAnd(names)} is replaced`,
        { remedy: "to accept this, run the same command with --allow-downtime" },
      );
  }

  private checkRemovals(): void {
    const { access, accessAdvice } = this.options;
    if (access.isReachable || this.planned.leaving.every(({ guard }) => guard === undefined)) return;
    throw new ExternalError(
      `cannot remove ${joinAnd(this.leaving)}: the members are not reachable; nothing was changed`,
      { remedy: `first ${accessAdvice}` },
    );
  }

  /** Removes the members that are no longer defined from etcd's member list, and deletes their users. */
  private async removeMembers(): Promise<void> {
    const { machines, leaving } = this;
    const { access, rollCommand, signal, onLine, timeoutMs } = this.options;
    if (leaving.length === 0 || !access.isReachable) return;
    const { hasQuorum, listed, wanted } = await machines.observe();
    if (!hasQuorum)
      throw new ExternalError(
        "the members have no quorum, so none of them can be removed; nothing was changed",
        { remedy: "put the removed members back in the definition, and repair the cluster first" },
      );
    const voters = votersOf(listed);
    const remaining = voters.filter(({ name }) => !leaving.includes(name));
    if (remaining.length < quorum(Math.min(voters.length, wanted.length)))
      throw new ExternalError(
        "too few of the remaining members have joined the cluster; nothing was changed",
        {
          remedy: `put the removed members back in the definition, and first run \`${rollCommand}\``,
        },
      );
    const after = await applyChanges(machines, {
      signal,
      onLine,
      timeoutMs,
      allowDowntime: false,
      only: "remove",
    });
    // After the deploy, nothing has their names any more.
    const former = memberUsers(access.outputs, access.outputs.tls, this.planned.leaving);
    if (former !== undefined) await machines.etcd.updateUsers(after.listed, { wanted: [], former });
  }

  /** Stops the instances of removed members. Terraform does this when it detaches their volumes. */
  private async stopRemoved(): Promise<void> {
    const { terraform } = this.options;
    const targets = this.planned.leaving.flatMap(({ guard }) => guard ?? []);
    if (targets.length === 0) return;
    const { resources } = await terraform.plan([ALLOW_REMOVALS, ...targets.map((one) => `-target=${one}`)]);
    const others = resources.map(({ address }) => address).filter((address) => !targets.includes(address));
    if (others.length > 0)
      throw new ExternalError(`stopping the removed members would also change ${joinAnd(others)}`, {
        remedy: "undo the other changes until the members are removed",
      });
    await this.machines.checkLock();
    await terraform.apply();
  }
}
