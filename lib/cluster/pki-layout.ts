/** Paths of the certificates that `cdktf-etcd pki` manages, relative to the project. */
import { CLIENT_NAME, CLIENT_NAME_FORM } from "../common/client-name";
import { UsageError } from "../common/errors";
import type { AwsCluster, Cluster, TlsFiles } from "./cluster";

/** Git-ignored folder in the project that holds the generated certificates and keys, in one subfolder per cluster. */
export const PKI_ROOT = "pki";

/** Folder of a member's certificates and keys on its machine, for the targets `aws` and `ssh`. */
export const MACHINE_TLS_FOLDER = "/etc/etcd/tls";

/** Name of the client certificate with which commands like `verify` and `status` connect by default. */
export const OPERATOR = "operator";

/** Paths of a PEM certificate and its key. */
export type KeyPairFiles = Pick<TlsFiles, "certFile" | "keyFile">;

/**
 * The three certificates issued to each member. `purpose` names the files, e.g. `server.crt`, and `plane` says whether
 * the client CA or the peer CA signs the certificate.
 */
export const MEMBER_CERTIFICATES = [
  { purpose: "server", plane: "client" },
  { purpose: "peer", plane: "peer" },
  { purpose: "gateway", plane: "client" },
] as const;
export type MemberPurpose = (typeof MEMBER_CERTIFICATES)[number]["purpose"];

export interface PkiLayout {
  readonly folder: string;
  /** Path of a file that contains `aws` or `ssh`: the kind of cluster for which the certificates were issued. */
  readonly targetFile: string;
  /** Path of a file that names the deployment on AWS for which the CAs were created: see {@link deploymentOf}. */
  readonly deploymentFile: string;
  /** CA that signs server certificates and client certificates. */
  readonly clientCa: KeyPairFiles;
  /** CA that signs peer certificates. */
  readonly peerCa: KeyPairFiles;
  /** Path of the PEM file in which each step of a CA rotation saves the previously trusted CA certificates. */
  readonly previousCasFile: string;
  /** Path of a PEM bundle with the new client and peer CA certificates, during a CA rotation. */
  readonly newCasFile: string;
  /** Returns the path at which a CA rotation keeps the new CA's private key until that CA starts signing. */
  readonly newCaKeyFile: (plane: "client" | "peer") => string;
  /** Returns the path at which a CA rotation keeps the old CA's private key after the new CA has taken over. */
  readonly oldCaKeyFile: (plane: "client" | "peer") => string;
  /** Returns the paths of a member's server certificate and key. */
  readonly server: (memberName: string) => KeyPairFiles;
  /** Returns the paths of a member's peer certificate and key, used for incoming and outgoing peer connections. */
  readonly peer: (memberName: string) => KeyPairFiles;
  /**
   * Returns the paths of the client certificate and key with which a member's HTTP gateway connects to etcd. The
   * certificate has no common name, so that requests through the gateway do not get an etcd user's permissions.
   */
  readonly gateway: (memberName: string) => KeyPairFiles;
  /** Returns the paths of the client certificate and key of an operator or application. */
  readonly client: (clientName: string) => KeyPairFiles;
  /** Returns the path of an application's password. It is beside the client's key, where Git ignores it. */
  readonly passwordFile: (clientName: string) => string;
}

type PkiOwner = Pick<Cluster, "name" | "target">;

/**
 * Returns the paths of a cluster's certificates and keys in `pki/<name>`. A local cluster uses `pki/<name>.local`, so
 * that it never shares a CA with an AWS or SSH cluster.
 */
export function pkiLayout({ name, target }: PkiOwner): PkiLayout {
  // Cluster names cannot contain a dot, so `<name>.local` is never the name of a different cluster.
  const folder = target === "local" ? `${PKI_ROOT}/${name}.local` : `${PKI_ROOT}/${name}`;
  const pair = (path: string): KeyPairFiles => ({
    certFile: `${folder}/${path}.crt`,
    keyFile: `${folder}/${path}.key`,
  });
  return {
    folder,
    targetFile: `${folder}/target`,
    deploymentFile: `${folder}/deployment`,
    clientCa: pair("client-ca"),
    peerCa: pair("peer-ca"),
    // Terraform compares this file's digest, so it must be the exact bytes of both CA files, the client's first.
    previousCasFile: `${folder}/previous-cas.crt`,
    newCasFile: `${folder}/new-cas.crt`,
    newCaKeyFile: (plane) => `${folder}/new-${plane}-ca.key`,
    oldCaKeyFile: (plane) => `${folder}/old-${plane}-ca.key`,
    server: (memberName) => pair(`members/${memberName}/server`),
    peer: (memberName) => pair(`members/${memberName}/peer`),
    gateway: (memberName) => pair(`members/${memberName}/gateway`),
    client: (clientName) => pair(`clients/${clientName}`),
    passwordFile: (clientName) => `${folder}/clients/${clientName}.password`,
  };
}

/** Returns the line that identifies a deployment on AWS: `REGION STACK`, or only `REGION` if the stack is unknown. */
export function deploymentOf(cluster: AwsCluster): string {
  const { aws, stackName } = cluster;
  return stackName === undefined ? aws.region : `${aws.region} ${stackName}`;
}

/** File names of a member's certificates and keys, both in the cluster's S3 bucket and on the member's machine. */
export const MEMBER_TLS_FILES = [
  "client-ca.crt",
  "peer-ca.crt",
  ...MEMBER_CERTIFICATES.flatMap(({ purpose }) => [`${purpose}.crt`, `${purpose}.key`] as const),
] as const;
export type TlsFile = (typeof MEMBER_TLS_FILES)[number];

/** Paths of a member's TLS files in `pki/`. */
export function memberTlsFiles(cluster: PkiOwner, memberName: string): Record<TlsFile, string> {
  const { folder } = pkiLayout(cluster);
  const pathOf = (name: TlsFile): string =>
    name.endsWith("-ca.crt") ? `${folder}/${name}` : `${folder}/members/${memberName}/${name}`;
  return Object.fromEntries(MEMBER_TLS_FILES.map((name) => [name, pathOf(name)])) as Record<TlsFile, string>;
}

/**
 * Validates the names of client certificates.
 *
 * @throws {UsageError} if a name is invalid
 */
export function checkClientNames(names: readonly string[]): void {
  const wrong = names.filter((name) => !CLIENT_NAME.test(name));
  if (wrong.length > 0) {
    throw new UsageError(
      `a client name must be ${CLIENT_NAME_FORM}, got ${wrong.map((name) => JSON.stringify(name)).join(", ")}`,
    );
  }
}

/**
 * Throws if a member and a client have the same name. etcd would treat their certificates as the same user, which could
 * give the client the `root` role. The caller passes the names that clash.
 *
 * @throws {UsageError} if the list is not empty
 */
export function rejectSharedNames([name]: readonly string[]): void {
  if (name !== undefined) {
    throw new UsageError(
      `${name} is the name of both a member and a client: the client could get the member's role root`,
      {
        remedy: "use a different name for the new one",
      },
    );
  }
}
