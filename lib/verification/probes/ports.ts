import type { SecureContext } from "node:tls";
import { isSignedByAny } from "../../certificates/facts";
import { certificatesIn } from "../../certificates/pem";
import { addressOf, pause, type Answer, type Endpoint, type TlsOptions } from "../../client";
import { getVersion, type VersionReply } from "../../common/etcd-version";
import { isLoopback, isUnspecified } from "../addresses";
import type { ClusterExpectation } from "../options";
import type { ListedMember, StatusAnswer } from "./member-status";
import { probeTls, type TlsContexts, type TlsHandshake } from "./tls-handshake";

/** How an endpoint without a status responds to other requests. */
export interface EndpointProbe {
  /** The handshake with the client certificate. It also shows whether the port accepts TCP connections. */
  readonly tls: TlsHandshake;
  readonly inTheClear: VersionReply;
  readonly overTls: VersionReply;
  /** The peer port, if this machine can reach it. */
  readonly peer: PeerProbe | undefined;
}

interface PeerProbe {
  /** Whether the process responds at all. */
  readonly isAlive: boolean;
  /** Empty for plain text. */
  readonly chain: TlsHandshake["chain"];
}

interface ProbeTimes {
  readonly timeoutMs: number;
  /** During this time, only the TLS handshake runs: more connections would slow down a busy member. */
  readonly holdBackMs: number;
  /** Aborted when the result is no longer needed. */
  readonly signal: AbortSignal;
}

/** Tries TLS and plain text at an endpoint, and the peer port. Never rejects; `undefined` if aborted. */
export async function probeEndpoint(
  endpoint: Endpoint,
  peerUrls: () => readonly string[],
  contexts: TlsContexts,
  { timeoutMs, holdBackMs, signal }: ProbeTimes,
): Promise<EndpointProbe | undefined> {
  const shakingHands = probeTls(endpoint, contexts.own(), timeoutMs);
  if (!(await pause(holdBackMs, signal))) return undefined;
  const leftMs = timeoutMs - holdBackMs;
  const [tls, inTheClear, overTls, peer] = await Promise.all([
    shakingHands,
    getVersion(endpoint.address, leftMs),
    getVersion(endpoint.address, leftMs, { tls: contexts.bare() }),
    probePeer(endpoint, peerUrls(), contexts, leftMs),
  ]);
  return { tls, inTheClear, overTls, peer };
}

async function probePeer(
  endpoint: Endpoint,
  peerUrls: readonly string[],
  contexts: TlsContexts,
  timeoutMs: number,
): Promise<PeerProbe | undefined> {
  const url = peerUrls.find((candidate) => whyUnreachable(endpoint, candidate) === undefined);
  if (url === undefined) return undefined;
  const address = addressOf(url);
  const [tls, version] = await Promise.all([
    probeTls({ address, serverName: address.host }, contexts.peer(), timeoutMs),
    url.startsWith("https:") ? undefined : getVersion(address, timeoutMs),
  ]);
  const { connected, chain, error } = tls;
  const isAlive = version?.server === "etcd" || chain.length > 0 || error !== undefined;
  return connected ? { isAlive, chain } : undefined;
}

/** Why this machine cannot reach a peer URL; `undefined` if it may. */
function whyUnreachable({ address, serverName }: Endpoint, peerUrl: string): string | undefined {
  if (address.host !== serverName) return "the peer port is not reachable through the tunnel";
  // etcd also accepts Unix sockets and addresses with a zone.
  if (!/^https?:/.test(peerUrl) || !URL.canParse(peerUrl))
    return `${peerUrl} cannot be checked from this machine`;
  const { host } = addressOf(peerUrl);
  const isMemberOnly = isLoopback(host) || isUnspecified(host);
  return isMemberOnly && !isLoopback(serverName)
    ? `${peerUrl} is not reachable from other machines`
    : undefined;
}

/** How a member responds at a peer URL to a client that is not its peer. */
export interface PeerPort {
  readonly url: string;
  /** Host that the certificate must be valid for; empty if the port is not reachable from this machine. */
  readonly host: string;
  /** Why the port is not reachable from this machine. */
  readonly unreached: string | undefined;
  /** The handshake without a client certificate. */
  readonly tls: TlsHandshake;
  /** The answer to a self-signed client certificate; `undefined` without TLS. */
  readonly toForeign: TlsHandshake["answer"] | undefined;
  /** The answer to our client certificate; `undefined` if peers may use the same CA. */
  readonly toClient: TlsHandshake["answer"] | undefined;
  readonly inTheClear: VersionReply;
}

const unseen: Pick<PeerPort, "tls" | "toForeign" | "toClient" | "inTheClear"> = {
  tls: { connected: false, chain: [], chainError: undefined, answer: "undecided", error: undefined },
  toForeign: undefined,
  toClient: undefined,
  inTheClear: { server: "silent" },
};

/** The peer URLs of a member, from the definition or its own member list. */
export async function peerUrlsOf(
  { label }: Endpoint,
  expectation: ClusterExpectation | undefined,
  status: Promise<StatusAnswer>,
  memberList: Promise<Answer<readonly ListedMember[]>>,
): Promise<readonly string[]> {
  const expected = expectation?.members.find(({ name }) => name === label)?.peerUrls ?? [];
  if (expected.length > 0) return expected;
  const [answer, list] = await Promise.all([status, memberList]);
  if (!answer.ok || !list.ok) return [];
  return list.value.find(({ id }) => id === answer.value.memberId)?.peerUrls ?? [];
}

/** Never rejects. */
export async function probePeerPort(
  endpoint: Endpoint,
  url: string,
  contexts: TlsContexts,
  timeoutMs: number,
): Promise<PeerPort> {
  const why = whyUnreachable(endpoint, url);
  if (why !== undefined) return { url, host: "", unreached: why, ...unseen };
  const address = addressOf(url);
  const { host } = address;
  const shakeHands = (context: SecureContext): Promise<TlsHandshake> =>
    probeTls({ address, serverName: host }, context, timeoutMs);
  const answerTo = async (context: SecureContext): Promise<TlsHandshake["answer"]> =>
    (await shakeHands(context)).answer;
  const isTls = url.startsWith("https:");
  const [tls, toForeign, toClient, inTheClear] = await Promise.all([
    shakeHands(contexts.peer()),
    isTls ? answerTo(contexts.foreign()) : undefined,
    isTls && isForClientsOnly(contexts.options) ? answerTo(contexts.own()) : undefined,
    getVersion(address, timeoutMs),
  ]);
  const unreached = tls.connected ? undefined : `${url} is not reachable from this machine`;
  return { url, host, unreached, tls, toForeign, toClient, inTheClear };
}

/** Whether peers should reject our client certificate. If the peer CA is not known, one CA may sign both. */
function isForClientsOnly({ cert, peerCa }: TlsOptions = {}): boolean {
  return (
    cert !== undefined && peerCa !== undefined && !isSignedByAny(certificatesIn(cert), certificatesIn(peerCa))
  );
}
