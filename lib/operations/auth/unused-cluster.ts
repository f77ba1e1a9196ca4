/** Enables authentication without a question, which is safe as long as no application uses the cluster. */
import { isAuthEnabled, rolesOf } from "../../access/users";
import { conflictOf, managedUsers } from "../../changes/member-users";
import { untilAccepted } from "../../changes/membership";
import { prefixRange, type ClusterClient, type MemberClient } from "../../client";
import { wantsAuth, type Cluster } from "../../cluster/cluster";
import type { Progress } from "../../common/print";
import { verificationPrefix } from "../../verification/temporary-keys";
import { applyAuth, listUsers, lockedOut, usersWithPassword } from "./authentication";

/** The revision of an etcd cluster to which no key has ever been written. */
const FIRST_REVISION = "1";

/**
 * Enables authentication if {@link canEnableUnasked}. Safe to repeat after an interruption.
 *
 * @throws {ExternalError} if the members reject a request
 */
export async function enableIfUnused(client: ClusterClient, cluster: Cluster, io: Progress): Promise<void> {
  const canEnable = await untilAccepted({ purpose: "read the users" }, io.signal, () =>
    canEnableUnasked(client, cluster, io),
  );
  if (canEnable) await applyAuth(client, { ...cluster, auth: true }, io);
}

/**
 * Whether the definition wants authentication, it is still off, and the cluster is unused. An unused cluster has no
 * users and no keys but those of cdktf-etcd, and no application has a certificate with which it could be watching.
 *
 * @throws EndpointProblem
 */
export async function canEnableUnasked(
  client: ClusterClient,
  cluster: Cluster,
  io: Progress,
): Promise<boolean> {
  if (!wantsAuth(cluster)) return false;
  const { member, value: isEnabled } = await client.hedged(isAuthEnabled, io);
  if (isEnabled) return false;

  const { count, header } = await countKeys(member, "");
  // A new cluster has no clients yet, even if their certificates were issued before the deploy.
  if (header.revision !== FIRST_REVISION) {
    const ours = await countKeys(member, verificationPrefix, header.revision);
    if (ours.count !== count || hasApplicationCertificates(cluster)) return false;
  }
  return hasOnlyOurUsers(member, cluster, io);
}

const countKeys = (member: MemberClient, prefix: string, revision = "0") =>
  member.call(({ kv }, call) => kv.range({ ...prefixRange(prefix), revision, count_only: true }, call));

/** Whether `pki/` has an application's certificate. Those of `grantClient` do not count: the deploy needs them. */
function hasApplicationCertificates(cluster: Cluster): boolean {
  const granted = cluster.stack?.clients ?? [];
  return lockedOut(cluster, [], []).some(({ owner }) => !granted.includes(owner));
}

/** Whether etcd has no users, except for those that an interrupted run has created. */
async function hasOnlyOurUsers(member: MemberClient, cluster: Cluster, io: Progress): Promise<boolean> {
  const { users } = await listUsers(member);
  const managed = managedUsers({ ...cluster, auth: true });
  if (users.some((name) => !managed.includes(name))) return false;

  const withPassword = await usersWithPassword(member, users, io.signal, io.onLine);
  for (const name of users) {
    if (conflictOf(name, await rolesOf(member, name), withPassword.includes(name)).length > 0) return false;
  }
  return true;
}
