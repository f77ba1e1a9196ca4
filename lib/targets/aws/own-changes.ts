/** Limits a plan of the user's own stack to the changes that our commands may apply. */
import { UsageError } from "../../common/errors";
import { joinAnd } from "../../common/messages";
import { isPartOf, type Configuration } from "../../terraform/configuration";
import type { PlanJson } from "../../terraform/json-output";
import type { Plan } from "../../terraform/terraform";
import type { Stack } from "./run-terraform";

interface WholePlan {
  readonly plan: Plan;
  readonly json: PlanJson;
  /** The options with which it was created. */
  readonly args: readonly string[];
  /** Whether the command may apply an edit of `clients` that the check has not seen. @default false */
  readonly isCheckDue?: boolean;
}

/** Whether a resource is the check at the end of a deploy, for any cluster in the stack. */
const isCheck = (address: string): boolean => /^terraform_data\..*verify_endpoints/.test(address);

const isIn = (blocks: readonly string[], address: string): boolean =>
  blocks.some((block) => isPartOf(address, block));

/**
 * Takes the plan of the whole stack, and returns the one that Terraform will apply.
 *
 * When we run Terraform, a deploy's check does nothing, and authentication may still be off. So if a change waits for
 * a check, this plan and all later ones omit the check and its dependents. The next deploy then runs it.
 *
 * @throws {UsageError} if other changes do not belong to the cluster
 */
export async function planOwnChanges(
  stack: Stack,
  { plan, json, args, isCheckDue = false }: WholePlan,
  onLine: (line: string) => void,
): Promise<Plan> {
  const { terraform, ownResources } = stack;
  if (ownResources === undefined) return plan;

  const configuration = terraform.configuration();
  const omitted = checksWithDependents(configuration, ownResources);
  const changed = (json.resource_changes ?? [])
    .filter(({ change }) => change.actions.some((action) => !["no-op", "read"].includes(action)))
    .map(({ address }) => address)
    // The command verifies its own cluster, so that check alone is not a reason for a second plan.
    .filter((address) => !(isCheck(address) && isIn(ownResources, address)));
  refuseOutsideChanges(changed.filter((address) => !isIn([...ownResources, ...omitted], address)));

  const waiting = changed.filter((address) => isIn(omitted, address));
  if (waiting.length === 0) return plan;

  onLine(`left for the next \`npx cdktf deploy\`: ${joinAnd(waiting)}`);
  // This comes before the plan, which a later change of the state would make stale.
  if (isCheckDue) await taintCheck(stack);
  // Terraform has no option that excludes resources.
  terraform.limitPlansTo(configuration.addresses.filter((address) => !omitted.includes(address)));
  return terraform.plan(args);
}

/**
 * Makes the next deploy run the cluster's check. Its state has the `clients` of the last apply, so after an edit that
 * was applied without Terraform, the plan that undoes this edit would otherwise be empty.
 */
export async function taintCheck({ terraform, ownResources }: Stack): Promise<void> {
  const check = (ownResources ?? terraform.configuration().addresses).find(isCheck);
  if (check !== undefined) await terraform.taint(check);
}

/** Returns the checks of all clusters in the stack, and what depends on them. */
function checksWithDependents(configuration: Configuration, ownResources: readonly string[]): string[] {
  const isMember = (address: string): boolean =>
    address.startsWith("aws_instance.") && ownResources.includes(address);

  const groups = configuration.addresses.filter(isCheck).map((check) => configuration.withDependents(check));
  // With `dependsOn`, this cluster can wait for the check of a different one, which a plan then cannot omit.
  return groups.filter((group) => !group.some(isMember)).flat();
}

/** Only the user's own `cdktf deploy` may change other resources, because the synthesized stack may be out of date. */
function refuseOutsideChanges(addresses: readonly string[]): void {
  // A different cluster's check is exempt: it fails the user's deploy until that cluster is repaired.
  const others = addresses.filter((address) => !isCheck(address));
  if (others.length === 0) return;

  throw new UsageError(
    `the stack also changes resources that the cluster does not define: ${joinAnd(others)}`,
    { remedy: "run `npx cdktf deploy`, then the same command again" },
  );
}
