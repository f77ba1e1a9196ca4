/** Paths of the certificates that `cdktf-etcd pki` manages, relative to the project. */
import { UsageError } from "../common/errors";
import type { Cluster } from "./cluster";

/** Folder of all clusters' certificates. Git ignores its files. */
export const PKI_ROOT = "pki";

/** Folder of certificates on AWS machines. */
export const MACHINE_TLS_FOLDER = "/etc/etcd/tls";

/** Name of the client certificate for `verify` and `status`. */
export const OPERATOR = "operator";

/** Paths of a PEM certificate and its key. */
export interface KeyPairFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/** The certificates of each member. The purpose is also the name of their files. */
export const MEMBER_CERTIFICATES = [
  { purpose: "server", plane: "client" },
  { purpose: "peer", plane: "peer" },
  { purpose: "gateway", plane: "client" },
] as const;
export type MemberPurpose = (typeof MEMBER_CERTIFICATES)[number]["purpose"];

export interface PkiLayout {
  readonly folder: string;
  /** File that names the target for which the certificates were issued: `aws` or `ssh`. */
  readonly targetFile: string;
  /** CA that signs server certificates and client certificates. */
  readonly clientCa: KeyPairFiles;
  /** CA that signs peer certificates. */
  readonly peerCa: KeyPairFiles;
  /** File with the client CA file and the peer CA file as they were before the most recent step of a CA rotation. */
  readonly previousCasFile: string;
  /** File with the new client CA and the new peer CA, during a rotation. */
  readonly newCasFile: string;
  /** Key of a new CA, until step 2 of a rotation. */
  readonly newCaKeyFile: (plane: "client" | "peer") => string;
  /** Key of an old CA, from step 2 until the end of a rotation. */
  readonly oldCaKeyFile: (plane: "client" | "peer") => string;
  /** Server certificate of a member. */
  readonly server: (memberName: string) => KeyPairFiles;
  /** Peer certificate of a member, for both directions. */
  readonly peer: (memberName: string) => KeyPairFiles;
  /** Client certificate of a member's HTTP gateway. It has no common name, so the gateway is not a user. */
  readonly gateway: (memberName: string) => KeyPairFiles;
  /** Client certificate of an operator or application. */
  readonly client: (clientName: string) => KeyPairFiles;
}

type PkiOwner = Pick<Cluster, "name" | "target">;

/**
 * Returns the paths of a cluster's certificates and keys. A local cluster uses `pki/<name>.local`, so that it never
 * shares a CA with a real one: cluster names cannot contain a dot.
 */
export function pkiLayout({ name, target }: PkiOwner): PkiLayout {
  const folder = target === "local" ? `${PKI_ROOT}/${name}.local` : `${PKI_ROOT}/${name}`;
  const pair = (path: string): KeyPairFiles => ({
    certFile: `${folder}/${path}.crt`,
    keyFile: `${folder}/${path}.key`,
  });
  return {
    folder,
    targetFile: `${folder}/target`,
    clientCa: pair("client-ca"),
    peerCa: pair("peer-ca"),
    previousCasFile: `${folder}/previous-cas.crt`,
    newCasFile: `${folder}/new-cas.crt`,
    newCaKeyFile: (plane) => `${folder}/new-${plane}-ca.key`,
    oldCaKeyFile: (plane) => `${folder}/old-${plane}-ca.key`,
    server: (memberName) => pair(`members/${memberName}/server`),
    peer: (memberName) => pair(`members/${memberName}/peer`),
    gateway: (memberName) => pair(`members/${memberName}/gateway`),
    client: (clientName) => pair(`clients/${clientName}`),
  };
}

/** Names of a member's certificates and keys, in the bucket and on the machine. */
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

/** Matches a client name. Like a member name, it is valid in file names and common names. */
const CLIENT_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

/**
 * Validates the names of client certificates.
 *
 * @throws {UsageError} if a name is invalid
 */
export function checkClientNames(names: readonly string[]): void {
  const wrong = names.filter((name) => !CLIENT_NAME.test(name));
  if (wrong.length > 0) {
    throw new UsageError(
      `a client name must be at most 63 letters, digits, ".", "_" or "-", starting with a letter or digit, got ${wrong.map((name) => JSON.stringify(name)).join(", ")}`,
    );
  }
}

/**
 * Rejects the given names, each of which belongs to both a member and a client. etcd takes the common name of a
 * certificate as the user, and the users of members can have the role root.
 *
 * @throws {UsageError} if there are any such names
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
