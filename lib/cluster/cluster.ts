import type { Image, Internet, ParsedAws } from "./definition-aws";
import type { Architecture } from "./etcd-release";
import type { EtcdSettings } from "./settings/table";
import type { Immutable } from "./value-types";

/** Where the members run: `aws` on EC2 instances, `local` as processes on this machine, `ssh` on existing ones. */
export const TARGETS = ["aws", "local", "ssh"] as const;
export type Target = (typeof TARGETS)[number];

/** A member of the cluster. */
export interface Member {
  /** Position that determines addresses and ports. It starts at 0; existing local members keep theirs. */
  readonly index: number;
  /** `ETCD_NAME`, unique in the cluster. */
  readonly name: string;
  /** Address for other members and clients: IPv4, or over SSH also an IPv6 address or a DNS name. */
  readonly address: string;
  /** Address that clients use instead of `address` (SSH only). */
  readonly clientAddress?: string | undefined;
  /** URL for other members, e.g. `http://10.40.0.10:2380`. */
  readonly peerUrl: string;
  /** URL for clients, e.g. `http://10.40.0.10:2379`. */
  readonly clientUrl: string;
  /** URL of `/metrics` and `/health` without TLS, if enabled. */
  readonly metricsUrl: string | undefined;
}

/** A member on EC2. */
export interface AwsMember extends Member {
  readonly subnet: AwsSubnet;
}

/** Paths of a CA, a certificate and its key. `{member}` stands for the name of the member. */
export interface TlsFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** TLS settings, with the paths of certificates and keys, but not their content. */
export interface Tls {
  /** Folder of the certificates that `cdktf-etcd pki` manages; undefined if the definition has its own files. */
  readonly pkiFolder: string | undefined;
  /** More DNS names and IP addresses for the members' server certificates. */
  readonly extraNames?: readonly string[] | undefined;
  /** How long new certificates are valid, apart from CAs. @default - five years */
  readonly lifetimeMs?: number | undefined;
  readonly client: TlsFiles;
  readonly peer: TlsFiles;
  /** The client certificate of `verify`, on the operator's machine. */
  readonly operator: TlsFiles;
}

/** Release and settings of etcd. */
export interface EtcdConfig {
  /** Exact release, e.g. `3.6.14`; undefined for the installed one (local target only). */
  readonly release: string | undefined;
  /** Whether {@link release} is this package's default, which an update can raise to a newer patch. */
  readonly isDefaultRelease: boolean;
  /** sha256 of the release tarball for each architecture. */
  readonly sha256: Readonly<Partial<Record<Architecture, string>>>;
  /** Base URL of tarballs: `<downloadBaseUrl>/v<release>/etcd-v<release>-linux-<architecture>.tar.gz`. */
  readonly downloadBaseUrl: string;
  readonly initialClusterToken: string;
  /** Hourly backups; undefined if they are turned off. Local members ignore it. */
  readonly backup:
    | { readonly folder: string; readonly maxDiskPercent: number; readonly copyCommand?: string | undefined }
    | undefined;
  /** Settings from the definition, without defaults. */
  readonly settings: Readonly<Partial<EtcdSettings>>;
}

/**
 * etcd's registered ports.
 * https://etcd.io/docs/v3.6/op-guide/configuration/
 */
export const CLIENT_PORT = 2379;
export const PEER_PORT = 2380;

export const DEFAULT_DATA_DIR = "/var/lib/etcd";

export const DEFAULT_BACKUP = { folder: "/var/backups/etcd", maxDiskPercent: 25 } as const;

/** Where machines download etcd: from the cluster's bucket, or from the download URL. */
export const ETCD_SOURCES = ["bucket", "download"] as const;
export type EtcdSource = (typeof ETCD_SOURCES)[number];

interface ClusterOf<M extends Member> {
  readonly name: string;
  /** @internal The value of `--stack` that selects the cluster, if it is in a stack of the user. */
  readonly stackOption?: string | undefined;
  /** @internal What synthesis recorded about the cluster, if it was read from a stack's folder. */
  readonly stack?: OwnStack | undefined;
  readonly members: readonly M[];
  /** Learners that were added by hand, and that `verify` accepts. */
  readonly learners: readonly string[];
  readonly etcd: EtcdConfig;
  readonly tls: Tls | undefined;
  /** Whether authentication is enabled. @default - it stays as it is */
  readonly auth?: boolean | undefined;
  readonly postDeployCheck: boolean;
}

export interface LocalCluster extends ClusterOf<Member> {
  readonly target: "local";
  readonly local: {
    /** Path of an etcd binary, from the definition. */
    readonly etcdPath: string | undefined;
  };
}

export interface AwsCluster extends ClusterOf<AwsMember> {
  readonly target: "aws";
  readonly etcd: EtcdConfig & { readonly release: string; readonly source: EtcdSource };
  readonly aws: Aws;
}

/** What synthesis records about a cluster in the user's own stack. */
export interface OwnStack {
  /** Name of the cluster's Terraform output. */
  readonly output: string;
  /** The applications whose certificates the deploy uploads. */
  readonly clients: readonly string[];
  /** Terraform addresses of the cluster's resources, without instance keys. */
  readonly resources: readonly string[];
  /** Number of missing and unusable certificates. The synthesized configuration depends on them. */
  readonly certificateProblems: number;
}

/** An existing machine for a member. */
export interface SshMachine extends Pick<Member, "name" | "address" | "clientAddress"> {
  /** Host that `ssh` connects to; undefined to use `address`. */
  readonly sshHost?: string | undefined;
  /** The machine's public host key; undefined to use the user's known hosts. */
  readonly hostKey?: string | undefined;
}

/** User and port for SSH. Undefined values come from the user's SSH configuration. */
export interface SshLogin {
  readonly user?: string | undefined;
  readonly port?: number | undefined;
}

export interface SshCluster extends ClusterOf<Member & SshMachine> {
  readonly target: "ssh";
  readonly etcd: EtcdConfig & { readonly release: string };
  readonly ssh: SshLogin;
  readonly ports: { readonly client: number; readonly peer: number };
  readonly listenOnAllInterfaces: boolean;
  /** The folder on each machine that holds `data` and `old-data-*`. */
  readonly dataDir: string;
}

/** A valid definition with all names, addresses and defaults. */
export type Cluster = LocalCluster | AwsCluster | SshCluster;

export interface AwsSubnet {
  /** ID of an existing subnet. */
  readonly id: string | undefined;
  readonly cidr: string;
  readonly availabilityZone: string;
}

/** Keys of `aws` that change their form when they are resolved. */
type ResolvedKeys = "rootVolume" | "network" | "clientAccess" | "dataVolume" | "state";

/** The key `aws` of the definition, with its defaults. */
export interface Aws extends Immutable<Omit<ParsedAws, ResolvedKeys>> {
  readonly architecture: Architecture;
  readonly image: Image;
  readonly sessionManager: boolean;
  readonly rootVolume: { readonly sizeGiB: number };
  readonly network: {
    /** ID of an existing VPC. */
    readonly vpcId: string | undefined;
    /** Range of a new VPC. */
    readonly cidr: string | undefined;
    readonly subnets: readonly AwsSubnet[];
    /** Whether the definition has no subnets, so that a later version of this package may choose other zones. */
    readonly hasDefaultSubnets: boolean;
    readonly internet: Internet;
    /** Route tables of an existing VPC that get a gateway endpoint for S3. */
    readonly routeTableIds: readonly string[];
    /** AWS services for which a new VPC gets interface endpoints, including those for Session Manager. */
    readonly endpoints: readonly string[];
  };
  readonly clientAccess: {
    readonly cidrs: readonly string[];
    readonly securityGroupIds: readonly string[];
    /** Whether the definition has neither list, so that `cidrs` is the new VPC, or empty. */
    readonly isDefault: boolean;
  };
  readonly dataVolume: Readonly<Omit<ParsedAws["dataVolume"], "size"> & { sizeGiB: number }>;
  /** Location of Terraform's state in S3; undefined for a file in the project's folder. */
  readonly state: AwsState | undefined;
}

/** Additions to the members' cloud-config. The keys have the same names as in cloud-init. */
export type CloudInit = Aws["cloudInit"];

/** Terraform's state in S3. */
export interface AwsState {
  readonly bucket: string;
  readonly key: string;
  readonly region: string;
  readonly kmsKeyId: string | undefined;
}

/** Number of members that must confirm a write: more than half. */
export function quorum(memberCount: number): number {
  return Math.floor(memberCount / 2) + 1;
}

/** Number of members that can fail without interrupting writes. */
export function failureTolerance(memberCount: number): number {
  return memberCount - quorum(memberCount);
}

/** `ETCD_INITIAL_CLUSTER`, the same on all members. */
export function initialCluster(members: readonly Pick<Member, "name" | "peerUrl">[]): string {
  return members.map((member) => `${member.name}=${member.peerUrl}`).join(",");
}

/** Whether `cdktf-etcd pki` manages the certificates of this cluster. */
export function hasManagedPki({ tls }: Pick<Cluster, "tls">): boolean {
  return tls?.pkiFolder !== undefined;
}

/** Replaces `{member}` in paths. */
export function tlsFilesOf(files: TlsFiles, memberName: string): TlsFiles {
  const fill = (path: string): string => path.replaceAll("{member}", memberName);
  return { caFile: fill(files.caFile), certFile: fill(files.certFile), keyFile: fill(files.keyFile) };
}

/** The name and target that identify a cluster. Clusters on different targets can have the same name. */
export type ClusterIdentity = Pick<Cluster, "name" | "target">;

/** Name of the stack and of its folder. */
export function stackId({ name, target }: ClusterIdentity): string {
  return `${name}-${target}`;
}

/** File name of Terraform's local state. */
export function stateFileName(cluster: ClusterIdentity): string {
  return `terraform.${stackId(cluster)}.tfstate`;
}
