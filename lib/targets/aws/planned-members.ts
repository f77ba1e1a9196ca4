/** What a Terraform plan means for the members of a deployed cluster. */
import type { WantedMember } from "../../changes/cluster-state";
import { quorum } from "../../cluster/cluster";
import type { MemberOutput } from "../../cluster/outputs";
import { UsageError } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { CLUSTER_TAG, MEMBER_TAG } from "../../constructs/tags";
import type { PlanJson, PlannedChange, ResourceValues } from "../../terraform/json-output";

/** A member's instance before the plan is applied. */
export interface DeployedInstance {
  readonly member: string;
  readonly isStopped: boolean;
  /** Whether the instance has termination protection after the plan. */
  readonly isProtected: boolean;
}

/** A member that is no longer defined. */
export interface LeavingMember {
  readonly name: string;
  /**
   * Terraform address of the attachment of its data volume, or of its network interface if it has no instance. `roll`
   * deletes this resource after the member has left the cluster, which allows a deploy to delete the rest.
   */
  readonly guard: string | undefined;
}

export interface PlannedMember extends WantedMember {
  /** The settings of its instance after the plan. */
  readonly actualSettings: WantedMember["settings"];
  /** Terraform address of its instance. */
  readonly resource: string;
}

export interface PlannedMembers {
  readonly wanted: readonly PlannedMember[];
  readonly learners: readonly string[];
  /** The instances of wanted members that the plan keeps. */
  readonly staying: readonly DeployedInstance[];
  readonly leaving: readonly LeavingMember[];
  /** How many members have an instance before the plan. */
  readonly instanceCount: number;
}

/** The cluster's output in a plan, which omits the values that are not known yet. */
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
 * Reads from a Terraform plan which members are wanted, which keep their instances, and which leave.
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

/** Finds the resource for {@link LeavingMember.guard}. Attachments have no tags, so they are found by instance ID. */
function guardOf(name: string, ofCluster: Changes, all: Changes): Changes[number] | undefined {
  const ofMember = ofCluster.filter(({ change }) => memberOf(change.before) === name);
  const id = ofMember.find(({ type }) => type === "aws_instance")?.change.before?.id;
  if (id === undefined) return ofMember.find(({ type }) => type === "aws_network_interface");
  return all.find(
    ({ type, change }) => type === "aws_volume_attachment" && change.before?.instance_id === id,
  );
}

/**
 * Refuses a plan that exchanges too many members for new ones at once. Members leave before the new ones exist, so the
 * data would have fewer copies than either definition asks for.
 */
export function refuseExchange({ wanted, staying, leaving, instanceCount }: PlannedMembers): void {
  if (leaving.length > 0 && staying.length < quorum(Math.min(instanceCount, wanted.length))) {
    throw new UsageError(
      `cannot exchange ${joinAnd(leaving.map(({ name }) => name))} for new members at once: too few members would have the data`,
      { remedy: "first add the new members and deploy, then remove the old ones" },
    );
  }
}

/** The changes of a plan that do more than finish an interrupted replacement, or clean up after an upgrade. */
export function infrastructureChanges(changes: readonly PlannedChange[]): PlannedChange[] {
  return changes.filter(({ type, action, address }) => {
    if (action === "delete") return !address.includes("tarball_object");
    // A member's alarms get the ID of its new instance.
    if (action === "update") return type !== "aws_cloudwatch_metric_alarm";
    return !["aws_instance", "aws_volume_attachment"].includes(type);
  });
}

/**
 * Checks that the plan that replaces one instance affects no other member. Resources of the user's own stack may depend
 * on the instance, e.g. an alarm, and change with it.
 *
 * @param resource Terraform address of the instance to replace
 * @throws {UsageError} if the plan affects other members, too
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

/**
 * Refuses a plan that changes resources outside the cluster. The synthesized stack may be out of date, so only the
 * user's own deploy may change them. The post-deploy check of a different cluster is exempt: it keeps failing that
 * deploy until its cluster is repaired.
 *
 * @param ownResources addresses of the cluster's resources; undefined if the stack has no others
 * @throws {UsageError} if the plan changes other resources
 */
export function refuseOutsideChanges(plan: PlanJson, ownResources: readonly string[] | undefined): void {
  const others = (plan.resource_changes ?? [])
    .filter(({ change }) => change.actions.some((action) => !["no-op", "read"].includes(action)))
    .map(({ address }) => address)
    .filter((address) => ownResources?.includes(address.replace(/\[.*/, "")) === false)
    .filter((address) => !/^terraform_data\..*verify_endpoints/.test(address));
  if (others.length === 0) return;
  throw new UsageError(
    `the stack also changes resources that the cluster does not define: ${joinAnd(others)}`,
    { remedy: "run `npx cdktf deploy`, then the same command again" },
  );
}
