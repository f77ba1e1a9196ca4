/** Inspects the cluster before a restore overwrites it. */
import { rmSync } from "node:fs";
import { isAuthEnabled } from "../access/users";
import { rootRoleRemedy } from "../changes/membership";
import { EndpointProblem, isAboutUser, isOutOfReach, isTimeout, settle } from "../client";
import { quorum, type Cluster } from "../cluster/cluster";
import { quotedCommand } from "../common/advice";
import { CdktfEtcdError, ExternalError, UsageError } from "../common/errors";
import { status, type ClusterConnection } from "../verification";
import type { PresentAccess } from "./access";
import { readAuthentication } from "./auth-buckets";
import { presentAuthentication } from "./authentication";
import type { BackupFacts, Restore } from "./backup";
import { hasMixedData, hasReplacedUsers, isPending, restoreCommand, resumes } from "./restore-record";
import { selectBackup } from "./select";
import {
  AccessDeniedError,
  fetchSnapshot,
  sourceMembers,
  type BackupContext,
  type SourceMember,
} from "./take";

interface Context extends BackupContext {
  readonly cluster: Cluster;
  readonly savedMembers?: readonly unknown[] | undefined;
  readonly withUsers?: boolean | undefined;
}

export interface PresentState extends PresentAccess {
  /** The best member from which to back up the present data; undefined if none can be read. */
  readonly member: SourceMember | undefined;
  /** Why this machine cannot reach the members, if the plan therefore assumes that they have no quorum. */
  readonly whyUnreachable?: string | undefined;
}

interface Observation extends PresentState {
  /** Why the users are unknown, although a quorum may have some that must stay. */
  readonly doubt?: string | undefined;
}

/** Matches the kinds of problems that show a running member, but not whether it has a quorum. */
const RUNNING = /^(timed-out|no-quorum|(server|client)-certificate-.*)$/;
const WITH_USERS = "to restore the users of the backup instead, add --with-users";

/**
 * Returns the best member, and the present users.
 *
 * @throws {ExternalError} if the users would stay, but cannot be read
 */
export async function readPresentState(
  backup: BackupFacts,
  last: Restore | undefined,
  context: Context,
): Promise<PresentState> {
  const { doubt, whyUnreachable, ...present } = await observe(backup, last, context);
  if (present.isCurrent || context.withUsers === true) return present;
  if (isPending(last) && last.keepsUsers === true && !isNewerThan(last, backup)) {
    return { ...present, ...(await savedUsers(last, context)) };
  }
  // Members that an interrupted restore has started may hang, and their users are those of its backup.
  if (hasMixedData(last) || (context.cluster.auth === false && !present.member?.hasQuorum)) return present;
  if (doubt !== undefined) throw unknownUsersError(doubt);
  return { ...present, whyUnreachable };
}

/** Whether the members took a backup after a restore had begun, so that it has later users than that restore saved. */
const isNewerThan = (last: Restore, backup: BackupFacts): boolean =>
  backup.kind === "regular" && !resumes(backup, last) && backup.time > (last.time ?? "");

const unknownUsersError = (reason: string): ExternalError =>
  new ExternalError(`cannot read the present users: ${reason}`, {
    remedy: `see ${quotedCommand("verify")}, and retry, with a longer --call-timeout if the members are slow\n${WITH_USERS}`,
  });

/** The number of members that a quorum needs, even if the definition no longer has the lost ones. */
const quorumOf = ({ cluster, savedMembers = [] }: Context): number =>
  quorum(Math.max(cluster.members.length, savedMembers.length));

/**
 * Checks that members which this machine cannot reach are really down.
 *
 * @param runningMembers as their machines report it
 * @throws {ExternalError} if they may have a quorum
 */
export function requireDown(
  whyUnreachable: string | undefined,
  runningMembers: number,
  context: Context,
): void {
  if (whyUnreachable === undefined || runningMembers < quorumOf(context)) return;
  throw unknownUsersError(`the members run, but this machine does not reach them: ${whyUnreachable}`);
}

/** Reads the users that an interrupted restore would have kept. It may have stopped the members that had them. */
async function savedUsers(last: Restore, context: Context): Promise<PresentAccess> {
  const { usersIn } = last;
  const unreadable = (reason: string): ExternalError => {
    const start = hasMixedData(last)
      ? []
      : [`run ${quotedCommand("up")}, so that the members show their users`];
    return new ExternalError(
      `cannot read the users that the interrupted restore would have kept: ${reason}`,
      {
        remedy: [...start, WITH_USERS].join("\n"),
      },
    );
  };
  if (usersIn === undefined) throw unreadable("no backup has them");

  try {
    const { file } = await fetchSnapshot(await selectBackup(context.store, { name: usersIn }), context);
    const authentication = await readAuthentication(file).finally(() => rmSync(file));
    return { authentication, isCurrent: true, usersIn };
  } catch (error) {
    throw error instanceof ExternalError ? unreadable(error.message) : error;
  }
}

async function observe(
  { kind }: BackupFacts,
  last: Restore | undefined,
  context: Context,
): Promise<Observation> {
  let doubt: string | undefined;
  try {
    return await context.withClient(async (client, connection) => {
      const members = await settle(sourceMembers(client));
      if (members.ok) return readUsers(members.value[0], connection, context);
      doubt = await signOfQuorum(connection, context);
      // `withClient` explains the problem, for example by the failure of a tunnel.
      throw members.problem;
    });
  } catch (error) {
    if (!(error instanceof CdktfEtcdError) || error instanceof UsageError) throw error;

    // The restore that is undone may have locked the user out. The stopped members still give their final state.
    const isUndo = kind === "before-restore" && context.withUsers === true;
    const deniesAccess = error instanceof AccessDeniedError;
    if (deniesAccess && !isUndo) {
      let remedy = rootRoleRemedy();
      if (last?.undo !== undefined && hasReplacedUsers(last)) {
        remedy += `\nto undo the last restore, which needs no user, run: ${restoreCommand(last.undo, { withUsers: true })}`;
      }
      throw new AccessDeniedError(error.message, { remedy });
    }

    context.onLine(`cannot read the present state: ${error.message}`);
    // Other problems come from the machine itself, such as a closed port, or a change of `tls`.
    const isUnreachable =
      !(error instanceof EndpointProblem) || isOutOfReach(error.kind) || isTimeout(error.kind);
    const whyUnreachable = isUnreachable ? error.message : undefined;
    return {
      member: undefined,
      authentication: undefined,
      isCurrent: false,
      deniesAccess,
      doubt,
      whyUnreachable,
    };
  }
}

async function readUsers(
  member: SourceMember,
  connection: ClusterConnection,
  context: Context,
): Promise<Observation> {
  const users = await settle(presentAuthentication(member, context));
  if (!users.ok && isAboutUser(users.problem.kind)) throw new AccessDeniedError(users.problem.message);
  const authentication = users.ok ? users.value : undefined;

  const state = { member, authentication, isCurrent: member.hasQuorum && authentication !== undefined };
  if (state.isCurrent || authentication?.isEnabled === false) return state;
  if (!member.hasQuorum) return { ...state, doubt: await signOfQuorum(connection, context) };

  // Without authentication, no users have to stay.
  const isEnabled = await settle(isAuthEnabled(member.client));
  if (isEnabled.ok && !isEnabled.value) return state;
  return { ...state, doubt: users.ok ? `the database of ${member.name} is damaged` : users.problem.message };
}

/** Returns why members that have failed a read may still have a quorum; undefined if they have none. */
async function signOfQuorum(connection: ClusterConnection, context: Context): Promise<string | undefined> {
  if (context.withUsers === true) return undefined;

  // Unlike a plain request, this tells a dead machine from a member that accepts connections.
  const endpoints = await status(connection);
  if (endpoints.some((endpoint) => endpoint.status?.leaderId !== undefined)) {
    return "the members have a leader, but complete no read";
  }

  // A member that waits for a quorum does not respond either, but then most others are down.
  const problems = endpoints.flatMap(({ problem }) => (problem && RUNNING.test(problem.kind) ? problem : []));
  return problems.length >= quorumOf(context) ? problems[0]!.message : undefined;
}
