import * as z from "zod";
import { memberAddress } from "./addresses";
import { CLIENT_PORT, DEFAULT_BACKUP, DEFAULT_DATA_DIR, ETCD_SOURCES, PEER_PORT, TARGETS } from "./cluster";
import { awsSchema } from "./definition-aws";
import { clientsSchema, commonName } from "./definition-clients";
import { DEFAULT_DOWNLOAD_BASE_URL, RELEASE } from "./etcd-release";
import { settingsSchema } from "./settings";
import {
  absolutePath,
  baseUrl,
  boolean,
  days,
  hostName,
  integer,
  ipv4Address,
  keys,
  oneOf,
  refusal,
  text,
  type Immutable,
} from "./value-types";

export type * from "./definition-aws";

/*
 * The keys of a definition. The comment above a key is its documentation: editors show it to users of the constructs,
 * and `npm run docs` copies it into cluster.schema.json and examples/cluster-full.yaml. Conditions between keys are
 * in `rules/`. A key has no `.default()` if its default depends on other keys, or if a rule asks whether it is set.
 */

const port = integer({ min: 1, max: 65535 });
// etcd does not run as root.
const unprivilegedPort = integer({ min: 1024, max: 65535 });

/**
 * Allowed numbers of members. The limit is seven, because larger clusters write more slowly for little benefit.
 * https://etcd.io/docs/v3.6/faq/#what-is-maximum-cluster-size
 */
const MEMBER_COUNTS: readonly number[] = [1, 2, 3, 4, 5, 6, 7];

const countOf = (members: unknown): number => (Array.isArray(members) ? members.length : Number(members));

export const CLUSTER_NAME = /^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$/;
export const MEMBER_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

const memberName = text(
  MEMBER_NAME,
  'a name of at most 63 letters, digits, ".", "_" or "-", starting with a letter or digit',
);

const release = text(RELEASE, 'a release like "3.6.14"', 'use the full version number without "v"');

const sha256 = text(
  /^[0-9a-f]{64}$/,
  "64 lowercase hexadecimal digits",
  "copy it from the release's SHA256SUMS file",
);

/** Matches a host name or address that cannot be mistaken for an option of `ssh`. */
export const SSH_HOST = /^\w[\w.:-]*$/;
export const SSH_USER = /^\w[\w.@-]*$/;
/** Matches a public SSH host key. A final line break is allowed, because keys from Terraform have one. */
export const HOST_KEY = /^(?:ssh|ecdsa)-[\w@.-]+ [A-Za-z0-9+/]+=*(?: .*)?\n?$/;

/** Matches an absolute path that needs no quotes in shell scripts and systemd units. */
const PLAIN_FOLDER = /^(?:\/\w[\w.-]*)+\/?$/;
/**
 * Matches folders that must not hold etcd's data: system folders like `/etc` and `/tmp` with their subfolders, and
 * shared parent folders like `/var/lib` itself.
 */
const SYSTEM_FOLDER =
  // The system uses these folders itself, empties them (`/run`), or hides them from etcd's service (`/home`).
  /^\/(?:(?:s?bin|boot|dev|etc|home|lib\d*|proc|root|run|sys|tmp|usr|var\/(?:cache|lock|run|tmp))(?:\/|$)|(?:media|mnt|opt|srv|var|var\/(?:backups|lib|local|log|opt))\/?$)/;

export const dataFolder = text(
  PLAIN_FOLDER,
  'an absolute path of letters, digits, ".", "_" and "-"',
  "use e.g. /srv/etcd",
).refine(
  (folder) => !SYSTEM_FOLDER.test(folder),
  refusal("must be a folder for etcd alone, outside of the system's folders", "use e.g. /srv/etcd"),
);

const memberKeys = keys({
  /** `ETCD_NAME` of the member, unique in the cluster: letters, digits, `.`, `_` and `-`, at most 63 characters. */
  name: memberName,
  /**
   * Address at which peers and clients reach this member. Required for the target `ssh`: an IP address or a DNS name.
   * On AWS, it must be an IPv4 address in a subnet.
   * @default - on AWS, the subnet's 11th address (the 5th in a /27 or /28), and then the following ones
   */
  address: memberAddress.optional(),
  /** For the target `ssh`: IP address or DNS name for clients, if they use a different network. @default - `address` */
  clientAddress: memberAddress.optional(),
  /**
   * Host that the target `ssh` logs in to: a public address, a host name, or a `Host` in `~/.ssh/config`.
   * @default - `address`
   */
  sshHost: text(SSH_HOST, "a host name or an address").optional(),
  /**
   * For the target `ssh`: the machine's public SSH host key, as in `/etc/ssh/ssh_host_ed25519_key.pub`.
   * @default - from your known hosts
   */
  hostKey: text(HOST_KEY, 'a public key like "ssh-ed25519 AAAA…"').optional(),
});

const sshKeys = keys({
  /** SSH login name: `root`, or a user with `sudo`. @default - as for `ssh` */
  user: text(SSH_USER, "a user name").optional(),
  /** SSH port of the members' machines. @default - as for `ssh` */
  port: port.optional(),
  /**
   * File from `terraform output -json` or `cdktf deploy --outputs-file` whose output `etcd_members` is used instead of
   * `members`. The path is relative to the definition file.
   * @default - none
   */
  membersFrom: text(/^.+$/, "the path of a file").optional(),
});

const backupKeys = keys({
  /**
   * For clusters deployed over SSH: backup folder on each machine, ideally a network share.
   * @default "/var/backups/etcd"
   */
  folder: absolutePath("/mnt/backups/etcd").default(DEFAULT_BACKUP.folder),
  /**
   * For SSH clusters: percentage of the backup disk that backups may fill. The latest intact one is always kept.
   * @default 25
   */
  maxDiskPercent: integer({ min: 1, max: 100 }).default(DEFAULT_BACKUP.maxDiskPercent),
  /**
   * Bash command that copies a member's latest backup off its machine, for clusters deployed over SSH. It runs there as
   * root for up to 30 minutes, and `$1` is the backup's path. Keep its credentials in a file on the machine.
   * @default - none
   */
  copyCommand: text(
    /^(?=[\s\S]*\$\{?1)[\t\n -~\u00a0-\uffff]+$/,
    "a command that uses $1, without control characters",
    'write "$1" for the path of the backup, e.g. rclone copy "$1" offsite:/',
  ).optional(),
});

const etcdKeys = keys({
  /**
   * Where AWS members get etcd: from the cluster's S3 bucket (`bucket`), or from `downloadBaseUrl` (`download`). The
   * deploy uploads the tarball to the bucket, so that members need no internet access.
   * @default "bucket"
   */
  source: oneOf(ETCD_SOURCES).default("bucket"),
  /**
   * Exact etcd release, e.g. `3.7.5`.
   * @default - the newest 3.7 release with a pinned sha256; local: any supported etcd that is installed
   */
  release: release.optional(),
  /**
   * sha256 of the release tarballs, only needed for releases whose checksums are not included in this package.
   * @default - the pinned checksums
   */
  sha256: keys({
    /** sha256 of `etcd-v<release>-linux-amd64.tar.gz`. @default - the pinned checksum */
    amd64: sha256.optional(),
    /** sha256 of `etcd-v<release>-linux-arm64.tar.gz`. @default - the pinned checksum */
    arm64: sha256.optional(),
  }).optional(),
  /**
   * Base URL for release tarballs, without user name, password or query:
   * `<downloadBaseUrl>/v<release>/etcd-v<release>-linux-<architecture>.tar.gz`. To find newer patches, `maintain`
   * requests the file `SHA256SUMS` in each release's folder.
   * @default "https://github.com/etcd-io/etcd/releases/download"
   */
  downloadBaseUrl: baseUrl.default(DEFAULT_DOWNLOAD_BASE_URL),
  /**
   * `ETCD_INITIAL_CLUSTER_TOKEN`: unique for each cluster.
   * @default - the cluster's name
   */
  initialClusterToken: memberName.optional(),
  /** etcd's client port, for the target `ssh`. @default 2379 */
  clientPort: unprivilegedPort.default(CLIENT_PORT),
  /** The port on which members listen for peer traffic (`ssh` target only). @default 2380 */
  peerPort: unprivilegedPort.default(PEER_PORT),
  /**
   * Over SSH: whether the client port listens on all interfaces, e.g. for a virtual IP address. Requires TLS.
   * @default false
   */
  listenOnAllInterfaces: boolean().default(false),
  /**
   * For clusters deployed over SSH: folder on each machine for etcd's data directory (`data`) and earlier ones
   * (`old-data-*`). Before the first deploy, it must be missing, or empty and owned by root. It cannot be changed
   * later.
   * @default "/var/lib/etcd"
   */
  dataDir: dataFolder.default(DEFAULT_DATA_DIR),
  /**
   * Plain-HTTP port for `/metrics` and `/health`. Local members' ports are `portStep` apart.
   * @default - none; both are served on the client URL only
   */
  metricsPort: port.optional(),
  /**
   * Settings for hourly backups, or `false` to disable them. Local clusters have no hourly backups; use `cdktf-etcd
   * backup take`.
   * @default - the last 24 are kept, and one per day for 30 days
   */
  backup: z
    .union([z.literal(false), backupKeys], {
      error:
        "must be false (no backups), a mapping with folder, maxDiskPercent or copyCommand, or omitted (hourly backups)",
    })
    .prefault({}),
  /** etcd's own settings, the same on all members. @default - the default of each setting */
  settings: settingsSchema.default({}),
});

const tlsFilesKeys = keys({
  /** PEM file of the trusted CA, which is used to verify the certificates that clients or members present. */
  caFile: absolutePath("/etc/etcd/tls/ca.crt"),
  /** Path of the PEM certificate. `{member}` in the path is replaced with the member's name. */
  certFile: absolutePath("/etc/etcd/tls/{member}.crt"),
  /** PEM private key; `{member}` stands for the member's name. */
  keyFile: absolutePath("/etc/etcd/tls/{member}.key"),
});

const serverTlsKeys = keys({
  ...tlsFilesKeys.shape,
  /**
   * Common name in each member's `certFile`; `{member}` stands for the member's name. On AWS and over SSH,
   * `auth: true` gives this user the role `root`, which members need for backups.
   * @default "{member}"
   */
  commonName: commonName.optional(),
});

const tlsKeys = keys({
  /**
   * More DNS names and IP addresses for the members' server certificates, e.g. those of a load balancer. Cannot be
   * combined with your own files.
   * @default []
   */
  extraNames: z.array(hostName).optional(),
  /**
   * Lifetime of member and client certificates, from `1m` (one minute) to `3650d`. Renewal is due in the last third of
   * the lifetime, at most 30 days before expiry. Cannot be combined with your own certificate files.
   * @default "1825d"
   */
  lifetime: days({ min: 60_000, max: 3650 * 86_400_000 }).optional(),
  /**
   * Your own TLS files for serving clients, as paths on each member. Needs `tls.peer` and `tls.operator`.
   * @default - from `pki/<name>`
   */
  client: serverTlsKeys.optional(),
  /** Paths of your own peer TLS files on each member. @default - from `pki/<name>` */
  peer: tlsFilesKeys.optional(),
  /** Your own TLS files for `verify` and `status`, stored locally. @default - from `pki/<name>` */
  operator: tlsFilesKeys.optional(),
});

const localKeys = keys({
  /** Loopback address of all members. @default "127.0.0.1" */
  address: ipv4Address.default("127.0.0.1"),
  /** Client port of the first member. @default 2379 */
  clientPort: port.default(CLIENT_PORT),
  /** Peer port of the first member. @default 2380 */
  peerPort: port.default(PEER_PORT),
  /** Port offset between consecutive local members, e.g. 2379, 2389, 2399. @default 10 */
  portStep: integer({ min: 1, max: 10_000 }).default(10),
  /**
   * Path of the etcd binary.
   * @default - from PATH or the cache, else downloaded
   */
  etcdPath: absolutePath("/usr/local/bin/etcd").optional(),
});

export const definitionSchema = keys({
  /**
   * Name of the cluster, also used in AWS names and tags, folder names and the default initial cluster token.
   * Lowercase letters, digits and hyphens, at most 32 characters.
   */
  name: text(
    CLUSTER_NAME,
    "a name of at most 32 lowercase letters, digits and hyphens, starting with a letter and not ending with a hyphen",
  ),
  /**
   * Where the members run: `aws` (EC2), `ssh` (your own machines) or `local` (this machine). Changing `target` or
   * `name` defines a new cluster.
   */
  target: oneOf(TARGETS),
  /**
   * Number of members (1 to 7), or a list of members. Three tolerate one failure, five tolerate two. An even number
   * tolerates no more than the odd number below it.
   * @default 3
   */
  members: z
    .union([z.number().meta({ type: "integer", enum: MEMBER_COUNTS }), z.array(memberKeys)], {
      error: "must be a number from 1 to 7, or a list of members",
    })
    .refine((members) => MEMBER_COUNTS.includes(countOf(members)), {
      error: ({ input }) => `must have 1 to 7 members, got ${countOf(input)}`,
      params: { remedy: "3 members tolerate one failure, 5 tolerate two" },
    })
    .default(3),
  /**
   * Names of learners that were added by hand (`etcdctl member add --learner`) and that `verify` accepts.
   * @default []
   */
  learners: z.array(memberName).default([]),
  /**
   * etcd's release and settings.
   * @default - the newest pinned 3.7 release (aws, ssh) or the installed one (local), with default settings
   */
  etcd: etcdKeys.prefault({}),
  /**
   * TLS settings: `false` for plain HTTP, the names and lifetime of generated certificates, or paths of your own PEM
   * files, which must already be on the machines.
   * @default - mutual TLS with the certificates of `cdktf-etcd pki` in `pki/<name>`
   */
  tls: z
    .union([z.literal(false), tlsKeys], {
      error:
        "must be false (plain HTTP), a mapping with extraNames, lifetime or your own files, or omitted (mutual TLS)",
    })
    .optional(),
  /**
   * `true` enables etcd authentication, and creates the users of `root`, the operator and the members. `false` disables
   * it, and `keep` leaves it as it is. If enabling it could lock out an application, or to disable it, run
   * `cdktf-etcd roll` after `cdktf deploy`. With your own certificates, `true` turns the HTTP gateway off, and a new
   * cluster needs `auth` or `clients`.
   * @default - `true`; `keep` with `tls: false`, or with your own certificates and without `clients`
   */
  auth: z.union([z.boolean(), z.literal("keep")], { error: "must be true, false or keep" }).optional(),
  /**
   * Up to 500 applications, by name, e.g. `shop: { readWrite: [/shop/], read: [/prices/] }`. An entry can also have
   * `password: true`, and `root: true` instead of prefixes. Each gets a certificate in `pki/`, and a user with exactly
   * this access. With your own certificates, the name is the common name of the application's certificate. Deleting an
   * entry deletes its user. Requires `auth: true` or `auth: keep`.
   * @default - a deploy leaves the users of applications as they are
   */
  clients: clientsSchema.optional(),
  /**
   * Ends `cdktf deploy` and `up` with a health check, which fails if the cluster is unhealthy or unreachable. The check
   * needs the `operator` client key and network access to the members. Even with `false`, commands that start or change
   * an existing cluster's members wait until it is healthy.
   * @default true
   */
  postDeployCheck: boolean().default(true),
  /**
   * Settings for the target `local`.
   * @default - loopback, client ports from 2379, peer ports from 2380
   */
  local: localKeys.prefault({}),
  /** Settings for deploying to your own machines with `target: ssh`. @default - those of your SSH configuration */
  ssh: sshKeys.optional(),
  /** Settings for AWS, needed for the target `aws`. */
  aws: awsSchema.optional(),
});

/** A cluster definition as the zod schema returns it: each value is valid, but values may conflict with each other. */
export type ParsedDefinition = z.output<typeof definitionSchema>;

/** The content of `cluster.yaml`. */
export interface ClusterDefinition extends Immutable<z.input<typeof definitionSchema>> {}
export interface MemberDefinition extends Immutable<z.input<typeof memberKeys>> {}
export interface EtcdDefinition extends Immutable<z.input<typeof etcdKeys>> {}
export interface TlsDefinition extends Immutable<z.input<typeof tlsKeys>> {}
export interface LocalDefinition extends Immutable<z.input<typeof localKeys>> {}
