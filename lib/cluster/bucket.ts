/** Objects in the cluster's bucket, for machines and for Terraform. */
import type { AwsCluster, EtcdConfig, Member } from "./cluster";
import { tarballName, tarballUrl } from "./etcd-release";

/**
 * Number of digits in the ID of an AWS account.
 * https://docs.aws.amazon.com/accounts/latest/reference/manage-acct-identifiers.html
 */
export const ACCOUNT_ID_LENGTH = 12;

/**
 * Returns the name of the cluster's S3 bucket: `aws.bucket.name` if set, or else `etcd-<name>-<account>-<region>`.
 *
 * @param accountId the AWS account ID. EC2 user data uses a placeholder instead, so that it is the same in any account.
 */
export function bucketName({ name, aws }: Pick<AwsCluster, "name" | "aws">, accountId: string): string {
  return aws.bucket.name ?? defaultBucketName(name, accountId, aws.region);
}

export function defaultBucketName(clusterName: string, accountId: string, region: string): string {
  // The account ID is included because bucket names are global.
  return `etcd-${clusterName}-${accountId}-${region}`;
}

/** S3 key prefix of etcd's release tarballs in the cluster's bucket. */
export const RELEASE_PREFIX = "etcd/";

/**
 * Returns the S3 key of the etcd release tarball. The key contains part of the checksum, so that a different build of
 * the same release does not overwrite the tarball that members use.
 */
export function tarballKey({ etcd, aws }: Pick<AwsCluster, "etcd" | "aws">): string {
  const build = etcd.sha256[aws.architecture]?.slice(0, 12).toLowerCase();
  return `${RELEASE_PREFIX}${build}/${tarballName(etcd.release, aws.architecture)}`;
}

/** S3 key prefix of the scripts and systemd units that the members' EC2 instances download. */
export const PROGRAM_PREFIX = "programs/";

/** S3 key prefixes under which the TLS private keys of members and of client applications are stored. */
export const KEY_FOLDERS = { members: "members/", clients: "clients/" } as const;

/** Returns the S3 key prefix of a member's private objects, such as its TLS keys. Other members cannot read them. */
export function memberPrefix({ name }: Pick<Member, "name">): string {
  return `${KEY_FOLDERS.members}${name}/`;
}

/** Returns the key of the S3 object that contains the ID of the member's EBS data volume. */
export function dataVolumeKey(member: Pick<Member, "name">): string {
  return `${memberPrefix(member)}data-volume`;
}

/** Returns the S3 key prefix of a client application's certificate and private key. */
export function clientPrefix(name: string): string {
  // Each application has its own prefix, so that it can be allowed to read only its own key.
  return `${KEY_FOLDERS.clients}${name}/`;
}

/**
 * S3 key prefix of all members' status objects, such as the markers that show which members have joined the cluster. A
 * new member lists them to find out whether the cluster already exists.
 */
export const STATUS_PREFIX = "status/";

/** Returns the S3 key prefix under which this member records its status, e.g. that it has joined the cluster. */
export function statusPrefix({ name }: Pick<Member, "name">): string {
  return `${STATUS_PREFIX}${name}/`;
}

/** Returns the S3 key that marks a member as having joined the cluster: `status/<member>/joined-<cluster token>`. */
export function joinedKey(
  { etcd }: { readonly etcd: Pick<EtcdConfig, "initialClusterToken"> },
  member: Pick<Member, "name">,
): string {
  return `${statusPrefix(member)}joined-${etcd.initialClusterToken}`;
}

/** Backup retention: the number of hourly backups, and the number of days for which a daily backup is kept. */
export const KEPT_BACKUPS = { hourly: 24, days: 30 } as const;

/**
 * Maximum number of etcd keys for which the hourly backup job checks its snapshot with `etcdutl snapshot status`. That
 * command needs up to 400 bytes of memory per key, so larger snapshots only have their checksum verified.
 *
 * The command also supplies the revision for the backup's name. Without it, the job asks etcd just before the snapshot.
 */
export const MAX_INSPECTED_KEYS = 200_000;

export const BACKUP_KEYS = {
  all: "backups/",
  /**
   * S3 key to which each hourly backup is uploaded as a new object version. S3 expires only noncurrent versions, so the
   * latest backup is always kept.
   */
  hourly: "backups/hourly.db.gz",
  /** S3 key prefix of the daily backups. Each is a copy of the day's first hourly backup. */
  daily: "backups/daily/",
  /** S3 key prefix of the backups that the commands `backup take` and `restore` create. They do not expire. */
  manual: "backups/manual/",
} as const;

/** Keys of the S3 objects through which the CLI and the members' EC2 instances coordinate a restore from a backup. */
export const RESTORE_KEYS = {
  all: "restore/",
  // Other commands that change the cluster take this lock too.
  lock: "restore/lock.json",
  record: "restore/record.json",
  // Members can read only the following two objects.
  request: "restore/request.json",
  backup: "restore/backup.db.gz",
} as const;

/** How often each EC2 instance polls the cluster's S3 bucket to find out whether a restore has started. */
export const RESTORE_POLL_SECONDS = 30;

/**
 * Returns the S3 keys that a member writes during a restore: `reply` for the result of each step, and `database` for a
 * copy of its etcd database. `all` is the prefix of both keys.
 */
export function replyKeys({ name }: Pick<Member, "name">): Record<"all" | "reply" | "database", string> {
  const all = `${RESTORE_KEYS.all}${name}/`;
  return { all, reply: `${all}reply.json`, database: `${all}db.gz` };
}

/**
 * Environment variable in which Terraform passes a {@link TarballRequest} as JSON to the command that downloads etcd.
 */
export const TARBALL_VARIABLE = "CDKTF_ETCD_TARBALL";

/** Folder of downloaded release tarballs, relative to the project. */
export const TARBALL_FOLDER = ".cdktf-etcd/tarballs";

/** An etcd release tarball that a deploy downloads to this machine, and then uploads to the cluster's S3 bucket. */
export interface TarballRequest {
  readonly release: string;
  readonly url: string;
  readonly sha256: string;
  /**
   * Where to save the tarball. The path is relative to the project, so that Terraform's state is valid on any machine.
   */
  readonly file: string;
}

/**
 * Returns the URL, checksum and local path of the cluster's etcd release tarball.
 *
 * @throws {TypeError} if the checksum is unknown, which cannot happen with a validated definition
 */
export function tarballRequest({ etcd, aws }: Pick<AwsCluster, "etcd" | "aws">): TarballRequest {
  const sha256 = etcd.sha256[aws.architecture];
  if (sha256 === undefined) throw new TypeError("the definition was not validated: no SHA-256");
  return {
    release: etcd.release,
    url: tarballUrl(etcd.release, aws.architecture, etcd.downloadBaseUrl),
    sha256,
    file: `${TARBALL_FOLDER}/${tarballName(etcd.release, aws.architecture)}`,
  };
}
