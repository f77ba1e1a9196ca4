import * as z from "zod";
import { memberAddress } from "./addresses";
import { ETCD_SOURCES, TARGETS } from "./cluster";
import { awsSchema } from "./definition-aws";
import { parseRelease } from "./etcd-release";
import { settingsSchema } from "./settings";
import { mustBe, refuse } from "./units";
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
  optional,
  required,
  text,
  textAcceptedBy,
  type Immutable,
} from "./value-types";

export type * from "./definition-aws";

/*
 * The keys of a definition. The comment above a key is its documentation: editors show it to users of the constructs,
 * and `npm run schema` copies it into cluster.schema.json and examples/cluster-full.yaml. Conditions between keys are
 * in `rules/`.
 */

const port = integer({ min: 1, max: 65535 });
/** etcd does not run as root. */
const unprivilegedPort = integer({ min: 1024, max: 65535 });

/**
 * More members make writes slower without a benefit.
 * https://etcd.io/docs/v3.6/faq/#what-is-maximum-cluster-size
 */
export const MEMBER_COUNTS: readonly number[] = [1, 2, 3, 4, 5, 6, 7];

export const CLUSTER_NAME = /^[a-z](?:[a-z0-9-]{0,30}[a-z0-9])?$/;
export const MEMBER_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

const memberName = text(
  MEMBER_NAME,
  'a name of at most 63 letters, digits, ".", "_" or "-", starting with a letter or digit',
);

const release = textAcceptedBy(
  (value) =>
    parseRelease(value) === undefined
      ? mustBe('a release like "3.6.14"', value, 'use the full version number without "v"')
      : { ok: true, value },
  'a release like "3.6.14"',
  { pattern: "^\\d+\\.\\d+\\.\\d+$" },
);

const sha256 = text(
  /^[0-9a-f]{64}$/,
  "64 lowercase hexadecimal digits",
  "copy it from the release's SHA256SUMS file",
);

/** Cannot be mistaken for an option of `ssh`. */
export const SSH_HOST = /^\w[\w.:-]*$/;
export const SSH_USER = /^\w[\w.@-]*$/;
/** Terraform's keys end with a line break. */
export const HOST_KEY = /^(?:ssh|ecdsa)-[\w@.-]+ [A-Za-z0-9+/]+=*(?: .*)?\n?$/;

/** Needs no quotes in scripts and units. */
const PLAIN_FOLDER = /^(?:\/\w[\w.-]*)+\/?$/;
/** Folders that the system uses, empties or hides from etcd, and those that programs share. */
const SYSTEM_FOLDER =
  /^\/(?:(?:s?bin|boot|dev|etc|home|lib\d*|proc|root|run|sys|tmp|usr|var\/(?:cache|lock|run|tmp))(?:\/|$)|(?:media|mnt|opt|srv|var|var\/(?:backups|lib|local|log|opt))\/?$)/;

export const dataFolder = textAcceptedBy(
  (value) => {
    if (!PLAIN_FOLDER.test(value))
      return mustBe('an absolute path of letters, digits, ".", "_" and "-"', value, "use e.g. /srv/etcd");
    return SYSTEM_FOLDER.test(value)
      ? refuse(
          "must be a folder for etcd alone, outside of the system's folders",
          value,
          "use e.g. /srv/etcd",
        )
      : { ok: true, value };
  },
  "an absolute path",
  { pattern: PLAIN_FOLDER.source },
);

const memberKeys = keys({
  /** `ETCD_NAME` of the member, unique in the cluster: letters, digits, `.`, `_` and `-`, at most 63 characters. */
  name: required(memberName),
  /**
   * Address for other members and clients. Required for the target `ssh`: an IP address or a DNS name. On AWS, it must
   * be an IPv4 address in a subnet.
   * @default - on AWS, the subnet's 11th address (`.10` in a /24), and then the following ones
   */
  address: optional(memberAddress),
  /** For the target `ssh`: IP address or DNS name for clients, if they use a different network. @default - `address` */
  clientAddress: optional(memberAddress),
  /**
   * For the target `ssh`: a public address, a host name, or a `Host` in `~/.ssh/config`.
   * @default - `address`
   */
  sshHost: optional(text(SSH_HOST, "a host name or an address")),
  /**
   * For the target `ssh`: the machine's public key, as in `/etc/ssh/ssh_host_ed25519_key.pub`.
   * @default - from your known hosts
   */
  hostKey: optional(text(HOST_KEY, 'a public key like "ssh-ed25519 AAAA…"')),
});

const sshKeys = keys({
  /** Login name: `root`, or a user with `sudo`. @default - as for `ssh` */
  user: optional(text(SSH_USER, "a user name")),
  /** Port of sshd. @default - as for `ssh` */
  port: optional(port),
  /**
   * File with the output of `terraform output -json` or `cdktf deploy --outputs-file`, relative to this one. Its output
   * `etcd_members` replaces `members`.
   * @default - none
   */
  membersFrom: optional(text(/^.+$/, "the path of a file")),
});

const backupKeys = keys({
  /** Over SSH: folder on each member's machine, ideally a network share. @default "/var/backups/etcd" */
  folder: optional(absolutePath("/mnt/backups/etcd")),
  /**
   * Over SSH: how much of the folder's disk the backups may use, in percent. The latest backup is always kept.
   * @default 25
   */
  maxDiskPercent: optional(integer({ min: 1, max: 100 })),
  /**
   * Over SSH: Bash command that copies each backup to a second place. It runs as root on the member's machine, for up
   * to 30 minutes, and `$1` is the backup's path. Keep its credentials in a file on the machine.
   * @default - none
   */
  copyCommand: optional(
    text(
      /^(?=[\s\S]*\$\{?1)[\t\n -~\u00a0-\uffff]+$/,
      "a command that uses $1, without control characters",
      'write "$1" for the path of the backup, e.g. rclone copy "$1" offsite:/',
    ),
  ),
});

const etcdKeys = keys({
  /**
   * Where members on AWS download etcd: `bucket` is the cluster's bucket, to which the deploy uploads the tarball, so
   * that members do not need internet access; `download` is `downloadBaseUrl`.
   * @default "bucket"
   */
  source: optional(oneOf(ETCD_SOURCES)),
  /**
   * Exact etcd release, e.g. `3.6.14`.
   * @default - the newest 3.6 release with a pinned sha256; local: any supported etcd that is installed
   */
  release: optional(release),
  /**
   * sha256 of the release tarballs, only needed for releases whose checksums are not included in this package.
   * @default - the pinned checksums
   */
  sha256: keys({
    /** sha256 of `etcd-v<release>-linux-amd64.tar.gz`. @default - the pinned checksum */
    amd64: optional(sha256),
    /** sha256 of `etcd-v<release>-linux-arm64.tar.gz`. @default - the pinned checksum */
    arm64: optional(sha256),
  }).optional(),
  /**
   * Base URL for release tarballs, without user name, password or query:
   * `<downloadBaseUrl>/v<release>/etcd-v<release>-linux-<architecture>.tar.gz`.
   * @default "https://github.com/etcd-io/etcd/releases/download"
   */
  downloadBaseUrl: optional(baseUrl),
  /**
   * `ETCD_INITIAL_CLUSTER_TOKEN`: unique for each cluster.
   * @default - the cluster's name
   */
  initialClusterToken: optional(memberName),
  /** Over SSH: port for clients. @default 2379 */
  clientPort: optional(unprivilegedPort),
  /** Over SSH: port for other members. @default 2380 */
  peerPort: optional(unprivilegedPort),
  /**
   * Over SSH: whether the client port listens on all interfaces, e.g. for a virtual IP address. Requires TLS.
   * @default false
   */
  listenOnAllInterfaces: optional(boolean()),
  /**
   * Over SSH: folder on each machine for `data` and `old-data-*`. It must belong to root, and be empty or missing. It
   * cannot be changed later.
   * @default "/var/lib/etcd"
   */
  dataDir: optional(dataFolder),
  /**
   * Port for `/metrics` and `/health` over plain HTTP; local members add `portStep`.
   * @default - none; both are served on the client URL only
   */
  metricsPort: optional(port),
  /**
   * Hourly backups, or `false` for none. Local clusters have only those of `cdktf-etcd backup take`.
   * @default - the last 24 are kept, and one per day for 30 days
   */
  backup: z
    .union([z.literal(false), backupKeys], {
      error:
        "must be false (no backups), a mapping with folder, maxDiskPercent or copyCommand, or omitted (hourly backups)",
    })
    .optional(),
  /** etcd's own settings, the same on all members. @default - the default of each setting */
  settings: settingsSchema.optional(),
});

const tlsFilesKeys = keys({
  /** PEM file of the CA that signed the other side's certificate. */
  caFile: required(absolutePath("/etc/etcd/tls/ca.crt")),
  /** PEM certificate; `{member}` stands for the member's name. */
  certFile: required(absolutePath("/etc/etcd/tls/{member}.crt")),
  /** PEM private key; `{member}` stands for the member's name. */
  keyFile: required(absolutePath("/etc/etcd/tls/{member}.key")),
});

const OWN_FILES = ["client", "peer", "operator"];

const tlsKeys = keys({
  /**
   * More DNS names and IP addresses for the members' server certificates, e.g. those of a load balancer. Cannot be
   * combined with your own files.
   * @default []
   */
  extraNames: z.array(required(hostName)).optional(),
  /**
   * How long the certificates of members and clients are valid, from `1m` (one minute) to `3650d`. They are due for
   * renewal in the last third of this time, at most 30 days. Cannot be combined with your own files.
   * @default "365d"
   */
  lifetime: optional(days({ min: 60_000, max: 3650 * 86_400_000 })),
  /**
   * Your own files for connections between clients and members, on each member. Needs `peer` and `operator`.
   * @default - from `pki/<name>`
   */
  client: tlsFilesKeys.optional(),
  /** Your own files for connections between members, on each member. @default - from `pki/<name>` */
  peer: tlsFilesKeys.optional(),
  /** Your own files for `verify` and `status`, on this machine. @default - from `pki/<name>` */
  operator: tlsFilesKeys.optional(),
}).check(...OWN_FILES.map(requiredWithOwnFiles));

/** Unlike a rule, this check also runs if the other keys are invalid, so that one run reports all mistakes. */
function requiredWithOwnFiles(key: string): z.core.$ZodCheck<Record<string, unknown>> {
  return z.refine((tls) => tls[key] !== undefined || OWN_FILES.every((other) => tls[other] === undefined), {
    path: [key],
    error: "is missing; it needs caFile, certFile and keyFile",
    when: ({ value }) => typeof value === "object" && value !== null,
  });
}

const localKeys = keys({
  /** Loopback address of all members. @default "127.0.0.1" */
  address: optional(ipv4Address),
  /** Client port of the first member. @default 2379 */
  clientPort: optional(port),
  /** Peer port of the first member. @default 2380 */
  peerPort: optional(port),
  /** Added to the ports of each further member. @default 10 */
  portStep: optional(integer({ min: 1, max: 10_000 })),
  /**
   * Path of the etcd binary.
   * @default - from PATH or the cache, else downloaded
   */
  etcdPath: optional(absolutePath("/usr/local/bin/etcd")),
});

export const definitionSchema = keys({
  /**
   * Name of the cluster, also used in AWS names and tags, folder names and the default initial cluster token.
   * Lowercase letters, digits and hyphens, at most 32 characters.
   */
  name: required(
    text(
      CLUSTER_NAME,
      "a name of at most 32 lowercase letters, digits and hyphens, starting with a letter and not ending with a hyphen",
    ),
  ),
  /**
   * Where the members run: `aws` (EC2), `ssh` (your own machines) or `local` (this machine). `--target` and the
   * environment variable `TARGET` take precedence.
   * @default - `aws` for `cdktf`, `local` for the `cdktf-etcd` commands
   */
  target: optional(oneOf(TARGETS)),
  /**
   * Number of members (1 to 7), or a list of members. Three tolerate one failure, five tolerate two. An even number
   * tolerates no more than the odd number below it.
   * @default 3
   */
  members: z
    .union([z.number().meta({ type: "integer", enum: MEMBER_COUNTS }), z.array(memberKeys)], {
      error: "must be a number from 1 to 7, or a list of members",
    })
    .optional(),
  /**
   * Names of learners that were added by hand (`etcdctl member add --learner`) and that `verify` accepts.
   * @default []
   */
  learners: z.array(required(memberName)).optional(),
  /**
   * etcd's release and settings.
   * @default - the newest pinned 3.6 release (aws, ssh) or the installed one (local), with default settings
   */
  etcd: etcdKeys.optional(),
  /**
   * `false` for plain HTTP, the names and lifetime of the certificates, or your own PEM files, which must already be on
   * the machines.
   * @default - mutual TLS with the certificates of `cdktf-etcd pki` in `pki/<name>`
   */
  tls: z
    .union([z.literal(false), tlsKeys], {
      error:
        "must be false (plain HTTP), a mapping with extraNames, lifetime or your own files, or omitted (mutual TLS)",
    })
    .optional(),
  /**
   * `true` creates the users `root` and `operator` and those that members need, and enables authentication. It needs
   * the certificates of `cdktf-etcd pki`. `false` disables it. After a plain `cdktf deploy`, run `cdktf-etcd roll`.
   * @default - authentication stays as it is; a new cluster has none
   */
  auth: optional(boolean()),
  /**
   * Verifies the cluster at the end of `cdktf deploy` and `up`, which fail if it is unhealthy or unreachable. The check
   * needs this package and the operator's key, so turn it off for HCP Terraform. Even with `false`, commands that start
   * or change members of an existing cluster wait until it is healthy.
   * @default true
   */
  postDeployCheck: optional(boolean()),
  /**
   * Settings for the target `local`.
   * @default - loopback, client ports from 2379, peer ports from 2380
   */
  local: localKeys.optional(),
  /** Settings for the target `ssh`. @default - those of your SSH configuration */
  ssh: sshKeys.optional(),
  /** Settings for AWS, needed for the target `aws`. */
  aws: awsSchema.optional(),
});

/** A definition with valid values. The rules between keys have not been checked. */
export type ParsedDefinition = z.output<typeof definitionSchema>;
export type ParsedAws = z.output<typeof awsSchema>;

/** The content of `cluster.yaml`, and the props of `EtcdCluster`. */
export interface ClusterDefinition extends Immutable<z.input<typeof definitionSchema>> {}
export interface MemberDefinition extends Immutable<z.input<typeof memberKeys>> {}
export interface EtcdDefinition extends Immutable<z.input<typeof etcdKeys>> {}
export interface TlsDefinition extends Immutable<z.input<typeof tlsKeys>> {}
export interface LocalDefinition extends Immutable<z.input<typeof localKeys>> {}
