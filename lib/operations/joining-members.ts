/** A deploy to AWS creates the machines of new members, but does not promote them. */
import { ClusterClient, settle } from "../client";
import { joinAnd } from "../messages";
import { defaultCallTimeoutMs, type AskOptions, type ExpectedMember } from "../verification";
import { listMembers } from "../verification/probes/member-status";
import { clientUrls } from "./connection/connect";

/**
 * Excludes learners, and members that are not in the member list yet, from the checks. Excludes none if no member
 * responds, as at the first deploy.
 */
export async function withoutJoiningMembers(connection: AskOptions): Promise<AskOptions> {
  const { expectation, signal, tls, user, connectTo, callTimeoutMs = defaultCallTimeoutMs } = connection;
  if (expectation === undefined || connection.privateNetwork !== true) return connection;
  const client = ClusterClient.open({
    endpoints: clientUrls(connection),
    tls,
    user,
    connectTo,
    callTimeoutMs,
  });
  const answer = await settle(client.hedged(listMembers, { signal })).finally(() => client.close());
  const voters = answer.ok ? answer.value.value.filter(({ isLearner }) => !isLearner) : [];
  const members = expectation.members.filter(({ name, peerUrls }) =>
    voters.some((voter) => voter.name === name || voter.peerUrls.some((url) => peerUrls.includes(url))),
  );
  if (members.length === 0) return connection;
  const joining = expectation.members.filter((member) => !members.includes(member));
  return { ...connection, expectation: { ...expectation, members, joining } };
}

export function joiningNotice(joining: readonly ExpectedMember[]): string {
  const names = joinAnd(joining.map(({ name }) => name));
  return `still joining, and not verified: ${names}\n  To finish, run \`cdktf-etcd roll --target aws\`; for your own stack, with --stack FOLDER instead.`;
}
