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

/** The public TLS files of a member. A file that cannot be read is undefined. */
export interface MemberFiles {
  readonly name: string;
  readonly certificate: Buffer | undefined;
  readonly clientCa: Buffer | undefined;
  readonly peerCa: Buffer | undefined;
}

/** Reads these files from the members' machines. */
export type TlsFileReader = () => Promise<readonly MemberFiles[]>;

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
 * @param isAuthEnabled whether the administrators exist. A client with the role root can then be the operator.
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
 * Checks the members' files, which is possible before they start. The peer port is not tested, because it is usually
 * closed to this machine.
 *
 * @param read how to read the files on other machines. @default - only those that this machine knows count
 * @throws {UsageError} if a client could connect as a peer, or a member has an unexpected common name
 */
export async function refuseUnfitFiles(cluster: Cluster, read?: TlsFileReader): Promise<void> {
  const members = (await read?.()) ?? knownFiles(cluster);
  const { cert, ca } = operatorTls(cluster) ?? {};
  const ofClients = [cert, ...members.map(({ clientCa }) => clientCa)].flatMap((file) =>
    certificatesIn(file),
  );
  const chains = withIssuers(ofClients, certificatesIn(ca));

  if (members.some(({ peerCa }) => isSignedByAny(chains, certificatesIn(peerCa)))) {
    throw new UsageError(
      "tls.peer.caFile accepts the clients' CA, so a client could bypass its permissions",
      {
        remedy: [
          "put only a CA in that file that signs nothing but the peer certificates",
          "if the cluster is running, set auth: keep, follow docs/certificates.md#give-the-peers-their-own-ca, and undo that edit",
        ].join("\n"),
      },
    );
  }
  refuseOtherNames(cluster, members);
}

/** Returns the members' files that are on this machine, or in the user data on AWS. */
function knownFiles(cluster: Cluster): MemberFiles[] {
  const read = (path: string): Buffer | undefined => {
    if (cluster.target === "aws") {
      const file = cluster.aws.cloudInit.write_files.findLast((written) => written.path === path);
      return file && Buffer.from(file.content);
    }
    const file = readPemFile(path);
    return isPemFile(file) ? file.content : undefined;
  };

  const { tls, members } = cluster;
  if (tls === undefined || cluster.target === "ssh") return [];
  return members.map(({ name }) => {
    const { certFile, caFile } = tlsFilesOf(tls.client, name);
    const peerCa = read(tlsFilesOf(tls.peer, name).caFile);
    return { name, certificate: read(certFile), clientCa: read(caFile), peerCa };
  });
}

/** Adds the intermediate and root CAs to a chain. A client can send these, even if its own file lacks them. */
function withIssuers(chain: X509Certificate[], cas: readonly X509Certificate[]): X509Certificate[] {
  const issuers = cas.filter((ca) => !chain.includes(ca) && chain.some((signed) => isSignedBy(signed, ca)));
  return issuers.length === 0 ? chain : withIssuers([...chain, ...issuers], cas);
}

/**
 * Checks the common names in the certificates of the members that respond.
 *
 * @param remedies what else the user has to know after a refusal
 * @throws {UsageError} if a member has an unexpected one
 */
export async function refuseOtherServedNames(
  client: ClusterClient,
  cluster: Cluster,
  ...remedies: string[]
): Promise<void> {
  const tls = operatorTls(cluster);
  if (!TRAITS[cluster.target].hasMemberUsers || tls === undefined) return;

  const probes = cluster.members.map(async ({ name, clientUrl }) => {
    const { endpoint } = client.all.find((member) => member.endpoint.url === clientUrl) ?? {};
    const handshake = endpoint && (await probeTls(endpoint, secureContextOf(tls), defaultCallTimeoutMs));
    return { name, certificate: Buffer.from(handshake?.chain[0]?.toString() ?? "") };
  });
  refuseOtherNames(cluster, await Promise.all(probes), remedies);
}

/**
 * Throws unless the members have the common names that are about to get the role root. Otherwise, they could not take
 * backups, and any other certificate with such a name would be an administrator's.
 */
function refuseOtherNames(
  { tls, target }: Cluster,
  members: readonly Pick<MemberFiles, "name" | "certificate">[],
  remedies: readonly string[] = [],
): void {
  const found = members
    .filter(({ certificate }) => TRAITS[target].hasMemberUsers && certificatesIn(certificate).length > 0)
    .map(({ name, certificate }) => ({ name, commonName: commonNameOf({ cert: certificate }) }));
  const differing = (template: string | undefined) =>
    found.filter(({ name, commonName }) => commonName !== commonNameOfMember(name, template));

  const wrong = differing(tls?.commonName);
  if (wrong[0] === undefined) return;

  const template = wrong[0].commonName?.replaceAll(wrong[0].name, "{member}");
  const remedy =
    template !== undefined && differing(template).length === 0
      ? `set tls.client.commonName: ${JSON.stringify(template)}`
      : "give the members certificates whose common names differ only in the member's name, and set tls.client.commonName; if that takes a deploy, set auth: keep for it";
  const names = wrong.map(
    ({ name, commonName }) => `${name} has ${commonName ? quoteForShell(commonName) : "none"}`,
  );
  throw new UsageError(
    `the members' certificates do not have the common names of tls.client.commonName: ${joinAnd(names)}`,
    { remedy: [remedy, ...remedies].join("\n") },
  );
}
