/** What the user has to do outside of the cluster, as lines for the end of `up`, `roll` and `restore`. */
import type { ListedMember } from "../client/member-status";
import { stateFileName, type Cluster } from "../cluster/cluster";
import { outputsOf, sshDestination, type ClusterOutputs, type MemberOutput } from "../cluster/outputs";
import { TRAITS } from "../cluster/traits";
import { quotedCommand } from "../common/advice";
import { joinAnd } from "../common/messages";

const TEAMS = "docs/certificates.md#teams-and-ci";

export function afterFirstDeploy(cluster: Cluster): string[] {
  const { target, etcd, tls } = cluster;
  const { backup } = etcd;
  if (TRAITS[target].isOnThisMachine) return [];

  const backups = backup === undefined ? "take backups, and copy them" : "copy the backups";
  const folder = tls?.pkiFolder;
  const steps =
    backup?.copyCommand === undefined ? [`${backups} to a second place: see docs/backups.md`] : [];
  steps.push(`run ${quotedCommand("maintain")} every night: see docs/monitoring.md#maintenance`);
  steps.push("set up alerts: see docs/monitoring.md");
  if (folder !== undefined) steps.push(`back up ${folder}, and share it with your team: see ${TEAMS}`);
  if ("aws" in cluster && cluster.aws.state === undefined) {
    steps.push(
      `back up ${stateFileName(cluster)} after each change, or move it to S3: see docs/aws.md#the-state`,
    );
  }
  return steps.map((step) => `for production, ${step}`);
}

/**
 * Returns the to-do list to print after member addresses have changed, e.g. to give clients the new endpoints.
 *
 * @param before etcd's member list before the change; empty if all machines are new
 * @returns an empty list if no address has changed
 */
export function afterMove(
  cluster: Cluster,
  before: readonly ListedMember[],
  { members, learners, ssh }: ClusterOutputs = outputsOf(cluster),
): string[] {
  const { target, etcd, tls } = cluster;
  const { isOnThisMachine } = TRAITS[target];

  // If a run was interrupted while a member joined, that member is a learner, and its steps were not printed.
  const settled = before.filter(({ name, isLearner }) => !isLearner || learners.includes(name));
  const added = members.filter((member) => !settled.some((listed) => isAt(listed, member)));
  const hasLeft = before.some((listed) => !members.some((member) => isAt(listed, member)));
  if ((added.length === 0 && !hasLeft) || (isOnThisMachine && before.length === 0)) return [];

  const steps = [`give all clients the new endpoints, which ${quotedCommand("connect")} prints`];
  if (cluster.members[0]?.metricsUrl !== undefined) {
    steps.push(
      `run ${quotedCommand("monitoring")} with your usual options, and reload Prometheus with the new files`,
    );
  }
  if (etcd.backup?.copyCommand !== undefined && ssh !== undefined && added.length > 0) {
    const names = joinAnd(added.map(({ name }) => name));
    steps.push(`install the program and the credentials for copyCommand on ${names}`);
  }

  for (const member of added) {
    if (ssh !== undefined && member.hostKey === undefined) {
      const command = `ssh ${sshDestination(member, ssh).join(" ")} cat /etc/ssh/ssh_host_ed25519_key.pub`;
      steps.push(`for other checkouts, set hostKey of ${member.name}: \`${command}\``);
    }
  }
  const keys = tls?.pkiFolder === undefined || added.length === 0 ? "" : ` and ${tls.pkiFolder}`;
  if (!isOnThisMachine) steps.push(`share the definition${keys} with other checkouts: see ${TEAMS}`);

  return ["the members' addresses have changed; still to do:", ...steps.map((step) => `  - ${step}`)];
}

/**
 * Whether an entry of etcd's member list has the address of a deployed member. Falls back to the peer URL, because etcd
 * lists a member's client URL only after it has started.
 */
const isAt = ({ clientUrls, peerUrls }: ListedMember, { endpoint, peerUrl }: MemberOutput): boolean =>
  clientUrls.length === 0 ? peerUrls.includes(peerUrl) : clientUrls.includes(endpoint);
