import type { Precondition } from "cdktf";
import { UNSET_ACCESS } from "../../cluster/access";
import type { AwsCluster } from "../../cluster/cluster";

/**
 * Returns a condition that fails the first deploy if the definition does not say who may use the keys; otherwise none.
 *
 * @param isNew Terraform expression for whether this apply creates the cluster
 */
export function unsetAccessConditions({ isAccessUnset }: AwsCluster, isNew: string): Precondition[] {
  if (isAccessUnset !== true) return [];

  // Terraform does not wrap lines that start with a space.
  const lines = [`${UNSET_ACCESS.message}:\n`, ...UNSET_ACCESS.remedies.map((remedy) => `  ${remedy}`)];
  return [{ condition: `\${!(${isNew})}`, errorMessage: lines.join("\n") }];
}
