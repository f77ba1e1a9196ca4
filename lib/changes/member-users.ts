/**
 * Manages the etcd users of the members. Members on AWS add themselves to the cluster, for which etcd requires the role
 * root. They log in with their server certificate, whose common name is the member's name if `cdktf-etcd pki` has
 * issued it.
 */
import { grantRoot, hasPassword, isAuthEnabled, rolesOf, ROOT } from "../access/users";
import type { ClusterClient, MemberClient } from "../client";
import type { Cluster, TlsFiles } from "../cluster/cluster";
import { OPERATOR, pkiLayout } from "../cluster/pki-layout";
import { TRAITS } from "../cluster/traits";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import type { Progress } from "../common/print";
import { untilAccepted } from "./membership";

/**
 * Returns the etcd user names with which the members log in, e.g. to take backups. They equal the member names.
 *
 * @returns undefined for a local cluster, or if the certificates are not from `cdktf-etcd pki`
 */
export function memberUsers(
  { name, target }: Pick<Cluster, "name" | "target">,
  tls: TlsFiles | undefined,
  members: readonly { readonly name: string }[],
): string[] | undefined {
  if (!TRAITS[target].hasMemberUsers || tls?.caFile !== pkiLayout({ name, target }).clientCa.certFile) {
    return undefined;
  }
  return [...new Set(members.map((member) => member.name))];
}

/**
 * Returns the etcd users that get the root role if the definition has `auth: true`: root, operator and the members'
 * users.
 */
export function managedUsers(cluster: Cluster): string[] {
  if (cluster.auth !== true) return [];
  return [
    ...new Set([ROOT, OPERATOR, ...(memberUsers(cluster, cluster.tls?.operator, cluster.members) ?? [])]),
  ];
}

/**
 * Checks whether an etcd user name that cdktf-etcd needs (`root`, `operator` or a member's name) seems to be taken by
 * an application.
 *
 * @returns the evidence, e.g. `["etcd-0 has a password"]`; empty if there is none
 */
export function conflictOf(name: string, roles: readonly string[], withPassword: boolean): string[] {
  if (withPassword) return [`${name} has a password`];
  const isMember = name !== ROOT && name !== OPERATOR;
  return isMember && roles.some((role) => role !== ROOT) ? [`${name} has other roles than root`] : [];
}

/** The etcd users that the members' machines log in as, e.g. for backups: which should exist, and which to delete. */
export interface MemberUsers {
  readonly wanted: readonly string[];
  /** Names of the etcd users to delete, because their members have left the cluster. */
  readonly former: readonly string[];
}

/**
 * Ensures that each member has an etcd user with the root role, and deletes the users of removed members. Does nothing
 * if authentication is disabled.
 *
 * @throws {ExternalError} if an application's user has the name of a member, or the members reject a request
 */
export async function updateUsers(
  client: ClusterClient,
  { wanted, former }: MemberUsers,
  { signal, onLine }: Progress,
): Promise<void> {
  const granted = await untilAccepted({ purpose: "update the users of the members" }, signal, async () => {
    if (former.length > 0) await deleteMemberUsers(client, former, signal);
    return ensureMemberUsers(client, wanted, signal);
  });
  for (const name of granted ?? []) {
    onLine(`${name}: created its user with the role root, which it needs to join and to take backups`);
  }
}

/**
 * Ensures that each named member has an etcd user with the root role: creates missing users, and grants the role to
 * existing ones. Only for clusters whose certificates `cdktf-etcd pki` manages.
 *
 * @returns the users that got the role root, or undefined if authentication is not enabled
 * @throws {ExternalError} if an application's user has the name of a member
 * @throws EndpointProblem
 */
async function ensureMemberUsers(
  client: ClusterClient,
  names: readonly string[],
  signal: AbortSignal,
): Promise<string[] | undefined> {
  const { member, value: users } = await client.hedged(listUsers, { signal });
  if (users === undefined) return undefined;
  const granted: string[] = [];
  for (const name of new Set(names)) {
    signal.throwIfAborted();
    const exists = users.includes(name);
    const roles = exists ? await rolesOf(member, name) : [];
    const [conflict] = conflictOf(name, roles, exists && (await hasPassword(member, name)));
    if (conflict !== undefined) {
      throw new ExternalError(`an application may have created the user of a member: ${conflict}`, {
        remedy: `rename the member, or delete the user with ${quotedCommand(`etcdctl user delete ${name}`)}`,
      });
    }
    if (roles.includes(ROOT)) continue;
    await grantRoot(member, name, !exists);
    granted.push(name);
  }
  return granted;
}

/**
 * Deletes the etcd users of removed members, so that their still valid certificates no longer grant access. Keeps users
 * that have a password, because those may belong to an application.
 *
 * @throws EndpointProblem
 */
async function deleteMemberUsers(
  client: ClusterClient,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { member, value: users = [] } = await client.hedged(listUsers, { signal });
  for (const name of names.filter((user) => users.includes(user))) {
    if (!(await hasPassword(member, name))) {
      await member.call(({ auth }, call) => auth.userDelete({ name }, call));
    }
  }
}

async function listUsers(member: MemberClient): Promise<string[] | undefined> {
  if (!(await isAuthEnabled(member))) return undefined;
  return (await member.call(({ auth }, call) => auth.userList(call))).users;
}
