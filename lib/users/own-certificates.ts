/** Checks that the user's own certificates are safe to use with `auth: true`. Those of `pki/` always are. */
import type { X509Certificate } from "node:crypto";
import { commonNameOf, secureContextOf, type ClusterClient } from "../client";
import { commonNameOfMember, hasOwnCertificates, tlsFilesOf, type Cluster } from "../cluster/cluster";
import { TRAITS } from "../cluster/traits";
import { UsageError } from "../common/errors";
import { joinAnd, quoteForShell } from "../common/messages";
import { operatorTls } from "../project/trust";
import { defaultCallTimeoutMs } from "../verification/options";
import { probeTls } from "../verification/probes/tls-handshake";
import { isSignedBy, isSignedByAny } from "../x509/facts";
import { isPemFile, readPemFile } from "../x509/files";
import { certificatesIn } from "../x509/pem";
import { administratorsOf } from "./administrators";

/** Reads the contents of `tls.peer.caFile` from the members' machines. */
export type PeerCaReader = () => Promise<readonly Buffer[]>;

/** The line of a plan for what `auth: true` does to the gateway. */
export const GATEWAY_OFF =
  "turn off the HTTP gateway: its clients, such as Patroni and APISIX, lose their access";

/** Whether the members get a gateway that acts as their user, although the definition does not ask for one. */
export const hasDefaultGateway = (cluster: Cluster): boolean =>
  hasOwnCertificates(cluster) &&
  cluster.auth !== true &&
  cluster.etcd.settings.enableGrpcGateway === undefined;

/** Returns the refusal of such a gateway in a cluster that may have authentication. */
export const openGatewayError = (): UsageError =>
  new UsageError(
    "with authentication, the HTTP gateway would run requests without a password as the member's user",
    {
      remedy:
        "set etcd.settings.enableGrpcGateway: false\n" +
        "if an application needs the gateway, see docs/patroni.md#your-own-certificates, and set it to true",
    },
  );

/**
 * Checks that the operator's certificate names a user that can be an administrator.
 *
 * @param isAuthEnabled whether the cluster has its administrators. A client with the role root can then be the operator.
 * @throws {UsageError} if the certificate has no common name, or that of a client
 */
export function refuseUnfitOperator(cluster: Cluster, isAuthEnabled: boolean): void {
  const { operator } = administratorsOf(cluster);
  const { clients = {} } = cluster;
  const file = cluster.tls?.operator.certFile;

  if (operator === undefined) {
    if (cluster.auth !== true) return;
    throw new UsageError(`cannot read a common name in ${file}, so the operator could not log in`, {
      remedy: "set tls.operator to a certificate with a common name",
    });
  }

  if (!Object.hasOwn(clients, operator) || (isAuthEnabled && clients[operator]?.root === true)) return;
  throw new UsageError(`${quoteForShell(operator)} is a client, but also the common name of ${file}`, {
    remedy: "the operator gets the role root: delete that entry, or give the operator its own certificate",
  });
}

/**
 * Checks that a client cannot connect as a peer, which would bypass its permissions. The peer port is not tested,
 * because it is usually closed to this machine.
 *
 * @param readPeerCas how to read the files on other machines. @default - only those that this machine knows count
 * @throws {UsageError} if the peers trust a CA that leads to the operator's certificate
 */
export async function refuseSharedCa(cluster: Cluster, readPeerCas?: PeerCaReader): Promise<void> {
  const peerCas = (await readPeerCas?.()) ?? knownPeerCas(cluster);
  const { cert, ca } = operatorTls(cluster) ?? {};
  const chain = withIssuers(certificatesIn(cert), certificatesIn(ca));
  if (!peerCas.some((content) => isSignedByAny(chain, certificatesIn(content)))) return;

  throw new UsageError("tls.peer.caFile accepts the clients' CA, so a client could bypass its permissions", {
    remedy: [
      "put only a CA in that file that signs nothing but the peer certificates",
      "if the cluster is running, set auth: keep, follow docs/certificates.md#give-the-peers-their-own-ca, and undo that edit",
    ].join("\n"),
  });
}

/** Returns the peers' CA files that are on this machine, or in the user data on AWS. */
function knownPeerCas(cluster: Cluster): Buffer[] {
  const { tls, members } = cluster;
  const paths = members.flatMap(({ name }) => (tls ? tlsFilesOf(tls.peer, name).caFile : []));
  if (cluster.target === "aws") {
    const files = cluster.aws.cloudInit.write_files.filter(({ path }) => paths.includes(path));
    return files.map(({ content }) => Buffer.from(content));
  }

  const files = TRAITS[cluster.target].isOnThisMachine ? paths.map((path) => readPemFile(path)) : [];
  return files.filter(isPemFile).map(({ content }) => content);
}

/** Adds the intermediate and root CAs to a chain. A client can send these, even if its own file lacks them. */
function withIssuers(chain: X509Certificate[], cas: readonly X509Certificate[]): X509Certificate[] {
  const issuers = cas.filter((ca) => !chain.includes(ca) && chain.some((signed) => isSignedBy(signed, ca)));
  return issuers.length === 0 ? chain : withIssuers([...chain, ...issuers], cas);
}

/**
 * Checks that the members that respond have the common names that are about to get the role root. Otherwise, they
 * could not take backups, and whoever has a certificate with such a name would be an administrator.
 *
 * @throws {UsageError} if a member serves a certificate with a different name
 */
export async function refuseOtherNames(client: ClusterClient, cluster: Cluster): Promise<void> {
  const tls = operatorTls(cluster);
  if (!TRAITS[cluster.target].hasMemberUsers || tls === undefined) return;

  const probes = cluster.members.map(async ({ name, clientUrl }) => {
    const { endpoint } = client.all.find((member) => member.endpoint.url === clientUrl) ?? {};
    const handshake = endpoint && (await probeTls(endpoint, secureContextOf(tls), defaultCallTimeoutMs));
    const [certificate] = handshake?.chain ?? [];
    return certificate ? [{ name, served: commonNameOf({ cert: Buffer.from(certificate.toString()) }) }] : [];
  });
  const members = (await Promise.all(probes)).flat();
  const differing = (template: string | undefined) =>
    members.filter(({ name, served }) => served !== commonNameOfMember(name, template));

  const wrong = differing(cluster.tls?.commonName);
  if (wrong[0] === undefined) return;

  const found = wrong.map(({ name, served }) => `${name} has ${served ? quoteForShell(served) : "none"}`);
  const template = wrong[0].served?.replaceAll(wrong[0].name, "{member}");
  const fits = template !== undefined && differing(template).length === 0;
  throw new UsageError(
    `the members' certificates do not have the common names of tls.client.commonName: ${joinAnd(found)}`,
    {
      remedy: fits
        ? `set tls.client.commonName: ${JSON.stringify(template)}`
        : "give the members certificates whose common names differ only in the member's name, and set tls.client.commonName" +
          "\nif that takes a deploy, set auth: keep for it",
    },
  );
}
