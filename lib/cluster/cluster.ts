import type { Image, Internet, ParsedAws } from "./definition-aws";
import type { Clients } from "./definition-clients";
import type { Architecture } from "./etcd-release";
import type { EtcdSettings } from "./settings/table";
import type { Immutable } from "./value-types";

/** Where members can run: on EC2 (`aws`), as processes on this machine (`local`), or on existing machines (`ssh`). */
export const TARGETS = ["aws", "local", "ssh"] as const;
export type Target = (typeof TARGETS)[number];

/** A member of the cluster. */
export interface Member {
  /**
   * Zero-based number of the member, from which its default address and ports are derived. Deployed local members keep
   * their numbers when others are added or removed, so that their ports do not change.
   */
  readonly index: number;
  /** `ETCD_NAME`, unique in the cluster. */
  readonly name: string;
  /**
   * The member's address for peers, and for clients unless `clientAddress` is set. It is an IPv4 address; over SSH, it
   * can also be an IPv6 address or a DNS name.
   */
  readonly address: string;
  /** Separate address at which clients reach the member, while peers use `address`. Only for the `ssh` target. */
  readonly clientAddress?: string | undefined;
  /** URL for other members, e.g. `http://10.40.0.10:2380`. */
  readonly peerUrl: string;
  /** URL for clients, e.g. `http://10.40.0.10:2379`. */
  readonly clientUrl: string;
  /** Plain HTTP base URL at which the member serves `/metrics` and `/health`; undefined without a metrics port. */
  readonly metricsUrl: string | undefined;
}

/** A member on EC2. */
export interface AwsMember extends Member {
  readonly subnet: AwsSubnet;
}

/** Paths of a CA file, a certificate and its key. A path may contain `{member}`, a placeholder for a member's name. */
export interface TlsFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** TLS settings, with the paths of certificates and keys, but not their content. */
export interface Tls {
  /** Folder of the certificates that `cdktf-etcd pki` manages; undefined if the user supplies the certificates. */
  readonly pkiFolder: string | undefined;
  /** More DNS names and IP addresses for the members' server certificates. */
  readonly extraNames?: readonly string[] | undefined;
  /** How long newly issued member and client certificates are valid. @default - five years */
  readonly lifetimeMs?: number | undefined;
  /** Common name of the members' server certificates, which may contain `{member}`. @default "{member}" */
  readonly commonName?: string | undefined;
  readonly client: TlsFiles;
  readonly peer: TlsFiles;
  /** TLS files on the operator's machine with which commands such as `verify` connect to the cluster. */
  readonly operator: TlsFiles;
}

/** Release and settings of etcd. */
export interface EtcdConfig {
  /** Exact etcd release, e.g. `3.6.14`; undefined to use the etcd binary that is installed (local target only). */
  readonly release: string | undefined;
  /**
   * Whether the etcd release is cdktf-etcd's default, rather than one pinned in the definition. The default can move to
   * a newer patch release when cdktf-etcd is updated.
   */
  readonly isDefaultRelease: boolean;
  /** sha256 of the release tarball for each architecture. */
  readonly sha256: Readonly<Partial<Record<Architecture, string>>>;
  /** Base URL of tarballs: `<downloadBaseUrl>/v<release>/etcd-v<release>-linux-<architecture>.tar.gz`. */
  readonly downloadBaseUrl: string;
  readonly initialClusterToken: string;
  /** Configuration of the hourly backups, which only AWS and SSH clusters take; undefined if they are turned off. */
  readonly backup:
    | { readonly folder: string; readonly maxDiskPercent: number; readonly copyCommand?: string | undefined }
    | undefined;
  /** The etcd settings that the definition sets explicitly. Defaults are not filled in. */
  readonly settings: Readonly<Partial<EtcdSettings>>;
}

/** etcd's standard client port: https://etcd.io/docs/v3.6/op-guide/configuration/ */
export const CLIENT_PORT = 2379;
export const PEER_PORT = 2380;

export const DEFAULT_DATA_DIR = "/var/lib/etcd";

export const DEFAULT_BACKUP = { folder: "/var/backups/etcd", maxDiskPercent: 25 } as const;

/** Where EC2 instances download etcd from: the cluster's S3 bucket, or directly from `etcd.downloadBaseUrl`. */
export const ETCD_SOURCES = ["bucket", "download"] as const;
export type EtcdSource = (typeof ETCD_SOURCES)[number];

interface ClusterOf<M extends Member> {
  readonly name: string;
  /**
   * @internal Value of the CLI's `--stack` option for this cluster, e.g. `cdktf.out/stacks/prod`. Set only if the
   * cluster is defined in the user's own CDKTF stack.
   */
  readonly stackOption?: string | undefined;
  /**
   * @internal Details of the user's own CDKTF stack that defines this cluster, such as its Terraform resource
   * addresses. Set only if the cluster was loaded from the output of `cdktf synth`.
   */
  readonly stack?: OwnStack | undefined;
  readonly members: readonly M[];
  /** Names of learners added by hand with etcdctl, which `cdktf-etcd verify` must not report as unexpected members. */
  readonly learners: readonly string[];
  readonly etcd: EtcdConfig;
  readonly tls: Tls | undefined;
  /** Whether etcd's authentication should be enabled. @default - a deploy leaves it as it is */
  readonly auth?: boolean | undefined;
  /** The applications, and their access. @default - a deploy leaves the users of applications as they are */
  readonly clients?: Clients | undefined;
  /** @internal Whether the user's own certificates have neither `auth` nor `clients`. @default false */
  readonly isAccessUnset?: boolean | undefined;
  readonly postDeployCheck: boolean;
}

export interface LocalCluster extends ClusterOf<Member> {
  readonly target: "local";
  readonly local: {
    /** Path of the etcd binary to run, if the definition sets `local.etcdPath`. */
    readonly etcdPath: string | undefined;
  };
}

export interface AwsCluster extends ClusterOf<AwsMember> {
  readonly target: "aws";
  readonly etcd: EtcdConfig & { readonly release: string; readonly source: EtcdSource };
  readonly aws: Aws;
  /** @internal Name of the stack that deploys the cluster. Unknown after `defineCluster` or `parseCluster`. */
  readonly stackName?: string | undefined;
}

/** Metadata that `cdktf synth` saves for the CLI about a cluster that is defined in the user's own CDKTF stack. */
export interface OwnStack {
  /** Name of the cluster's Terraform output. */
  readonly output: string;
  /** Names of the client applications whose certificates a deploy uploads to the cluster's S3 bucket. */
  readonly clients: readonly string[];
  /** Terraform addresses of the cluster's resources, without `count` or `for_each` indexes. */
  readonly resources: readonly string[];
  /**
   * Number of certificate problems, such as missing files, at the time of `cdktf synth`. If there are fewer now, the
   * synthesized stack is out of date, and the CLI asks the user to synthesize again.
   */
  readonly certificateProblems: number;
}

/** An existing machine to which a member is deployed over SSH. */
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
  /** Folder on each machine that holds etcd's data directory (`data`), and data that was moved aside (`old-data-*`). */
  readonly dataDir: string;
}

/** A validated cluster definition, with member names, addresses and defaults filled in. */
export type Cluster = LocalCluster | AwsCluster | SshCluster;

export interface AwsSubnet {
  /** ID of an existing subnet; undefined if cdktf-etcd creates the subnet. */
  readonly id: string | undefined;
  readonly cidr: string;
  readonly availabilityZone: string;
}

/** The `aws` options whose TypeScript type changes once defaults are filled in and sizes converted. See {@link Aws}. */
type ResolvedKeys = "rootVolume" | "network" | "clientAccess" | "dataVolume" | "state";

/** The `aws` section of the definition, with defaults filled in. */
export interface Aws extends Immutable<Omit<ParsedAws, ResolvedKeys>> {
  readonly architecture: Architecture;
  readonly image: Image;
  readonly sessionManager: boolean;
  readonly rootVolume: { readonly sizeGiB: number };
  readonly network: {
    /** ID of an existing VPC. */
    readonly vpcId: string | undefined;
    /** CIDR range of the VPC to create; undefined for an existing VPC. */
    readonly cidr: string | undefined;
    readonly subnets: readonly AwsSubnet[];
    /**
     * Whether cdktf-etcd chose the subnets, because the definition lists none. If so, Terraform ignores changes to
     * their availability zones, so that new defaults in a later cdktf-etcd do not replace the subnets.
     */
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
    /**
     * Whether the default client access applies, because the definition sets neither `cidrs` nor `securityGroupIds`.
     * The default allows all addresses in a new VPC, and none in an existing VPC.
     */
    readonly isDefault: boolean;
  };
  readonly dataVolume: Readonly<Omit<ParsedAws["dataVolume"], "size"> & { sizeGiB: number }>;
  /** Location of Terraform's state in S3; undefined for a file in the project's folder. */
  readonly state: AwsState | undefined;
}

/** Additions to the members' cloud-config. The keys have the same names as in cloud-init. */
export type CloudInit = Aws["cloudInit"];

/** Settings of the S3 backend that stores Terraform's state. */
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

/** Returns the value of `ETCD_INITIAL_CLUSTER` for these members: comma-separated `name=peerUrl` pairs. */
export function initialCluster(members: readonly Pick<Member, "name" | "peerUrl">[]): string {
  return members.map((member) => `${member.name}=${member.peerUrl}`).join(",");
}

/** Whether `cdktf-etcd pki` manages the certificates of this cluster. */
export function hasManagedPki({ tls }: Pick<Cluster, "tls">): boolean {
  return tls?.pkiFolder !== undefined;
}

/** Whether the user supplies the certificates of this cluster. */
export function hasOwnCertificates({ tls }: Pick<Cluster, "tls">): boolean {
  return tls !== undefined && tls.pkiFolder === undefined;
}

/** Whether a deploy changes etcd's users, or enables authentication. */
export function managesAccess({ auth, clients }: Pick<Cluster, "auth" | "clients">): boolean {
  return auth === true || clients !== undefined;
}

/** Returns the common name of a member's server certificate, which is also its user in etcd. */
export function commonNameOfMember(memberName: string, template = "{member}"): string {
  return template.replaceAll("{member}", memberName);
}

/** Returns the paths of a member's TLS files, with the placeholder `{member}` replaced by `memberName`. */
export function tlsFilesOf(files: TlsFiles, memberName: string): TlsFiles {
  const fill = (path: string): string => path.replaceAll("{member}", memberName);
  return { caFile: fill(files.caFile), certFile: fill(files.certFile), keyFile: fill(files.keyFile) };
}

/** The name and target that identify a cluster. Clusters on different targets can have the same name. */
export type ClusterIdentity = Pick<Cluster, "name" | "target">;

/** Returns the name of the cluster's CDKTF stack, `<name>-<target>`, which is also the name of its output folder. */
export function stackId({ name, target }: ClusterIdentity): string {
  return `${name}-${target}`;
}

/** File name of Terraform's local state. */
export function stateFileName(cluster: ClusterIdentity): string {
  return `terraform.${stackId(cluster)}.tfstate`;
}
