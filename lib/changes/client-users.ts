import { readClients } from "../access/clients";
import { compareClients, type ClientChange, type ClientProblem } from "../access/compare-clients";
import type { MemberClient } from "../client";
import type { Cluster } from "../cluster/cluster";
import { wantedClients } from "../project/clients";
import { managedUsers } from "./member-users";

/**
 * Returns how etcd's users differ from `clients`, for a deploy that has to run in that case. Passwords are not tested.
 *
 * @throws EndpointProblem
 */
export async function clientDifferences(
  member: MemberClient,
  cluster: Cluster,
): Promise<(ClientChange | ClientProblem)[]> {
  if (cluster.clients === undefined) return [];

  const options = { ours: managedUsers(cluster) };
  const { changes, problems } = compareClients(wantedClients(cluster), await readClients(member), options);
  return [...changes, ...problems];
}
