/** Keeps the keys of administrators and members out of the configuration of applications. */
import type { X509Certificate } from "node:crypto";
import { ROOT } from "../access/users";
import { commonNameOf } from "../client";
import { tlsFilesOf, type Cluster, type TlsFiles } from "../cluster/cluster";
import type { ClusterOutputs } from "../cluster/outputs";
import { OPERATOR, pkiLayout } from "../cluster/pki-layout";
import { UsageError } from "../common/errors";
import { isFromManagedCa } from "../pki/plan";
import { ignoreOwnError, loadCluster } from "../project/definition-file";
import { namesOf } from "../x509/facts";
import { isPemFile, readPemFile } from "../x509/files";
import { certificatesIn } from "../x509/pem";
import { clientConfiguration, type ClientConfiguration } from "./client-configuration";
import type { EndpointOptions } from "./endpoint-options";

/**
 * Like {@link clientConfiguration}, but for an application, to whose machines the user copies the key.
 *
 * @throws {UsageError} if the certificate is an administrator's or a member's, or comes from ETCDCTL_CERT
 */
export async function configurationFor(
  application: string,
  options: EndpointOptions,
): Promise<ClientConfiguration> {
  const configuration = await clientConfiguration(options);
  const certFile = configuration.tls?.certFile;
  const certificate = certFile === undefined ? undefined : readCertificate(certFile);
  if (certificate === undefined) return configuration;

  const remedies = [
    ...(isFromManagedCa(certificate)
      ? [`use --client ${application} without --endpoints, --cert and --key`]
      : []),
    `use --cert and --key with a certificate that only ${application} has`,
  ];
  // An earlier `connect` may have set the variables to the operator's own files, whose common name can be anything.
  if (options.endpoints !== undefined && options.cert === undefined) {
    remedies.push("unset ETCDCTL_CERT and ETCDCTL_KEY, if etcd does not require a certificate");
    throw new UsageError(
      `${application} needs its own certificate, because ETCDCTL_KEY may have full access`,
      {
        remedy: remedies.join("\nor "),
      },
    );
  }

  const defined = await loadCluster(options).catch(ignoreOwnError);
  if (!isReserved(certificate, options.deployed, defined)) return configuration;

  throw new UsageError(
    `${application} needs its own certificate, but ${certFile} belongs to an administrator or a member`,
    {
      remedy: options.client === undefined ? remedies.join("\nor ") : "use --client with a new name",
    },
  );
}

/** Whether a certificate is that of the operator, root, a member or one of our CAs, whatever the name of its file. */
function isReserved(
  certificate: X509Certificate,
  deployed: ClusterOutputs | undefined,
  defined: Cluster | undefined,
): boolean {
  // This also recognizes members without a definition: of our certificates, only theirs have host names.
  if (isFromManagedCa(certificate) && (certificate.ca || namesOf(certificate).length > 0)) return true;

  const user = userOf(certificate);
  const members = [...(deployed?.members ?? []), ...(defined?.members ?? [])].map(({ name }) => name);
  if (user !== undefined && [OPERATOR, ROOT, ...members].includes(user)) return true;
  // A member's gateway has a certificate without a common name.
  if (members.some((name) => certificate.subject === `OU=${name}`)) return true;

  return ownFiles(deployed, defined)
    .flatMap(({ certFile }) => readCertificate(certFile) ?? [])
    .some(
      (own) => own.publicKey.equals(certificate.publicKey) || (user !== undefined && user === userOf(own)),
    );
}

/** Returns the files that the user has set in `tls` for the operator and the members. They may be on other machines. */
function ownFiles(deployed: ClusterOutputs | undefined, defined: Cluster | undefined): TlsFiles[] {
  // Files in `pki/` do not count: in a recovered folder, the operator's can be a copy of an application's.
  const files: TlsFiles[] = [];
  if (deployed?.tls !== undefined && deployed.tls.caFile !== pkiLayout(deployed).clientCa.certFile) {
    files.push(deployed.tls);
  }

  if (defined?.tls === undefined || defined.tls.pkiFolder !== undefined) return files;
  const { operator, client, peer } = defined.tls;
  const ofMembers = defined.members.flatMap(({ name }) => [tlsFilesOf(client, name), tlsFilesOf(peer, name)]);
  return [...files, operator, ...ofMembers];
}

const userOf = (certificate: X509Certificate): string | undefined =>
  commonNameOf({ cert: Buffer.from(certificate.toString()) });

function readCertificate(path: string): X509Certificate | undefined {
  const file = readPemFile(path);
  return isPemFile(file) ? certificatesIn(file.content)[0] : undefined;
}
