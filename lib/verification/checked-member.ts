import { settle, type MemberClient } from "../client";
import type { ListedMember, MemberFacts } from "../client/member-status";
import type { CheckedMember } from "./check";
import type { ClusterConnection } from "./options";
import { memberMetrics } from "./probes/metrics";
import { probePeerPort } from "./probes/ports";
import { probeTls } from "./probes/tls-handshake";
import type { Session } from "./session";

/**
 * Starts querying one member, and returns an object that caches its responses for all health checks. The status and
 * member list are requested immediately. Metrics requests and TLS handshakes wait until a check needs them.
 */
export function askMember(client: MemberClient, session: Session, options: ClusterConnection): CheckedMember {
  const { endpoint } = client;
  const { probeOptions } = session;

  const joiningUrls = options.expectation?.joining?.flatMap(({ peerUrls }) => peerUrls) ?? [];
  const withoutJoining = (list: readonly ListedMember[]): ListedMember[] =>
    list.filter(({ peerUrls }) => !peerUrls.some((url) => joiningUrls.includes(url)));

  const status = session.askStatus(client);
  const memberList = settle(session.listMembers(client).then(withoutJoining));

  /** The member's peer URLs from the expectation, or else from etcd's member list; empty if they are unknown. */
  const ownPeerUrls = async (): Promise<readonly string[]> => {
    const expected = options.expectation?.members.find(({ name }) => name === endpoint.label)?.peerUrls ?? [];
    if (expected.length > 0) return expected;

    const [answer, list] = await Promise.all([status, memberList]);
    if (!answer.ok || !list.ok) return [];
    return list.value.find(({ id }) => id === answer.value.memberId)?.peerUrls ?? [];
  };

  return {
    endpoint,
    client,
    status,
    memberList,
    handshake: once(() => probeTls(endpoint, probeOptions.tlsContexts.own(), probeOptions.callTimeoutMs)),
    peers: once(async () => {
      const urls = await ownPeerUrls();
      return Promise.all(urls.map((url) => probePeerPort(endpoint, url, probeOptions)));
    }),
    metrics: once(async () => {
      const answer = await status;
      return answer.ok ? settle(memberMetrics(endpoint, probeOptions)) : answer;
    }),
  };
}

export async function factsOf({ endpoint, status, memberList }: CheckedMember): Promise<MemberFacts> {
  return { endpoint, status: await status, memberList: await memberList };
}

/** Returns a function that sends the request on its first call, and reuses the answer afterwards. */
export function once<T>(request: () => Promise<T>): () => Promise<T> {
  let answer: Promise<T> | undefined;
  return () => (answer ??= request());
}
