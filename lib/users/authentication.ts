/** Plans and applies the key `auth` of the definition, for `up`, `roll`, `restore` and a deploy. */
import { applySteps, disableAuth, enableAuth } from "../access/apply";
import { markedClients } from "../access/clients";
import { deleteUser } from "../access/compare";
import type { ClientProblem } from "../access/compare-clients";
import { permissionTable } from "../access/permission-table";
import { isAuthEnabled, readNames, readUsers, ROOT, type User } from "../access/users";
import { listOf, OPEN_ACCESS_WARNING } from "../backups/authentication";
import { compareAdministrators, managedUsers, type Administrator } from "../changes/member-users";
import { untilAccepted } from "../changes/membership";
import type { ClusterClient, MemberClient } from "../client";
import { hasManagedPki, type Cluster } from "../cluster/cluster";
import { OPERATOR } from "../cluster/pki-layout";
import { labelOf } from "../cluster/traits";
import { commandFor, quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { joinAnd } from "../common/messages";
import type { Progress } from "../common/print";
import { applicationLeaves } from "../pki/inventory";
import { planPki, type LeafPlan } from "../pki/plan";
import { PasswordFinder } from "./passwords";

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
  readonly member: MemberClient;
  /** Our users that need a change. */
  readonly administrators: readonly Administrator[];
  /** Whether authentication has to be turned on or off. */
  readonly switches: boolean;
  readonly summary: readonly string[];
  /** The lines about who loses access, and who keeps it unexpectedly. In an existing cluster, they need consent. */
  readonly concerns: readonly string[];
}

export interface AuthRequest {
  /** Whether this run has created the cluster. No application depends on it yet, so nothing may keep it open. */
  readonly isNew: boolean;
  /** Whether this run applies `clients` first, so that their users need no review. @default false */
  readonly appliesClients?: boolean | undefined;
  /** The clients that this run could not repair. They keep authentication off in an existing cluster. @default [] */
  readonly clientProblems?: readonly ClientProblem[] | undefined;
  /** Checks the latest plan before it is applied, and throws to stop it. */
  readonly review: (plan: AuthPlan) => Promise<void> | void;
  /** The finder of an earlier plan, which saves a second download of the database. @default - a new one */
  readonly passwords?: PasswordFinder;
}

/**
 * Plans how to enable or disable authentication. `cluster.auth` must be a boolean.
 *
 * @throws {UsageError} if an application seems to use the name of one of our users, and would get the role root
 * @throws EndpointProblem
 */
export async function planAuth(
  client: ClusterClient,
  cluster: Cluster,
  request: Omit<AuthRequest, "review"> & { readonly passwords: PasswordFinder },
  progress: Progress,
): Promise<AuthPlan> {
  const { isNew, appliesClients, clientProblems = [], passwords } = request;
  const { member, value: names } = await client.hedged(readNames, progress);
  const wouldLockOut = !isNew && clientProblems.length > 0;
  const switches = names.isAuthEnabled !== cluster.auth && !wouldLockOut;
  const enables = switches && cluster.auth === true;

  const managed = managedUsers(cluster);
  const clients = appliesClients === true ? cluster.clients : undefined;
  const declared = new Set(clients && [...Object.keys(clients), ...markedClients(names.roles)]);
  const selected = names.users.filter((name) => managed.includes(name) || (enables && !declared.has(name)));
  const users = await readUsers(member, selected);
  const withPassword = await passwords.find(member, selected);

  const compared = compareAdministrators(managed, users, withPassword);
  const conflicting = compared.filter(({ conflicts }) => conflicts.length > 0);
  if (conflicting.length > 0 && !(isNew && enables)) throw conflictError(conflicting, names.isAuthEnabled);
  const administrators = compared.map(replacedIfConflicting).filter(({ steps }) => steps.length > 0);

  const summary = administrators.length === 0 ? [] : [`grant the role root to ${namesOf(administrators)}`];
  const plan = { member, administrators, switches, summary, concerns: [] };
  if (!switches) return plan;
  if (!enables) return { ...plan, concerns: [`disable authentication: ${OPEN_ACCESS_WARNING}`] };

  const others = users.filter(({ name }) => !managed.includes(name));
  const leaves = isNew
    ? []
    : lockedOut(cluster, names.users, withPassword).filter(({ owner }) => !declared.has(owner));
  const replaced = conflicting.map(
    ({ name, conflicts }) => `the user ${name} is replaced, because ${joinAnd(conflicts)}`,
  );
  const concerns = [...replaced, ...describeLockout(leaves), ...describeOthers(others, withPassword)];
  summary.push("enable authentication");
  if (concerns.length > 0) {
    summary.push("  Patroni and APISIX then need a password, and a certificate without a common name");
  }
  return { ...plan, concerns };
}

const namesOf = (administrators: readonly Administrator[]): string =>
  joinAnd(administrators.map(({ name }) => name));

/** Plans to create a user again if a client has taken its name, because that client may know its password. */
function replacedIfConflicting(administrator: Administrator): Administrator {
  const { name, conflicts } = administrator;
  if (conflicts.length === 0) return administrator;

  const created = compareAdministrators([name], [], []).flatMap(({ steps }) => steps);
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

function conflictError(conflicting: readonly Administrator[], isEnabled: boolean): UsageError {
  const names = conflicting.map(({ name }) => name);
  // etcd does not delete root while authentication is enabled, and without its user, the operator is locked out.
  const disable = isEnabled && (names.includes(ROOT) || names.includes(OPERATOR)) ? ["auth disable"] : [];
  const commands = [...disable, ...names.map((name) => `user delete ${name}`)];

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
 * Enables or disables authentication to match `cluster.auth`, which must be a boolean. First gives our own users the
 * role root. Safe to repeat after an interruption.
 *
 * @returns whether it has turned authentication on or off
 * @throws {UsageError} if an application seems to use the name of one of our users
 * @throws {ExternalError} if the members reject a request
 */
export function applyAuth(
  client: ClusterClient,
  cluster: Cluster,
  request: AuthRequest,
  progress: Progress,
): Promise<boolean> {
  const { review, passwords = new PasswordFinder(progress) } = request;
  const verb = cluster.auth === true ? "enable" : "disable";
  return untilAccepted({ purpose: `${verb} authentication` }, progress.signal, async () => {
    const plan = await planAuth(client, cluster, { ...request, passwords }, progress);
    await review(plan);

    const { member, administrators, switches } = plan;
    await applySteps(
      member,
      administrators.flatMap(({ steps }) => steps),
      progress,
    );
    if (administrators.length > 0) progress.onLine(`granted the role root to ${namesOf(administrators)}`);
    if (!switches) return false;

    await (verb === "enable" ? enableAuth(member, progress) : disableAuth(member));
    progress.onLine(`${verb}d authentication`);
    // Until now, any client could replace our users.
    if (verb === "enable") await planAuth(client, cluster, { isNew: false, passwords }, progress);
    return true;
  });
}

/**
 * Enables authentication in a run that cannot ask, such as a deploy.
 *
 * @returns false if it was already on
 * @throws {ExternalError} if enabling it in an existing cluster needs consent
 */
export async function enableUnasked(
  client: ClusterClient,
  cluster: Cluster,
  request: Omit<AuthRequest, "review">,
  progress: Progress,
): Promise<boolean> {
  const { value: isEnabled } = await untilAccepted({ purpose: "read the users" }, progress.signal, () =>
    client.hedged(isAuthEnabled, progress),
  );
  if (isEnabled) return false;

  const review = ({ concerns }: AuthPlan): void => {
    if (concerns.length === 0) return;
    ["when authentication is enabled:", ...concerns].forEach((line) => progress.onLine(line));
    if (request.isNew) return;

    throw new ExternalError(
      `authentication is still off in ${labelOf(cluster)}: enabling it needs your confirmation`,
      {
        remedy: `to review and enable it, run ${quotedCommand("roll")}\nto leave the cluster open, set auth: false`,
      },
    );
  };
  return applyAuth(client, cluster, { ...request, review }, progress);
}
