import {
  commonNameOf,
  hasPassword,
  isAboutUser,
  isAuthEnabled,
  ROOT,
  settle,
  usersWithFullAccess,
  type FullAccess,
  type MemberClient,
} from "../../client";
import { joinAnd, quoteForShell } from "../../common/messages";
import {
  advisedCommand,
  noMemberResponds,
  passed,
  respondingMembers,
  skipped,
  warned,
  type Check,
  type Finding,
} from "../check";

/** etcd writes each request for a user to its log. */
const MAX_USERS = 200;

/** Kubernetes needs the role root. Without a password, only a certificate with this name logs in as such a user. */
const KUBERNETES_USERS = ["kube-apiserver", "k3s"];

/** A client that had access before authentication was enabled could have created a user for later. */
export const fullAccess: Check = {
  id: "full-access",
  title: "users with full access",
  run: async ({ members, facts, userName, tls, expectation }) => {
    const responding = respondingMembers(await facts).find(({ status }) => !status.isLearner);
    const member = members.find(({ endpoint }) => endpoint === responding?.endpoint)?.client;
    if (member === undefined) return [noMemberResponds];
    const names = await settle(member.call((etcd, options) => etcd.auth.userList(options)));
    if (names.ok && names.value.users.length > MAX_USERS)
      return [skipped(`more than ${MAX_USERS} users; to list them, run \`cdktf-etcd grant\``)];
    const found = names.ok ? await settle(usersWithFullAccess(member, names.value.users.toSorted())) : names;
    if (!found.ok)
      return [
        skipped(
          isAboutUser(found.problem.kind) ? "requires a user with the role root" : found.problem.message,
        ),
      ];
    const expected = [...new Set([ROOT, userName ?? commonNameOf(tls) ?? ROOT])];
    const memberUsers = expectation?.memberUsers ?? [];
    const kubernetes = KUBERNETES_USERS.filter((name) => found.value.some(({ user }) => user === name));
    const known = [...memberUsers, ...kubernetes];
    const invalid = await settle(invalidRootUsers(member, known, found.value));
    if (!invalid.ok) return [skipped(invalid.problem.message)];
    const accepted = [...expected, ...known.filter((user) => !invalid.value.includes(user))];
    const others = found.value.filter(({ user }) => !accepted.includes(user));
    const lacking = memberUsers.filter((user) => invalid.value.includes(user));
    const missing = lacking.length === 0 ? [] : [missingUsers(lacking, advisedCommand("up", expectation))];
    const all = joinAnd(found.value.map(({ user }) => user));
    if (others.length === 0) return missing.length > 0 ? missing : [passed(all === "" ? "none" : all)];
    const revoke = others.flatMap(({ user, roles }) =>
      roles.map((role) => `etcdctl user revoke-role ${quoteForShell(user)} ${quoteForShell(role)}`),
    );
    return [
      ...missing,
      warned(
        `besides ${joinAnd(expected)}: ${joinAnd(others.map(({ user }) => user))}`,
        `If this is intended, use \`--skip full-access\`. Otherwise, revoke it: \`${revoke.join("; ")}\`.`,
      ),
    ];
  },
};

/** These users should have the role root and no password. None is needed without authentication. */
async function invalidRootUsers(
  member: MemberClient,
  names: readonly string[],
  found: readonly FullAccess[],
): Promise<string[]> {
  if (names.length === 0 || !(await isAuthEnabled(member))) return [];
  const invalid = names.map(async (name) => {
    const isRoot = found.some(({ user, roles }) => user === name && roles.includes(ROOT));
    return isRoot && !(await hasPassword(member, name)) ? [] : [name];
  });
  return (await Promise.all(invalid)).flat();
}

const missingUsers = (names: readonly string[], up: string): Finding =>
  warned(
    `no member user for ${joinAnd(names)}: a member needs one to take backups, and on AWS to join`,
    `Run ${up}.`,
  );
