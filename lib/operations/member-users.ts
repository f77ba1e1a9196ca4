/**
 * Members on AWS add themselves to the cluster, for which etcd requires the role root. They log in with their server
 * certificate, whose common name is the member's name if `cdktf-etcd pki` has issued it.
 */
import { hasPassword, isAuthEnabled, ROOT, type ClusterClient, type MemberClient } from "../client";
import { ExternalError } from "../errors";

/**
 * Creates the missing users of these members. Only for clusters whose certificates `cdktf-etcd pki` manages.
 *
 * @returns the users that got the role root, or undefined if authentication is not enabled
 * @throws {ExternalError} if an application's user has the name of a member
 * @throws EndpointProblem
 */
export async function ensureMemberUsers(
  client: ClusterClient,
  names: readonly string[],
  signal: AbortSignal,
): Promise<string[] | undefined> {
  const { member, value: users } = await client.hedged(listUsers, { signal });
  if (users === undefined) return undefined;
  const granted: string[] = [];
  for (const name of new Set(names)) {
    signal.throwIfAborted();
    if (!users.includes(name))
      await member.call(({ auth }, call) => auth.userAdd({ name, options: { no_password: true } }, call));
    const { roles } = await member.call(({ auth }, call) => auth.userGet({ name }, call));
    if (roles.some((role) => role !== ROOT) || (await hasPassword(member, name)))
      throw new ExternalError(
        `the user ${name} has the name of a member, but has a password or other roles`,
        {
          remedy: `rename the member, or delete the user with \`etcdctl user delete ${name}\``,
        },
      );
    if (roles.includes(ROOT)) continue;
    await member.call(({ auth }, call) => auth.userGrantRole({ user: name, role: ROOT }, call));
    granted.push(name);
  }
  return granted;
}

/**
 * Deletes the users of removed members, whose certificates are still valid.
 *
 * @throws EndpointProblem
 */
export async function deleteMemberUsers(
  client: ClusterClient,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { member, value: users = [] } = await client.hedged(listUsers, { signal });
  for (const name of names.filter((one) => users.includes(one)))
    if (!(await hasPassword(member, name)))
      await member.call(({ auth }, call) => auth.userDelete({ name }, call));
}

async function listUsers(member: MemberClient): Promise<string[] | undefined> {
  if (!(await isAuthEnabled(member))) return undefined;
  return (await member.call(({ auth }, call) => auth.userList(call))).users;
}
