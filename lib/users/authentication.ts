/** Plans and applies the key `auth` of the definition. */
import { applySteps, disableAuth, enableAuth } from "../access/apply";
import { markedClients } from "../access/clients";
import { deleteUser } from "../access/compare";
import type { ClientComparison } from "../access/compare-clients";
import { permissionTable } from "../access/permission-table";
import { readNames, readUsers, ROOT, type User } from "../access/users";
import { listOf, OPEN_ACCESS_WARNING } from "../backups/authentication";
import { compareAdministrators, type Administrator } from "../changes/member-users";
import type { MemberClient } from "../client";
import { hasManagedPki, hasOwnCertificates, type Cluster } from "../cluster/cluster";
import { commandFor, quotedCommand } from "../common/advice";
import { UsageError } from "../common/errors";
import { joinAnd, quoteForShell } from "../common/messages";
import type { Progress } from "../common/print";
import { applicationLeaves } from "../pki/inventory";
import { planPki, type LeafPlan } from "../pki/plan";
import { administratorsOf } from "./administrators";
import type { PasswordFinder } from "./passwords";

/** What enabling authentication means for applications whose certificates are not in `pki/`. */
export const UNKNOWN_APPLICATIONS_WARNING =
  "warning: each application will be locked out unless the common name of its certificate is in clients, or has a user";

/**
 * Returns the client certificates of applications that could not log in with etcd authentication enabled, because they
 * lack an etcd user or a required password.
 */
export const lockedOut = (
  cluster: Cluster,
  users: readonly string[],
  withPassword: readonly string[],
): LeafPlan[] =>
  (hasManagedPki(cluster) ? applicationLeaves(planPki(cluster)) : []).filter(
    // An application needs a password if its certificate has no common name.
    ({ owner, hasCommonName }) => owner !== ROOT && !(hasCommonName ? users : withPassword).includes(owner),
  );

export const lockoutWarning = (leaves: readonly LeafPlan[]): string =>
  `warning: applications that cannot log in will be locked out: ${joinAnd(leaves.map(({ owner }) => owner))}`;

export interface AuthPlan {
  /** Our users that need a change. */
  readonly administrators: readonly Administrator[];
  /** Whether authentication has to be turned on or off. */
  readonly switches: boolean;
  readonly summary: readonly string[];
  /** The lines about who loses access, and who keeps it unexpectedly. In an existing cluster, they need consent. */
  readonly concerns: readonly string[];
}

interface AuthRequest {
  /** Whether this run has created the cluster. */
  readonly isNew: boolean;
  /** What this run does to the clients first. Their problems keep authentication off in an existing cluster. */
  readonly clients: ClientComparison | undefined;
  readonly passwords: PasswordFinder;
}

/**
 * Plans how to enable or disable authentication. `cluster.auth` must be a boolean.
 *
 * @throws {UsageError} if an application seems to use the name of one of our users, and would get the role root
 * @throws EndpointProblem
 */
export async function planAuth(
  member: MemberClient,
  cluster: Cluster,
  { isNew, clients, passwords }: AuthRequest,
): Promise<AuthPlan> {
  const names = await readNames(member);
  if (cluster.auth !== true) {
    const concerns = names.isAuthEnabled ? [`disable authentication: ${OPEN_ACCESS_WARNING}`] : [];
    return { administrators: [], switches: names.isAuthEnabled, summary: [], concerns };
  }

  const wouldLockOut = !isNew && clients !== undefined && clients.problems.length > 0;
  const enables = !names.isAuthEnabled && !wouldLockOut;

  const wanted = administratorsOf(cluster);
  const managed = wanted.names;
  const declared = new Set(
    cluster.clients && [...Object.keys(cluster.clients), ...markedClients(names.roles)],
  );
  const selected = names.users.filter((name) => managed.includes(name) || (enables && !declared.has(name)));
  const users = await readUsers(member, selected);
  const withPassword = await passwords.find(member, selected);

  const compared = compareAdministrators(wanted, users, withPassword);
  const conflicting = compared.filter(({ conflicts }) => conflicts.length > 0);
  if (conflicting.length > 0 && !(isNew && enables)) {
    throw conflictError(cluster, conflicting, names.isAuthEnabled);
  }
  const administrators = compared.map(replacedIfConflicting).filter(({ steps }) => steps.length > 0);

  const summary = administrators.length === 0 ? [] : [`grant the role root to ${namesOf(administrators)}`];
  const plan = { administrators, switches: enables, summary, concerns: [] };
  if (!enables) return plan;

  const others = users.filter(({ name }) => !managed.includes(name));
  const leaves = isNew
    ? []
    : lockedOut(cluster, names.users, withPassword).filter(({ owner }) => !declared.has(owner));
  const replaced = conflicting.map(
    ({ name, conflicts }) => `the user ${name} is replaced, because ${joinAnd(conflicts)}`,
  );
  const concerns = [...replaced, ...describeLockout(leaves), ...describeOthers(others, withPassword)];
  summary.push("enable authentication");
  if (hasOwnCertificates(cluster)) {
    if (!isNew) concerns.unshift(UNKNOWN_APPLICATIONS_WARNING);
  } else if (concerns.length > 0) {
    summary.push("  Patroni and APISIX then need a password, and a certificate without a common name");
  }
  return { ...plan, concerns };
}

const namesOf = (administrators: readonly Administrator[]): string =>
  joinAnd(administrators.map(({ name }) => quoteForShell(name)));

/** Plans to create a user again if a client has taken its name, because that client may know its password. */
function replacedIfConflicting(administrator: Administrator): Administrator {
  const { name, conflicts } = administrator;
  if (conflicts.length === 0) return administrator;

  const created = compareAdministrators({ names: [name], operator: undefined }, [], []).flatMap(
    ({ steps }) => steps,
  );
  return { ...administrator, steps: [deleteUser(name), ...created] };
}

function describeLockout(leaves: readonly LeafPlan[]): string[] {
  if (leaves.length === 0) return [];
  return [`${lockoutWarning(leaves)}; to keep them, declare them in clients, and run ${quotedCommand("up")}`];
}

function describeOthers(others: readonly User[], withPassword: readonly string[]): string[] {
  if (others.length === 0) return [];

  const table = permissionTable(others).replace(/^/gm, "  ").split("\n");
  const names = others.map(({ name }) => name).filter((name) => withPassword.includes(name));
  if (names.length > 0) table.push(`  any client could have set the password of ${listOf(names)}`);
  return [
    "these users will have the permissions below; check them, because any client could have created them:",
    ...table,
  ];
}

function conflictError(
  cluster: Cluster,
  conflicting: readonly Administrator[],
  isEnabled: boolean,
): UsageError {
  const names = conflicting.map(({ name }) => name);
  // etcd does not delete root while authentication is enabled, and without its user, the operator is locked out.
  const { operator } = administratorsOf(cluster);
  const disable =
    isEnabled && names.some((name) => name === ROOT || name === operator) ? ["auth disable"] : [];
  const commands = [...disable, ...names.map((name) => `user delete ${quoteForShell(name)}`)];

  const reasons = joinAnd(conflicting.flatMap(({ conflicts }) => conflicts));
  const risk = disable.length > 0 ? " (meanwhile, every client has full access)" : "";
  return new UsageError(`auth: true does not accept users that an application may have created: ${reasons}`, {
    remedy: [
      "to keep these users, set auth: keep; authentication then stays as it is",
      `to replace them${risk}, run:`,
      ...commands.map((words) => `  ${commandFor("etcdctl")} ${words}`),
      `  ${commandFor("up")}`,
    ].join("\n"),
  });
}

/**
 * Gives our own users the role root, and then enables or disables authentication, as planned.
 *
 * @throws {UsageError} if an application has replaced one of these users meanwhile
 * @throws EndpointProblem
 */
export async function applyAuth(
  member: MemberClient,
  cluster: Cluster,
  { administrators, switches }: AuthPlan,
  passwords: PasswordFinder,
  progress: Progress,
): Promise<void> {
  const steps = administrators.flatMap((administrator) => administrator.steps);
  await applySteps(member, steps, progress);
  if (steps.length > 0) progress.onLine(`granted the role root to ${namesOf(administrators)}`);
  if (!switches) return;

  if (cluster.auth !== true) {
    await disableAuth(member);
    progress.onLine("disabled authentication");
    return;
  }

  await enableAuth(member, progress);
  progress.onLine("enabled authentication");
  // Until now, any client could replace our users.
  await planAuth(member, cluster, { isNew: false, clients: undefined, passwords });
}
