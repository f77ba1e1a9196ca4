import { trustOf, type Endpoint } from "../../client";
import {
  expiresAt,
  expiresSoon,
  isSignedByAny,
  issuerOf,
  keyOf,
  timeUntilExpiry,
  subjectOf,
} from "../../x509/facts";
import { missingUsages, type Requirements } from "../../x509/faults";
import { certificatesIn } from "../../x509/pem";
import { isPlainText } from "../addresses";
import {
  checkAll,
  checkPeerPorts,
  isSilent,
  noResponse,
  notApplicable,
  passed,
  permanentFailure,
  skipped,
  warned,
  type Check,
  type CheckContext,
  type CheckedMember,
  type Finding,
} from "../check";
import type { CertificateRemedies } from "../options";
import { serverCertificateFaults } from "../probes/certificate-faults";
import { gatewayStatus } from "../probes/member-http";
import type { PeerPort } from "../probes/ports";
import { probeTls, type TlsHandshake } from "../probes/tls-handshake";
import { turnOffGatewayRemedy } from "./gateway";

export const serverCertificate: Check = {
  id: "server-certificate",
  title: "server certificates",
  skip: ({ members }) =>
    members.every(({ endpoint }) => isPlainText(endpoint.url)) ? "plain text" : undefined,
  run: async (context) => [
    ...(await checkAll(context, (member) => checkServerCertificate(context, member))),
    ...checkClientCertificateExpiry(context),
  ],
};

async function checkServerCertificate(
  context: CheckContext,
  { endpoint, status, handshake }: CheckedMember,
): Promise<Finding[]> {
  if (isPlainText(endpoint.url)) return [notApplicable("plain text")];
  if (isSilent(await status)) return [noResponse];

  const { tls, expectation } = context;
  const findings = checkCertificate(await handshake(), {
    subject: "",
    hosts: [endpoint.serverName],
    usages: ["serverAuth"],
    trust: trustOf(tls),
    remedies: expectation?.certificateRemedies,
  });
  if (findings.some(({ outcome }) => outcome === "failed")) return findings;

  const fault = await gatewayFault(await handshake(), endpoint, context);
  return fault === undefined ? findings : [fault];
}

/**
 * Returns a failure if a member rejects its own server certificate as a client certificate. That breaks etcd's HTTP
 * gateway, which connects to the member with this certificate: `grpcGatewayDial` in
 * https://github.com/etcd-io/etcd/blob/main/server/embed/etcd.go
 */
async function gatewayFault(
  { chain: [certificate] }: TlsHandshake,
  endpoint: Endpoint,
  { tls = {}, tlsContexts, callTimeoutMs, expectation }: CheckContext,
): Promise<Finding | undefined> {
  if (certificate === undefined) return undefined;

  const missing = missingUsages(certificate, ["clientAuth"]);
  // The member accepts our client certificate. If the same CA has signed both, it also accepts its own.
  const hasCommonCa = tls.ca !== undefined && isSignedByAny(certificatesIn(tls.cert), certificatesIn(tls.ca));
  if (missing === undefined && hasCommonCa) return undefined;

  // This is only tried now, because etcd logs the rejected connection.
  if ((await probeTls(endpoint, tlsContexts.bare(), callTimeoutMs)).answer !== "refused") return undefined;
  const status = await gatewayStatus(endpoint, { tls, callTimeoutMs });
  const isOff = status === undefined || status === 404;
  if (isOff || (missing === undefined && status !== 503)) return undefined;

  return permanentFailure(
    `${missing ?? "is not accepted as a client certificate"}, so etcd's HTTP gateway cannot connect to the member`,
    `Issue a new certificate for servers and clients, signed by the client CA. ${turnOffGatewayRemedy(expectation)}`,
  );
}

/** Returns a warning if the client certificate that we connect with is still valid, but expires soon. */
function checkClientCertificateExpiry({ tls, expectation }: CheckContext, now = new Date()): Finding[] {
  const [certificate] = certificatesIn(tls?.cert);
  if (certificate === undefined || !expiresSoon(certificate, now)) return [];
  // Members that require one refuse it, which is reported elsewhere.
  if (expiresAt(certificate) <= now) return [];
  return [
    warned(
      `the client certificate ("${subjectOf(certificate)}") expires in ${timeUntilExpiry(certificate, now)}`,
      expectation?.certificateRemedies?.client ?? "Renew it.",
    ),
  ];
}

export const peerCertificate: Check = {
  id: "peer-certificate",
  title: "peer certificates",
  run: (context) =>
    checkPeerPorts(context, (ports) =>
      ports.flatMap((port) => checkPeerCertificate(context, port, ports.length > 1)),
    ),
};

function checkPeerCertificate(
  { tls, members, expectation }: CheckContext,
  { url, host, unreachableReason, tls: handshake }: PeerPort,
  isOneOfSeveral: boolean,
): Finding[] {
  if (isPlainText(url)) return [notApplicable("plain text")];
  if (unreachableReason !== undefined) return [skipped(unreachableReason)];

  // A single member does not connect to itself.
  const mustBeClient = handshake.answer === "refused" && members.length > 1;
  return checkCertificate(handshake, {
    subject: isOneOfSeveral ? `${url} ` : "",
    hosts: [host],
    usages: mustBeClient ? ["serverAuth", "clientAuth"] : ["serverAuth"],
    // Peers may have a different CA from clients.
    trust: tls?.peerCa && trustOf({ ca: tls.peerCa }),
    remedies: expectation?.certificateRemedies,
  });
}

interface CertificateRules extends Requirements {
  /** Message prefix that says which certificate was checked, e.g. `"https://10.0.1.10:2380 "`; may be empty. */
  readonly subject: string;
  readonly remedies?: CertificateRemedies | undefined;
}

/**
 * Checks the certificate that a server sent in a TLS handshake. Returns one failure per fault. A valid certificate
 * passes, or gets a warning if it expires soon. The check is skipped if the server sent no certificate.
 */
export function checkCertificate(
  handshake: Pick<TlsHandshake, "chain" | "chainError" | "error">,
  { subject, ...requirements }: CertificateRules,
  now = new Date(),
): Finding[] {
  const [certificate] = handshake.chain;
  if (certificate === undefined) {
    const why = handshake.error === undefined ? "in time" : `(${handshake.error})`;
    return [skipped(`${subject}sent no certificate ${why}`)];
  }

  const faults = serverCertificateFaults(handshake, requirements, now);
  if (faults.length > 0) {
    return faults.map(({ message, remedy }) => permanentFailure(`${subject}${message}`, remedy));
  }

  const details = `${timeUntilExpiry(certificate, now)}, ${keyOf(certificate)}, issued by ${issuerOf(certificate)}`;
  const remedy =
    requirements.remedies?.expired ?? "Replace the certificate file. etcd reloads it without a restart.";
  return expiresSoon(certificate, now)
    ? [warned(`${subject}expires in ${details}`, remedy)]
    : [passed(`${subject}valid for ${details}`)];
}
