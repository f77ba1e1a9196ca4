import { settle, type MemberClient } from "../client";
import type { ListedMember, MemberFacts } from "../client/member-status";
import type { CheckedMember } from "./check";
import type { ClusterConnection } from "./options";
import { memberMetrics } from "./probes/metrics";
import { peerUrlsOf, probePeerPort } from "./probes/ports";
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

  return {
    endpoint,
    client,
    status,
    memberList,
    handshake: once(() => probeTls(endpoint, probeOptions.tlsContexts.own(), probeOptions.callTimeoutMs)),
    peers: once(async () => {
      const urls = await peerUrlsOf(endpoint, options.expectation, status, memberList);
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
