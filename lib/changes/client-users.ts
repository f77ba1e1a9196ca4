import { readClients } from "../access/clients";
import { compareClients } from "../access/compare-clients";
import type { MemberClient } from "../client";
import type { Cluster } from "../cluster/cluster";
import { wantedClients } from "../project/clients";
import { managedUsers } from "./member-users";

/**
 * Whether etcd's users differ from `clients`, so that a deploy has work to do. Passwords are not tested.
 *
 * @throws EndpointProblem
 */
export async function clientsDiffer(member: MemberClient, cluster: Cluster): Promise<boolean> {
  if (cluster.clients === undefined) return false;

  const options = { ours: managedUsers(cluster) };
  const { changes, problems } = compareClients(wantedClients(cluster), await readClients(member), options);
  return changes.length + problems.length > 0;
}
