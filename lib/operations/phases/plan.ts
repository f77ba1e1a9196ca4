/** The plan is what the user agrees to. It is not a script: the members are observed again before each step. */
import type { Step } from "../../changes/compare";
import { canChangeAll } from "../../changes/unreachable";
import type { Cluster } from "../../cluster/cluster";
import { TRAITS } from "../../cluster/traits";
import type { Io } from "../../project/io";
import type { PlannedChange } from "../../terraform/json-output";
import type { ChangeOptions, CheckedSurvey, PhaseWork } from "./phase";

/** What `up` or `roll` has changed, or in a dry run would change. */
export interface Changes {
  readonly steps: readonly Step[];
  /** Descriptions of planned actions, such as "take a backup". Member and Terraform changes are listed separately. */
  readonly work: readonly string[];
  /** Paths of the certificates that are created or renewed, and of the keys whose file mode is fixed. */
  readonly certificates: readonly string[];
  /** What Terraform changes. */
  readonly resources: readonly PlannedChange[];
}

export interface ChangePlan {
  readonly survey: CheckedSurvey;
  readonly phases: readonly PhaseWork[];
  readonly changes: Changes;
}

export function showPlan({ survey, phases, changes }: ChangePlan, { dryRun }: ChangeOptions, io: Io): void {
  const { steps, work, certificates, resources } = changes;
  const notes = phases.flatMap((phase) => phase.notes);
  notes.forEach((line) => io.onLine(line));
  if (resources.length > 0) io.onResources?.(resources);
  work.forEach((line) => io.onLine(line));
  // For a new cluster, the lines about the start say enough.
  if (dryRun || steps.some(({ kind }) => kind !== "create")) {
    steps.forEach((step) => io.onLine(survey.preparation.describe(step)));
  }

  const hasOtherOutput =
    notes.length > 0 || !canChangeAll(survey.clusterState) || (dryRun && certificates.length > 0);
  if (isEmpty(changes) && !hasOtherOutput) io.onLine("no changes");
}

/**
 * Whether a plan has no changes to the cluster or its machines. Changes to the local certificate files do not count.
 */
export const isEmpty = ({ steps, work, resources }: Changes): boolean =>
  steps.length + work.length + resources.length === 0;

export const needsConsent = ({ phases }: ChangePlan, cluster: Cluster): boolean =>
  phases.some((phase) => asksFor(phase, cluster));

/** Whether the work of one phase needs the user's consent. */
export const asksFor = ({ needsConsent, summary, resources }: PhaseWork, { target }: Cluster): boolean =>
  needsConsent ?? (TRAITS[target].asks && summary.length + resources.length > 0);
