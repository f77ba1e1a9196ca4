/** Objects in the cluster's bucket, for machines and for Terraform. */
import type { AwsCluster, EtcdConfig, Member } from "./cluster";
import { tarballName, tarballUrl } from "./etcd-release";

/**
 * Number of digits in the ID of an AWS account.
 * https://docs.aws.amazon.com/accounts/latest/reference/manage-acct-identifiers.html
 */
export const ACCOUNT_ID_LENGTH = 12;

/**
 * Returns the bucket name from the definition, or a default with the account ID, because bucket names are global.
 * Machines ask AWS for the account ID, so user data does not depend on it.
 */
export function bucketName({ name, aws }: Pick<AwsCluster, "name" | "aws">, accountId: string): string {
  return aws.bucket.name ?? defaultBucketName(name, accountId, aws.region);
}

export function defaultBucketName(clusterName: string, accountId: string, region: string): string {
  return `etcd-${clusterName}-${accountId}-${region}`;
}

/** Key prefix of etcd's release tarballs. */
export const RELEASE_PREFIX = "etcd/";

/**
 * Key of the release tarball. It contains part of the checksum, so that a different build does not overwrite the
 * tarball that members use.
 */
export function tarballKey({ etcd, aws }: Pick<AwsCluster, "etcd" | "aws">): string {
  const build = etcd.sha256[aws.architecture]?.slice(0, 12).toLowerCase();
  return `${RELEASE_PREFIX}${build}/${tarballName(etcd.release, aws.architecture)}`;
}

/** Key prefix of the scripts and units that all instances download. */
export const PROGRAM_PREFIX = "programs/";

/** Folders with private keys. */
export const KEY_FOLDERS = { members: "members/", clients: "clients/" } as const;

/** Returns the key prefix of the objects that only this member can read. */
export function memberPrefix({ name }: Pick<Member, "name">): string {
  return `${KEY_FOLDERS.members}${name}/`;
}

/** Returns the key of the object that contains the ID of the member's data volume. */
export function dataVolumeKey(member: Pick<Member, "name">): string {
  return `${memberPrefix(member)}data-volume`;
}

/** Returns the key prefix of an application's certificate and private key, which only that application can read. */
export function clientPrefix(name: string): string {
  return `${KEY_FOLDERS.clients}${name}/`;
}

/** Key prefix of the members' status objects. Every member can list them, to find out whether the cluster exists. */
export const STATUS_PREFIX = "status/";

/** Returns the key prefix of the status objects that the member writes. */
export function statusPrefix({ name }: Pick<Member, "name">): string {
  return `${STATUS_PREFIX}${name}/`;
}

/** Returns the key of the object that records that the member has joined the cluster with this cluster token. */
export function joinedKey(
  { etcd }: { readonly etcd: Pick<EtcdConfig, "initialClusterToken"> },
  member: Pick<Member, "name">,
): string {
  return `${statusPrefix(member)}joined-${etcd.initialClusterToken}`;
}

/** Backup retention: the number of hourly backups, and the number of days for which a daily backup is kept. */
export const KEPT_BACKUPS = { hourly: 24, days: 30 } as const;

/**
 * Maximum number of keys at which an hourly backup is inspected with `etcdutl snapshot status`, which needs up to 400
 * bytes of memory per key. A larger backup is only checked by its checksum, and is named after the revision at which it
 * began.
 */
export const MAX_INSPECTED_KEYS = 200_000;

export const BACKUP_KEYS = {
  all: "backups/",
  /** One object, whose versions are the backups. Only replaced versions expire, so the latest backup never does. */
  hourly: "backups/hourly.db.gz",
  /** A copy of the first backup of each day. */
  daily: "backups/daily/",
  /** Backups of `backup take` and `restore`, which do not expire. */
  manual: "backups/manual/",
} as const;

/** Objects that `cdktf-etcd restore` writes. Members can read only the request and the backup. */
export const RESTORE_KEYS = {
  all: "restore/",
  lock: "restore/lock.json",
  record: "restore/record.json",
  request: "restore/request.json",
  backup: "restore/backup.db.gz",
} as const;

/** How often machines check for the first request of a restore. */
export const RESTORE_POLL_SECONDS = 30;

/** Returns the keys of the objects that the member writes during a restore. */
export function replyKeys({ name }: Pick<Member, "name">): Record<"all" | "reply" | "database", string> {
  const all = `${RESTORE_KEYS.all}${name}/`;
  return { all, reply: `${all}reply.json`, database: `${all}db.gz` };
}

/** Environment variable that tells `cdktf-etcd` during a deploy which tarball to download, as JSON. */
export const TARBALL_VARIABLE = "CDKTF_ETCD_TARBALL";

/** Folder of downloaded release tarballs, relative to the project. */
export const TARBALL_FOLDER = ".cdktf-etcd/tarballs";

/** A release tarball that the deploy downloads and uploads to the bucket. */
export interface TarballRequest {
  readonly url: string;
  readonly sha256: string;
  /** Path relative to the project, because it is part of Terraform's state. */
  readonly file: string;
}

/**
 * Returns the URL, checksum and local path of the cluster's release tarball.
 *
 * @throws {TypeError} if the sha256 is unknown, which the definition's rules prevent.
 */
export function tarballRequest({ etcd, aws }: Pick<AwsCluster, "etcd" | "aws">): TarballRequest {
  const sha256 = etcd.sha256[aws.architecture];
  if (sha256 === undefined) throw new TypeError("the definition was not validated: no SHA-256");
  return {
    url: tarballUrl(etcd.release, aws.architecture, etcd.downloadBaseUrl),
    sha256,
    file: `${TARBALL_FOLDER}/${tarballName(etcd.release, aws.architecture)}`,
  };
}
