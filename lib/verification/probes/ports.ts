import type { SecureContext } from "node:tls";
import { addressOf, type Address, type Endpoint } from "../../client";
import { getVersion, type VersionReply } from "../../common/version-probe";
import { isLoopback, isPlainText, isUnspecified } from "../addresses";
import type { HttpOptions } from "./member-http";
import { NO_HANDSHAKE, probeTls, type TlsContexts, type TlsHandshake } from "./tls-handshake";

export interface ProbeOptions extends HttpOptions {
  /** The TLS contexts created from `tls`, for handshakes with and without the client certificate. */
  readonly tlsContexts: TlsContexts;
  /** Whether the members are in a private network, where a proxy or a firewall may be in the way. */
  readonly privateNetwork: boolean;
}

/**
 * The TCP connect timeout for a peer port in a private network. It is kept short (about three intercontinental round
 * trips), because a security group usually blocks that port, and waiting longer would only waste time.
 */
const PEER_CONNECT_TIMEOUT_MS = 1000;

/** The results of the test connections (TLS handshakes and `GET /version`) that diagnose a failed status request. */
export interface EndpointProbe {
  /** The result of a TLS handshake with our client certificate, including whether a TCP connection was made. */
  readonly tls: TlsHandshake;
  readonly inTheClear: VersionReply;
  readonly overTls: VersionReply;
  /**
   * The certificate chain that the member's peer port sent. Empty if none was received, e.g. because that port is
   * unknown, is unreachable or has no TLS.
   */
  readonly peerChain: TlsHandshake["chain"];
}

/**
 * Collects evidence for diagnosing a failed request: connects to the member's client port with and without TLS, and to
 * its peer port with TLS. Never rejects.
 */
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

/** Attempts a TLS handshake with a member's peer port without a client certificate, and returns the result. */
function probePeerTls(address: Address, options: ProbeOptions): Promise<TlsHandshake> {
  const { tlsContexts, callTimeoutMs, privateNetwork } = options;
  const connectTimeoutMs = privateNetwork ? PEER_CONNECT_TIMEOUT_MS : callTimeoutMs;
  return probeTls({ address, serverName: address.host }, tlsContexts.peer(), callTimeoutMs, connectTimeoutMs);
}

/**
 * Returns why a peer URL cannot be tested from this machine, for example because it is a remote member's loopback
 * address; otherwise `undefined`. Opens no connection.
 */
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

/** The result of a test connection to one of a member's peer URLs, made without a peer certificate. */
export interface PeerPort {
  readonly url: string;
  /** Host in the peer URL, which the member's peer certificate must match. Empty if no connection was attempted. */
  readonly host: string;
  /** Why the member's peer port is not reachable from this machine; `undefined` if it is reachable. */
  readonly unreachableReason: string | undefined;
  /** The result of a TLS handshake with the peer port, made without a client certificate. */
  readonly tls: TlsHandshake;
}

/** Results of probing a peer port with connections that it should reject: wrong certificates, and plain HTTP. */
interface PeerAnswers {
  /** Whether the peer port accepted or refused a self-signed certificate. */
  readonly toForeign: TlsHandshake["answer"];
  /**
   * Whether the peer port accepted or refused our client certificate. `undefined` if this was not tested.
   * `"undecided"` if the connection failed for a different reason.
   */
  readonly toClient: TlsHandshake["answer"] | undefined;
  readonly inTheClear: VersionReply;
}

/**
 * Attempts a TLS handshake with a peer URL without a client certificate. Returns the result, or why the URL is
 * unreachable from this machine. Never rejects.
 */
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
 * Tests whether a member's TLS peer port rejects unauthorized connections. Returns the port's response to each of:
 *
 * - a plain-text request
 * - a self-signed certificate
 * - our client certificate, if `asClient` is set
 *
 * The attempts appear in etcd's log. Never throws.
 */
export async function tryAsPeer(
  { url, host }: PeerPort,
  options: ProbeOptions,
  asClient: boolean,
): Promise<PeerAnswers> {
  const { tlsContexts, callTimeoutMs } = options;
  const address = addressOf(url);
  const answerTo = async (context: SecureContext): Promise<TlsHandshake["answer"]> =>
    (await probeTls({ address, serverName: host }, context, callTimeoutMs)).answer;
  const [toForeign, toClient, inTheClear] = await Promise.all([
    answerTo(tlsContexts.foreign()),
    asClient ? answerTo(tlsContexts.own()) : undefined,
    getVersion(address, callTimeoutMs),
  ]);
  return { toForeign, toClient, inTheClear };
}
