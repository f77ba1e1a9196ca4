import type { ClusterIdentity } from "../cluster/cluster";
import { labelOf } from "../cluster/traits";
import type { Progress } from "../common/print";
import type { PlannedChange } from "../terraform/json-output";

/** Callbacks through which an operation prints output and asks the user for confirmation. */
export interface Io extends Progress {
  /** Callback that shows Terraform's planned resource changes to the user. @default - they are not shown */
  readonly onResources?: ((changes: readonly PlannedChange[]) => void) | undefined;
  /**
   * Asks the user for confirmation. If the user declines, the promise rejects, which ends the operation.
   *
   * @param expected the text that the user must type instead of yes
   */
  readonly ask: (question: string, expected?: string) => Promise<void>;
}

export const applyQuestion = (cluster: ClusterIdentity): string => `Apply this plan to ${labelOf(cluster)}?`;
