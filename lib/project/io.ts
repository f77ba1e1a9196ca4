import type { ClusterIdentity } from "../cluster/cluster";
import { labelOf } from "../cluster/traits";
import type { Progress } from "../common/print";
import type { PlannedChange } from "../terraform/json-output";

/** All output and all questions of an operation. */
export interface Io extends Progress {
  /** Shows what Terraform will change. @default - only the result has it */
  readonly onResources?: ((changes: readonly PlannedChange[]) => void) | undefined;
  /**
   * Resolves if the user agrees, and otherwise rejects, which ends the operation.
   *
   * @param expected the text that the user must type instead of yes
   */
  readonly ask: (question: string, expected?: string) => Promise<void>;
}

export const applyQuestion = (cluster: ClusterIdentity): string => `Apply this plan to ${labelOf(cluster)}?`;
