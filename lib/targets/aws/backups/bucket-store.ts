import { statSync } from "node:fs";
import { posix } from "node:path";
import {
  backupName,
  parseBackupName,
  type Backup,
  type BackupFacts,
  type BackupStore,
} from "../../../backups/backup";
import { BACKUP_KEYS } from "../../../cluster/bucket";
import { ExternalError } from "../../../common/errors";
import { counted } from "../../../common/messages";
import { printWarning } from "../../../common/print";
import { CHECK_CREDENTIALS, type BucketClient, type ObjectVersion } from "./bucket-client";

const SEPARATOR = "?versionId=";
/**
 * Maximum number of concurrent S3 requests for the metadata of backups. There can be thousands of object versions, and
 * without a limit, requests would time out while they wait for a connection.
 */
const PARALLEL_READS = 16;

interface Upload extends ObjectVersion {
  readonly sizeBytes: number;
}

interface NamedUpload extends Upload {
  /** File name of the backup in this S3 object version; undefined if the version's metadata cannot be read. */
  readonly name: string | undefined;
}

const idOf = ({ key, versionId }: ObjectVersion): string =>
  versionId === undefined ? key : `${key}${SEPARATOR}${versionId}`;

export function objectOf({ id }: Backup): ObjectVersion {
  // A member can put the separator into a key.
  const end = id.lastIndexOf(SEPARATOR);
  if (end < 0) return { key: id };
  return { key: id.slice(0, end), versionId: id.slice(end + SEPARATOR.length) };
}

/** Lists, downloads and adds backups in the cluster's S3 bucket. For the object keys, see {@link BACKUP_KEYS}. */
export class BucketStore implements BackupStore {
  readonly location: string;

  constructor(private readonly bucket: BucketClient) {
    this.location = bucket.url(BACKUP_KEYS.all);
  }

  async list(): Promise<Backup[]> {
    const uploads = await this.withNames(await this.newestFirst());
    await this.reportUnreadable(uploads);
    const found = uploads.flatMap(({ name = "", sizeBytes, ...object }) => {
      const facts = parseBackupName(name);
      return facts === undefined ? [] : [{ ...facts, id: idOf(object), sizeBytes }];
    });

    // A member must not hide a backup by using its name. So a manual backup wins, and otherwise the first upload.
    const manual = found.filter(({ id }) => id.startsWith(BACKUP_KEYS.manual));
    return [...new Map([...found, ...manual].map((backup) => [backupName(backup), backup])).values()];
  }

  download(backup: Backup, file: string, offsetBytes = 0): Promise<void> {
    return this.bucket.download(objectOf(backup), file, { offsetBytes });
  }

  async add(file: string, facts: BackupFacts): Promise<Backup> {
    const object = await this.bucket.upload(file, `${BACKUP_KEYS.manual}${backupName(facts)}`);
    return { ...facts, id: idOf(object), sizeBytes: statSync(file).size };
  }

  /** Lists the S3 object versions that hold the cluster's backups, newest first. */
  private async newestFirst(): Promise<Upload[]> {
    const versions = await this.bucket.versions(BACKUP_KEYS.all);
    // Daily and manual backups that have expired or were deleted are omitted.
    const undeleted = new Set(versions.filter(({ IsLatest }) => IsLatest).map(({ Key }) => Key));
    return versions
      .filter(({ Key }) => undeleted.has(Key) || Key === BACKUP_KEYS.hourly)
      .toSorted((a, b) => Number(b.LastModified) - Number(a.LastModified))
      .map(({ Key = "", VersionId, Size = 0 }) => ({ key: Key, versionId: VersionId, sizeBytes: Size }));
  }

  private async withNames(uploads: readonly Upload[]): Promise<NamedUpload[]> {
    const named: NamedUpload[] = [];
    for (let start = 0; start < uploads.length; start += PARALLEL_READS) {
      const batch = uploads.slice(start, start + PARALLEL_READS);
      const reads = batch.map(async (upload) => ({ ...upload, name: await this.nameOf(upload) }));
      named.push(...(await Promise.all(reads)));
    }
    return named;
  }

  /** Returns the file name of the backup in an S3 object version; undefined if the name cannot be read. */
  private async nameOf(object: ObjectVersion): Promise<string | undefined> {
    if (object.key !== BACKUP_KEYS.hourly) return posix.basename(object.key);
    // Hourly backups all share one versioned key, so their names are in the object's metadata.
    const metadata = await this.bucket.metadata(object);
    if (metadata === undefined) return undefined;
    // The upload script (`etcd-bucket put`) sets this field.
    return metadata["name"] ?? "";
  }

  /**
   * Prints a warning if some backups in S3 are ignored because their metadata cannot be read.
   *
   * @throws {ExternalError} if all backups are unreadable, which suggests expired AWS credentials
   */
  private async reportUnreadable(uploads: readonly NamedUpload[]): Promise<void> {
    const unreadable = uploads.filter(({ name }) => name === undefined);
    if (unreadable[0] === undefined) return;
    const url = this.bucket.url(idOf(unreadable[0]));

    // Expired AWS credentials look the same (status 400), and must not make `restore` choose an older backup.
    const others = uploads.filter(({ name }) => name !== undefined);
    // A new request for a version that was readable shows whether the credentials still work.
    if (!(await this.canReadAny(others))) {
      throw new ExternalError(`cannot read ${url} or any other backup: status 400 or 404`, {
        remedy: CHECK_CREDENTIALS,
      });
    }

    const count = counted(unreadable.length, "unreadable version");
    printWarning({ message: `ignoring ${count} of the hourly backup, such as ${url}` });
  }

  private async canReadAny(objects: readonly ObjectVersion[]): Promise<boolean> {
    for (const object of objects) {
      if ((await this.bucket.metadata(object)) !== undefined) return true;
    }
    return false;
  }
}
