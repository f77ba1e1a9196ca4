import { settle, type TlsOptions } from "../../client";
import { changeByRestoreAdvice, hasDefinition } from "../../common/advice";
import { getVersion } from "../../common/version-probe";
import { isSignedByAny } from "../../x509/facts";
import { certificatesIn } from "../../x509/pem";
import { isLoopback, isPlainText } from "../addresses";
import {
  checkAll,
  checkPeerPorts,
  failed,
  isSilent,
  noResponse,
  passed,
  permanentFailure,
  skipped,
  unfinished,
  warned,
  type Check,
  type CheckContext,
  type CheckedMember,
  type Finding,
} from "../check";
import { tryAsPeer, type PeerPort } from "../probes/ports";
import { probeTls } from "../probes/tls-handshake";
import { readAuthEnabled } from "./authentication";

/**
 * Checks that each member's client port rejects plain text and clients without a valid certificate. The test
 * connections change no data.
 */
export const clientAccess: Check = {
  id: "client-access",
  title: "mutual TLS on the client port",
  run: (context) => checkAll(context, (member) => tryClientPort(context, member)),
};

async function tryClientPort(context: CheckContext, member: CheckedMember): Promise<Finding[]> {
  const { endpoint, status } = member;
  if (isSilent(await status)) return [noResponse];
  if (isPlainText(endpoint.url)) return [checkPlainTextClients(member)];

  const { callTimeoutMs } = context;
  const [bare, foreign, inTheClear] = await Promise.all([
    probeTls(endpoint, context.tlsContexts.bare(), callTimeoutMs),
    probeTls(endpoint, context.tlsContexts.foreign(), callTimeoutMs),
    getVersion(endpoint.address, callTimeoutMs),
  ]);

  const findings: Finding[] = [];
  if (inTheClear === "etcd") {
    findings.push(failed("also accepts plain text", "Remove the http:// URL from --listen-client-urls."));
  }
  if (bare.answer === "accepted") {
    const auth = await settle(readAuthEnabled(context, member));
    findings.push(acceptsAnyClient(auth.ok && auth.value));
  } else if (foreign.answer === "accepted") {
    findings.push(
      failed("accepts a self-signed client certificate", "Set --trusted-ca-file to the client CA only."),
    );
  }
  if (findings.length > 0) return findings;

  return bare.answer === "refused" && foreign.answer === "refused"
    ? [passed("rejects plain text, missing certificates and unknown CAs")]
    : [unfinished("no result in time")];
}

function acceptsAnyClient(isAuthEnabled: boolean): Finding {
  if (isAuthEnabled) return passed("accepts clients without a certificate; authentication is enabled");
  return warned(
    "accepts clients without a certificate: every client can read and write",
    "Set --client-cert-auth and --trusted-ca-file, or enable authentication.",
  );
}

function checkPlainTextClients({ endpoint }: CheckedMember): Finding {
  // Only root can read loopback traffic, and root can also read etcd's memory.
  if (isLoopback(endpoint.serverName)) return passed("plain text on a loopback address");
  return warned(
    "plain text: traffic is not encrypted, and clients are not identified",
    enableTlsRemedy("--cert-file, --key-file, --client-cert-auth and --trusted-ca-file"),
  );
}

/**
 * Returns the advice to show for a cluster without TLS. If the cluster has a definition file, the advice is to change
 * that file. Otherwise, it is to set the given etcd command-line `flags`.
 */
const enableTlsRemedy = (flags: string): string =>
  hasDefinition()
    ? `Enable TLS. On AWS, this takes a new cluster. Elsewhere, ${changeByRestoreAdvice("remove tls: false")}.`
    : `Enable TLS: set ${flags}.`;

/**
 * Checks that the peer port rejects connections without a peer certificate. This matters because peers bypass etcd's
 * permissions, and can write any data.
 */
export const peerAccess: Check = {
  id: "peer-access",
  title: "mutual TLS on the peer port",
  run: (context) =>
    checkPeerPorts(
      context,
      (ports, member) => Promise.all(ports.map((port) => checkPeerPort(context, member, port))),
      unfinished,
    ),
};

async function checkPeerPort(context: CheckContext, member: CheckedMember, port: PeerPort): Promise<Finding> {
  const { url, host, unreachableReason, tls } = port;
  // This is not a warning, because a firewall should block the peer port.
  if (unreachableReason !== undefined) return skipped(unreachableReason);

  if (isPlainText(url)) {
    if (isLoopback(host)) return passed("plain text on a loopback address");
    // This is only a warning, because the URL makes it obvious. An unprotected port with TLS is a failure.
    return warned(
      `${url} is plain text: anyone who can connect can write any data`,
      enableTlsRemedy(
        "--peer-cert-file, --peer-key-file, --peer-client-cert-auth and --peer-trusted-ca-file",
      ),
    );
  }

  const asClient = await mustRejectClients(context, member);
  const { toForeign, toClient, inTheClear } = await tryAsPeer(port, context, asClient);
  if (inTheClear === "etcd") {
    return openToPeers(`${url} also accepts plain text`, "Remove the http:// URL from --listen-peer-urls.");
  }
  if (tls.answer === "accepted") {
    return openToPeers(
      `${url} accepts peers without a certificate`,
      "Set --peer-client-cert-auth and --peer-trusted-ca-file.",
    );
  }
  if (toForeign === "accepted") {
    return openToPeers(`${url} accepts peers with a self-signed certificate`, TRUST_ONLY_PEERS);
  }
  if (toClient === "accepted") return acceptsOurCertificate(context, url);

  const answers = [tls.answer, toForeign, toClient].filter((answer) => answer !== undefined);
  const others = toClient === undefined ? " and unknown CAs" : ", unknown CAs and client certificates";
  return answers.every((answer) => answer === "refused")
    ? passed(`rejects plain text, missing certificates${others}`)
    : unfinished(`no result from ${url} in time`);
}

const TRUST_ONLY_PEERS = "Set --peer-trusted-ca-file to the peer CA only.";

const openToPeers = (what: string, remedy: string): Finding =>
  failed(`${what}: anyone who can connect can write any data`, remedy);

/**
 * Whether a member's peer port must reject our client certificate. Peers may share a CA with clients, as with kubeadm,
 * but only without authentication, when every client has full access anyway.
 */
async function mustRejectClients(context: CheckContext, member: CheckedMember): Promise<boolean> {
  if (context.tls?.cert === undefined) return false;
  if (isForClientsOnly(context.tls)) return true;

  // The check `authentication` reports a failure of this request.
  const auth = await settle(readAuthEnabled(context, member));
  return auth.ok && auth.value;
}

/** Whether the peer CA is known, and did not sign our client certificate. */
function isForClientsOnly({ cert, peerCa }: TlsOptions = {}): boolean {
  return (
    cert !== undefined && peerCa !== undefined && !isSignedByAny(certificatesIn(cert), certificatesIn(peerCa))
  );
}

/** Returns the finding for a peer port that has accepted our client certificate. */
async function acceptsOurCertificate({ tls, members }: CheckContext, url: string): Promise<Finding> {
  const reason = `${url} accepts peers with a client certificate: every client with a certificate can write any data`;
  if (isForClientsOnly(tls)) return failed(reason, TRUST_ONLY_PEERS);

  // A port that accepts a member may still reject clients, by their CA or with --peer-cert-allowed-cn.
  const [ours] = certificatesIn(tls?.cert);
  const ports = await Promise.all(members.map((member) => member.peers()));
  if (ports.flat().some((port) => port.tls.chain[0]?.subject === ours?.subject)) {
    return unfinished(
      "the client certificate has the subject of a peer certificate",
      "Check again, with a certificate that no member uses.",
    );
  }
  return permanentFailure(
    reason,
    "Use a separate CA for peers. To keep the quorum, follow docs/certificates.md#give-the-peers-their-own-ca.",
  );
}
