/** The etcdctl commands that must go to one particular member. */
import { isAboutUser } from "../client";
import { quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { status, type ClusterConnection } from "../verification";

type Choice = (connection: ClusterConnection) => Promise<string[]>;

/** Returns the function that chooses the endpoints for an etcdctl command; undefined if any member can get it. */
export function endpointChoiceFor([subcommand, detail]: readonly string[]): Choice | undefined {
  if (subcommand === undefined || detail === undefined) return undefined;

  // etcdctl accepts the beginning of a word, such as `snap save`.
  if ("snapshot".startsWith(subcommand) && "save".startsWith(detail)) return forSnapshot;
  if ("member".startsWith(subcommand) && "promote".startsWith(detail)) return forPromotion;
  return undefined;
}

/**
 * Chooses the endpoint for `snapshot save`, which accepts only one, and waits forever if it does not respond. Prefers a
 * voting member that has a leader and no alarm. Falls back to any member that responds, because a snapshot does not
 * need a quorum.
 *
 * @throws {ExternalError} if no member responds
 */
async function forSnapshot(connection: ClusterConnection): Promise<string[]> {
  const rows = await status(connection);
  const healthy = rows.find(
    ({ status: member }) =>
      member?.leaderId !== undefined &&
      !member.isLearner &&
      member.alarms.every(({ memberId }) => memberId !== member.memberId),
  );
  // Members with authentication may deny access to their status, but respond.
  const chosen = healthy ?? rows.find(({ problem }) => problem === undefined || isAboutUser(problem.kind));
  if (chosen !== undefined) return [chosen.endpoint];

  const [first] = rows;
  throw new ExternalError(`no member responds: ${first?.endpoint}: ${first?.problem?.message}`, {
    remedy: `to see the cause for each member, run ${quotedCommand("verify")}`,
  });
}

/**
 * Chooses the leader for `member promote`, because a follower forwards the request without the user of a certificate:
 * https://github.com/etcd-io/etcd/issues/20757
 *
 * @throws {ExternalError} if no endpoint is the leader
 */
async function forPromotion(connection: ClusterConnection): Promise<string[]> {
  const rows = await status(connection);
  const leader = rows.find((row) => row.status?.isLeader === true);
  if (leader !== undefined) return [leader.endpoint];

  // The status may need a password, for which only etcdctl asks. Followers do forward such a user.
  const denying = rows.filter(({ problem }) => problem !== undefined && isAboutUser(problem.kind));
  if (denying.length > 0) return denying.map(({ endpoint }) => endpoint);

  throw new ExternalError("only the leader can promote a member, and no endpoint responds as the leader", {
    remedy: "use the endpoints of all members, and retry when they have a leader",
  });
}
