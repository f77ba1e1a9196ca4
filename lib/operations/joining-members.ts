/** A deploy to AWS creates the machines of new members, but does not promote them. */
import { ClusterClient, settle } from "../client";
import { clientUrls } from "../connection/connect";
import { defaultCallTimeoutMs, type ClusterConnection } from "../verification";
import { listMembers } from "../verification/probes/member-status";

/**
 * Excludes learners, and members that are not in the member list yet, from the checks. Excludes none if no member
 * responds, as at the first deploy.
 */
export async function withoutJoiningMembers(connection: ClusterConnection): Promise<ClusterConnection> {
  const { expectation, signal, tls, user, connectTo, callTimeoutMs = defaultCallTimeoutMs } = connection;
  if (expectation === undefined || connection.privateNetwork !== true) return connection;
  const endpoints = clientUrls(connection);
  const answer = await ClusterClient.with({ endpoints, tls, user, connectTo, callTimeoutMs }, (client) =>
    settle(client.hedged(listMembers, { signal })),
  );
  const voters = answer.ok ? answer.value.value.filter(({ isLearner }) => !isLearner) : [];
  const members = expectation.members.filter(({ name, peerUrls }) =>
    voters.some((voter) => voter.name === name || voter.peerUrls.some((url) => peerUrls.includes(url))),
  );
  if (members.length === 0) return connection;
  const joining = expectation.members.filter((member) => !members.includes(member));
  return { ...connection, expectation: { ...expectation, members, joining } };
}
