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
import type { BucketClient, ObjectVersion } from "./bucket-client";

const SEPARATOR = "?versionId=";

const idOf = ({ key, versionId }: ObjectVersion): string =>
  versionId === undefined ? key : `${key}${SEPARATOR}${versionId}`;

export function objectOf({ id }: Backup): ObjectVersion {
  const [key = "", versionId] = id.split(SEPARATOR);
  return { key, versionId };
}

/** The backups in the cluster's bucket: see {@link BACKUP_KEYS}. */
export class BucketStore implements BackupStore {
  readonly location: string;

  constructor(private readonly bucket: BucketClient) {
    this.location = bucket.url(BACKUP_KEYS.all);
  }

  async list(): Promise<Backup[]> {
    const versions = await this.bucket.versions(BACKUP_KEYS.all);
    const undeleted = new Set(versions.filter(({ IsLatest }) => IsLatest).map(({ Key }) => Key));
    const found = await Promise.all(
      versions
        .filter(({ Key }) => undeleted.has(Key) || Key === BACKUP_KEYS.hourly)
        .toSorted((a, b) => Number(b.LastModified) - Number(a.LastModified))
        .map(async ({ Key: key = "", VersionId: versionId, Size: sizeBytes = 0 }) => {
          const facts = parseBackupName(await this.nameOf({ key, versionId }));
          return facts === undefined ? [] : [{ ...facts, id: idOf({ key, versionId }), sizeBytes }];
        }),
    );

    // The first upload with a name wins, so that a member cannot hide a backup by overwriting it.
    return [...new Map(found.flat().map((backup) => [backupName(backup), backup])).values()];
  }

  download(backup: Backup, file: string, offsetBytes = 0): Promise<void> {
    return this.bucket.download(objectOf(backup), file, { offsetBytes });
  }

  async add(file: string, facts: BackupFacts): Promise<Backup> {
    const object = await this.bucket.upload(file, `${BACKUP_KEYS.manual}${backupName(facts)}`);
    return { ...facts, id: idOf(object), sizeBytes: statSync(file).size };
  }

  /** `etcd-bucket put` stores the name of the uploaded file as metadata. */
  private async nameOf(object: ObjectVersion): Promise<string> {
    if (object.key !== BACKUP_KEYS.hourly) return posix.basename(object.key);
    return (await this.bucket.metadata(object))?.["name"] ?? "";
  }
}
