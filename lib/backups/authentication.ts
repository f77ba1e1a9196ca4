/** Describes what a restore changes about the users. */
import { ROOT } from "../access/users";
import { joinAnd, joinOr, quoteForShell } from "../common/messages";
import type { Authentication, User } from "./auth-buckets";

/** The etcd login of the person who runs the restore. Used to warn them if the backup would lock them out. */
export interface Operator {
  /** The etcd user name, from the password login or the client certificate; undefined if there is neither. */
  readonly name: string | undefined;
  readonly hasPassword: boolean;
  /** Whether the client certificate is from `--cert`, and not from the definition. @default false */
  readonly isCertificateGiven?: boolean;
  /**
   * Returns shell commands that grant the root role to the etcd user `operator`. Returns none if the cluster's
   * certificates are not managed by `cdktf-etcd pki`.
   *
   * @param users the user names in the backup; if `operator` is missing, the commands also create it
   */
  readonly grantRoot: (users: readonly string[]) => readonly string[];
}

export const OPEN_ACCESS_WARNING = "every client that can connect can read and write all keys";

export const isRootIn = (state: Authentication | undefined, name: string): boolean =>
  state?.users.get(name)?.roles.includes(ROOT) === true;

export const rootsWithPassword = (state: Authentication): string[] =>
  [...state.users].flatMap(([name, user]) => (user.passwordHash && isRootIn(state, name) ? name : []));

export const listOf = (names: readonly string[]): string => joinAnd(names.toSorted().map(quoteForShell));

/**
 * Returns lines that describe how a restore changes authentication, users and roles.
 *
 * @param present the cluster's auth state before the restore; undefined if it is unknown
 * @param managed users that the restore creates if they are missing
 * @param verb `would` for the changes of a restore that is not planned
 */
export function describeChanges(
  present: Authentication | undefined,
  restored: Authentication,
  managed: readonly string[],
  verb: "will" | "would" = "will",
): string[] {
  const users = [...new Set([...restored.users.keys(), ...managed])];
  const state = restored.isEnabled ? "on" : `off: ${OPEN_ACCESS_WARNING}`;
  if (present === undefined) {
    const lines = [`authentication will be ${state}`];
    if (users.length > 0) lines.push(`the users will be ${listOf(users)}`);
    return lines;
  }

  const differing = (part: (user: User) => string): string[] =>
    [...restored.users].flatMap(([name, user]) =>
      part(present.users.get(name) ?? user) === part(user) ? [] : name,
    );
  const returning = [...restored.users.keys()].filter(
    (name) => !present.users.has(name) && !managed.includes(name),
  );
  const changes = {
    [`users that ${verb} be deleted`]: [...present.users.keys()].filter((name) => !users.includes(name)),
    [`users that ${verb} come back`]: returning.filter((name) => !isRootIn(restored, name)),
    [`users that ${verb} come back with the role root`]: returning.filter((name) => isRootIn(restored, name)),
    [`users that ${verb} have the password in the backup`]: differing(({ passwordHash }) => passwordHash),
    [`users that ${verb} have different roles`]: differing(({ roles }) => roles.join()),
    [`roles that ${verb} have different permissions`]: [...restored.roles].flatMap(([name, permissions]) =>
      (present.roles.get(name) ?? permissions) === permissions ? [] : name,
    ),
  };

  const lines: string[] = [];
  if (present.isEnabled !== restored.isEnabled) {
    lines.push(`warning: authentication ${verb} be turned ${state}`);
  }
  for (const [title, names] of Object.entries(changes)) {
    if (names.length > 0) lines.push(`${title}: ${listOf(names)}`);
  }
  return lines;
}

/**
 * Returns a warning if the current etcd user may lose root access by restoring a backup, e.g. because the backup has a
 * different password. The warning says how to regain access.
 */
export function describeLockout(
  present: Authentication | undefined,
  restored: Authentication,
  { name, hasPassword, grantRoot }: Operator,
): string | undefined {
  if (!restored.isEnabled) return undefined;

  const user = restored.users.get(name ?? "");
  const isRoot = isRootIn(restored, name ?? "");
  const isSamePassword = present?.users.get(name ?? "")?.passwordHash === user?.passwordHash;
  if (isRoot && (!hasPassword || isSamePassword)) return undefined;

  const ways = waysToGetIn(restored, grantRoot).join("\n  or ");
  return `warning: ${lockoutProblem(name, isRoot)}\n  to get in after the restore, ${ways}`;
}

function lockoutProblem(name: string | undefined, isRoot: boolean): string {
  if (name === undefined) return "commands will need a user";
  if (isRoot) return `the present password of ${quoteForShell(name)} may stop working`;
  return `you will be locked out: ${quoteForShell(name)} does not have the role root in this backup`;
}

function waysToGetIn(state: Authentication, grantRoot: Operator["grantRoot"]): string[] {
  const logins = rootsWithPassword(state).map((name) => `--user ${quoteForShell(name)}`);
  const commands = grantRoot([...state.users.keys()]);

  const ways: string[] = [];
  if (logins.length > 0) ways.push(`use ${joinOr(logins)}, with the password from the time of the backup`);
  if (commands.length > 0) ways.push(["run:", ...commands].join("\n    "));
  if (ways.length === 0) ways.push("use a client certificate with the common name root");
  return ways;
}
