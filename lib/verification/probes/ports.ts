import type { SecureContext } from "node:tls";
import { addressOf, type Address, type Answer, type Endpoint, type TlsOptions } from "../../client";
import type { ListedMember, StatusAnswer } from "../../client/member-status";
import { getVersion, type VersionReply } from "../../common/version-probe";
import { isSignedByAny } from "../../x509/facts";
import { certificatesIn } from "../../x509/pem";
import { isLoopback, isPlainText, isUnspecified } from "../addresses";
import type { ClusterExpectation } from "../options";
import type { HttpOptions } from "./member-http";
import { NO_HANDSHAKE, probeTls, type TlsContexts, type TlsHandshake } from "./tls-handshake";

export interface ProbeOptions extends HttpOptions {
  /** The TLS contexts created from `tls`, for handshakes with and without the client certificate. */
  readonly tlsContexts: TlsContexts;
  /** Whether the members are in a private network, where a proxy or a firewall may be in the way. */
  readonly privateNetwork: boolean;
}

/**
 * How long a peer port in a private network has to accept a connection. A security group drops the packets, so the
 * wait is usually in vain. A round trip between continents takes about a third of this.
 */
const PEER_CONNECT_TIMEOUT_MS = 1000;

/** How an endpoint whose status request failed responds to TLS handshakes and version requests. */
export interface EndpointProbe {
  /** The handshake with the client certificate. It also shows whether the port accepts TCP connections. */
  readonly tls: TlsHandshake;
  readonly inTheClear: VersionReply;
  readonly overTls: VersionReply;
  /** The certificates of the peer port; empty for plain text, or if this machine cannot reach it. */
  readonly peerChain: TlsHandshake["chain"];
}

/** Tries TLS and plain text at an endpoint, and TLS at the peer port. Never rejects. */
export async function probeEndpoint(
  endpoint: Endpoint,
  peerUrls: readonly string[],
  options: ProbeOptions,
): Promise<EndpointProbe> {
  const { tlsContexts, callTimeoutMs } = options;
  const [address] = peerUrls
    .filter((url) => !isPlainText(url) && whyUnreachable(endpoint, url) === undefined)
    .map(addressOf);
  const [tls, inTheClear, overTls, peer] = await Promise.all([
    probeTls(endpoint, tlsContexts.own(), callTimeoutMs),
    getVersion(endpoint.address, callTimeoutMs),
    getVersion(endpoint.address, callTimeoutMs, { tls: tlsContexts.bare() }),
    address && probePeerTls(address, options),
  ]);
  return { tls, inTheClear, overTls, peerChain: peer?.chain ?? [] };
}

/** The handshake at a peer port, without a client certificate. */
function probePeerTls(address: Address, options: ProbeOptions): Promise<TlsHandshake> {
  const { tlsContexts, callTimeoutMs, privateNetwork } = options;
  const connectTimeoutMs = privateNetwork ? PEER_CONNECT_TIMEOUT_MS : callTimeoutMs;
  return probeTls({ address, serverName: address.host }, tlsContexts.peer(), callTimeoutMs, connectTimeoutMs);
}

/** Why this machine cannot reach a peer URL; `undefined` if it is worth trying. */
function whyUnreachable({ address, serverName }: Endpoint, peerUrl: string): string | undefined {
  if (address.host !== serverName) return "the peer port is not reachable through the tunnel";
  // etcd also accepts Unix sockets and addresses with a zone.
  if (!/^https?:/.test(peerUrl) || !URL.canParse(peerUrl)) {
    return `${peerUrl} cannot be checked from this machine`;
  }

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
  readonly unreachableReason: string | undefined;
  /** The handshake without a client certificate. */
  readonly tls: TlsHandshake;
}

/** How a peer port responds to wrong certificates and to plain text, which it should reject. */
interface PeerAnswers {
  /** The answer to a self-signed client certificate. */
  readonly toForeign: TlsHandshake["answer"];
  /** The answer to our client certificate; `undefined` if peers may use the same CA. */
  readonly toClient: TlsHandshake["answer"] | undefined;
  readonly inTheClear: VersionReply;
}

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

/** Tries a TLS handshake without a client certificate at a peer URL, unless it is out of reach. Never rejects. */
export async function probePeerPort(
  endpoint: Endpoint,
  url: string,
  options: ProbeOptions,
): Promise<PeerPort> {
  const why = whyUnreachable(endpoint, url);
  if (why !== undefined) return { url, host: "", unreachableReason: why, tls: NO_HANDSHAKE };

  const address = addressOf(url);
  const tls = await probePeerTls(address, options);
  const unreachableReason = tls.connected ? undefined : `${url} is not reachable from this machine`;
  return { url, host: address.host, unreachableReason, tls };
}

/**
 * Connects to a reachable TLS peer port in ways that it should reject: with a self-signed certificate, in plain text,
 * and with our client certificate if peers have a different CA. etcd logs each of these attempts. Never rejects.
 */
export async function tryAsPeer({ url, host }: PeerPort, options: ProbeOptions): Promise<PeerAnswers> {
  const { tlsContexts, callTimeoutMs } = options;
  const address = addressOf(url);
  const answerTo = async (context: SecureContext): Promise<TlsHandshake["answer"]> =>
    (await probeTls({ address, serverName: host }, context, callTimeoutMs)).answer;
  const [toForeign, toClient, inTheClear] = await Promise.all([
    answerTo(tlsContexts.foreign()),
    isForClientsOnly(tlsContexts.options) ? answerTo(tlsContexts.own()) : undefined,
    getVersion(address, callTimeoutMs),
  ]);
  return { toForeign, toClient, inTheClear };
}

/** Whether peers should reject our client certificate. If the peer CA is not known, one CA may sign both. */
function isForClientsOnly({ cert, peerCa }: TlsOptions = {}): boolean {
  return (
    cert !== undefined && peerCa !== undefined && !isSignedByAny(certificatesIn(cert), certificatesIn(peerCa))
  );
}
