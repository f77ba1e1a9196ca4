/** When the certificates in use expire, for alerts. */
import type { X509Certificate } from "node:crypto";
import { CA_EXPIRES_SOON_MS, expiresAt, isSignedByAny, renewalOf, subjectOf } from "../x509/facts";
import { certificatesIn } from "../x509/pem";
import { isPlainText } from "./addresses";
import { isSilent, type Check, type CheckContext, type CheckedMember } from "./check";
import { peerCertificate, serverCertificate } from "./checks/certificates";
import type { CertificateExpiry } from "./report";

interface Chain {
  readonly purpose: CertificateExpiry["purpose"];
  readonly owner: string;
  readonly chain: readonly X509Certificate[];
}

/**
 * Returns the expiry and renewal dates of the members' certificates, our client certificate, and their CAs. Server and
 * peer certificates are included only if their check is in `checks`, so that no extra TLS handshake is needed.
 */
export async function certificateExpiries(
  { members, tls, expectation }: CheckContext,
  checks: readonly Check[],
): Promise<CertificateExpiry[]> {
  const served = (await Promise.all(members.map((member) => servedBy(member, checks)))).flat();
  const clientChain = certificatesIn(tls?.cert);
  const clientName = clientChain[0] ? subjectOf(clientChain[0]) : "";
  const leaves: Chain[] = [...served, { purpose: "client", owner: clientName, chain: clientChain }];

  const authorities = (["client CA", "peer CA"] as const).flatMap((purpose): Chain[] => {
    // A bundle, or the CA file during a rotation, also contains CAs that sign none of these certificates.
    const trusted = certificatesIn(purpose === "peer CA" ? tls?.peerCa : tls?.ca);
    const signing = trusted.filter((ca) => leaves.some(({ chain }) => isSignedByAny(chain, [ca])));
    const [ca] = (signing.length > 0 ? signing : trusted).toSorted((a, b) => +expiresAt(b) - +expiresAt(a));
    if (ca === undefined) return [];
    return [{ purpose, owner: expectation?.clusterName ?? subjectOf(ca), chain: [ca] }];
  });

  return [...leaves, ...authorities].flatMap(({ purpose, owner, chain: [certificate] }) => {
    if (certificate === undefined) return [];
    const renewAt = renewalOf(certificate, purpose.endsWith("CA") ? CA_EXPIRES_SOON_MS : undefined);
    return [{ purpose, owner, expiresAt: expiresAt(certificate), renewAt }];
  });
}

async function servedBy(member: CheckedMember, checks: readonly Check[]): Promise<Chain[]> {
  const status = await member.status;
  // An expired certificate prevents the status, and its alert must not end then.
  if (!status.ok && isSilent(status) && !status.problem.kind.includes("certificate")) return [];

  const { label: owner, url } = member.endpoint;
  const [server, peers] = await Promise.all([
    checks.includes(serverCertificate) && !isPlainText(url) ? member.handshake() : undefined,
    checks.includes(peerCertificate) ? member.peers() : [],
  ]);
  return [
    { purpose: "server", owner, chain: server?.chain ?? [] },
    ...peers.map(({ tls }): Chain => ({ purpose: "peer", owner, chain: tls.chain })),
  ];
}
