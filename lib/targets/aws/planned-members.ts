/** What a Terraform plan means for the members of a deployed cluster. */
import type { WantedMember } from "../../changes/cluster-state";
import { quorum } from "../../cluster/cluster";
import type { MemberOutput } from "../../cluster/outputs";
import { UsageError } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { CLUSTER_TAG, MEMBER_TAG } from "../../constructs/tags";
import type { PlanJson, PlannedChange, ResourceValues } from "../../terraform/json-output";

/** A member's existing EC2 instance, as a Terraform plan describes it. */
export interface DeployedInstance {
  readonly member: string;
  readonly isStopped: boolean;
  /** Whether the EC2 instance will have termination protection once Terraform's plan is applied. */
  readonly isProtected: boolean;
}

/** A deployed member that the user has removed from the definition. */
export interface LeavingMember {
  readonly name: string;
  /**
   * Terraform address of the resource that blocks `cdktf deploy` until `cdktf-etcd roll` has removed this member from
   * etcd and deleted the resource. This is the member's volume attachment or, without an EC2 instance, its network
   * interface. Undefined if the plan has no such resource.
   */
  readonly guard: string | undefined;
}

export interface PlannedMember extends WantedMember {
  /**
   * Settings that the member's EC2 instance actually has, e.g. `aws.instanceType`; they may lag behind the cluster
   * definition. For an instance that is yet to be created, these are the values from the definition.
   */
  readonly actualSettings: WantedMember["settings"];
  /** Terraform address of the member's `aws_instance` resource. */
  readonly resource: string;
}

export interface PlannedMembers {
  readonly wanted: readonly PlannedMember[];
  readonly learners: readonly string[];
  /** The existing EC2 instances that Terraform's plan keeps, and whose members are still in the definition. */
  readonly staying: readonly DeployedInstance[];
  readonly leaving: readonly LeavingMember[];
  /** Number of the cluster's existing EC2 instances, not counting any that Terraform's plan replaces. */
  readonly instanceCount: number;
}

/** The value that a plan predicts for the cluster's Terraform output. Fields only known after apply are missing. */
export interface PlannedOutput {
  readonly name: string;
  readonly learners: readonly string[];
  readonly members: readonly (Pick<MemberOutput, "name" | "peerUrl"> & {
    readonly aws: Partial<NonNullable<MemberOutput["aws"]>>;
  })[];
}

/** Resource types that must not be destroyed, because a member or the whole cluster depends on them. */
const ESSENTIAL = ["aws_ebs_volume", "aws_network_interface", "aws_s3_bucket", "aws_kms_key"];

type Changes = NonNullable<PlanJson["resource_changes"]>;

const memberOf = (values: ResourceValues | null): string | undefined => values?.tags?.[MEMBER_TAG];

/**
 * Reads from a Terraform plan which members the cluster should have, which keep their instances, and which are removed.
 *
 * @throws {UsageError} if the plan deletes data of a member that stays
 */
export function plannedMembers(plan: PlanJson, output: PlannedOutput): PlannedMembers {
  const changes = plan.resource_changes ?? [];
  const ofCluster = changes.filter(({ change }) => change.before?.tags?.[CLUSTER_TAG] === output.name);
  const isWanted = (name: string): boolean => output.members.some((member) => member.name === name);

  refuseDataLoss(ofCluster, isWanted);

  const instances = ofCluster
    .filter(({ type, change }) => type === "aws_instance" && !change.actions.includes("create"))
    .map(({ change: { before, after } }) => ({
      member: memberOf(before) ?? "",
      isStopped: before?.instance_state === "stopped",
      isProtected: after?.disable_api_termination === true,
    }));
  const staying = instances.filter(({ member }) => isWanted(member));

  const names = new Set(ofCluster.flatMap(({ change }) => memberOf(change.before) ?? []));
  const leaving = [...names]
    .filter((name) => !isWanted(name))
    .map((name) => ({ name, guard: guardOf(name, ofCluster, changes)?.address }));

  const wanted = output.members.map(({ name, peerUrl, aws }) => ({
    name,
    peerUrl,
    resource: aws.resource ?? "",
    settings: aws.definedSettings ?? {},
    actualSettings: (aws.instanceId === undefined ? aws.definedSettings : aws.settings) ?? {},
  }));
  return { wanted, learners: output.learners, staying, leaving, instanceCount: instances.length };
}

function refuseDataLoss(ofCluster: Changes, isWanted: (name: string) => boolean): void {
  const lost = ofCluster.filter(({ type, change, action_reason: reason }) => {
    const member = memberOf(change.before);
    if (!change.actions.includes("delete") || (member !== undefined && !isWanted(member))) return false;
    // The user can ask for one new instance with `-replace`. An instance is tainted if its creation was interrupted.
    return (
      ESSENTIAL.includes(type) || (type === "aws_instance" && reason === "replace_because_cannot_update")
    );
  });

  if (lost.length > 0) {
    throw new UsageError(
      `this change would destroy ${joinAnd(lost.map(({ address }) => address))}, which the running cluster needs`,
      { remedy: "undo the change in the definition" },
    );
  }
}

/**
 * Finds the EBS volume attachment of the member `name` in a Terraform plan, or its network interface if it has no EC2
 * instance.
 *
 * @see {@link LeavingMember.guard}
 */
function guardOf(name: string, ofCluster: Changes, all: Changes): Changes[number] | undefined {
  const ofMember = ofCluster.filter(({ change }) => memberOf(change.before) === name);
  const id = ofMember.find(({ type }) => type === "aws_instance")?.change.before?.id;
  if (id === undefined) return ofMember.find(({ type }) => type === "aws_network_interface");
  // Attachments have no tags, so they are found by instance ID.
  return all.find(
    ({ type, change }) => type === "aws_volume_attachment" && change.before?.instance_id === id,
  );
}

/** Throws if a Terraform plan swaps so many members for new ones that fewer than a quorum would keep their data. */
export function refuseExchange({ wanted, staying, leaving, instanceCount }: PlannedMembers): void {
  // The old members are removed before the new ones are created, so only those that stay hold the data in between.
  if (leaving.length > 0 && staying.length < quorum(Math.min(instanceCount, wanted.length))) {
    throw new UsageError(
      `cannot exchange ${joinAnd(leaving.map(({ name }) => name))} for new members at once: too few members would have the data`,
      { remedy: "first add the new members and deploy, then remove the old ones" },
    );
  }
}

/**
 * Returns the planned Terraform changes that go beyond replacing members' EC2 instances, e.g. a changed security group.
 * The `roll` command refuses to apply such changes.
 */
export function infrastructureChanges(changes: readonly PlannedChange[]): PlannedChange[] {
  return changes.filter(({ type, action, address }) => {
    // Deleting the old etcd tarball only cleans up after an upgrade.
    if (action === "delete") return !address.includes("tarball_object");
    // A member's alarms get the ID of its new instance.
    if (action === "update") return type !== "aws_cloudwatch_metric_alarm";
    // Creating these resources finishes an interrupted replacement.
    return !["aws_instance", "aws_volume_attachment"].includes(type);
  });
}

/**
 * Throws if the Terraform plan for replacing one instance also changes other members, or essential resources such as
 * volumes. Resources that merely depend on the instance, such as an alarm, may change.
 *
 * @param resource Terraform address of the instance to replace
 * @throws {UsageError} with the addresses of the unexpected changes
 */
export function refuseOtherChanges(changes: readonly PlannedChange[], resource: string): void {
  const others = [
    ...changes.filter(({ type, address }) => type === "aws_instance" && address !== resource),
    ...changes.filter(({ type }) => type === "aws_volume_attachment").slice(1),
    ...infrastructureChanges(changes).filter(({ type }) => [...ESSENTIAL, "aws_s3_object"].includes(type)),
  ];
  if (others.length === 0) return;
  throw new UsageError(
    `replacing ${resource} would also change ${joinAnd(others.map(({ address }) => address))}`,
    { remedy: "run the same command again to review these changes" },
  );
}
