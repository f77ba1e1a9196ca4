import { readClients } from "../access/clients";
import { compareClients, type ClientChange } from "../access/compare-clients";
import type { MemberClient } from "../client";
import type { Cluster } from "../cluster/cluster";
import { administratorsOf } from "./administrators";
import { wantedClients } from "./wanted-clients";

/**
 * Compares etcd's users with `clients`, for a deploy that has to run if they differ. Passwords are not tested.
 *
 * @throws EndpointProblem
 */
export async function compareForDeploy(
  member: MemberClient,
  cluster: Cluster,
): Promise<{ readonly differs: boolean; readonly changes: readonly ClientChange[] }> {
  if (cluster.clients === undefined) return { differs: false, changes: [] };

  const options = { ours: administratorsOf(cluster).names };
  const { changes, problems } = compareClients(wantedClients(cluster), await readClients(member), options);
  return { differs: changes.length + problems.length > 0, changes };
}
