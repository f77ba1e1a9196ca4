import {
  constants,
  createReadStream,
  createWriteStream,
  existsSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import {
  backupName,
  parseBackupName,
  type Backup,
  type BackupFacts,
  type BackupProblem,
  type BackupStore,
  type Restore,
} from "../../backups/backup";
import { CHUNK_BYTES, WRITE_OPTIONS } from "../../backups/chunks";
import { missingDataProblem } from "../../backups/empty-cluster";
import { DELETE_RECORD, parseRestore } from "../../backups/restore-schema";
import { parseJson } from "../../common/parse-json";
import { makePrivateFolder } from "../../common/private-folder";
import { flushLargeFile, flushToDisk, replaceFile } from "../../common/replace-file";
import { createWatchedFolder } from "../../common/watchdog";
import { backupsDirOf } from "../../project/folders";
import { hasNoData } from "./no-data";

/** The backups of a local cluster. They are taken on request, and never pruned. */
export class LocalBackupStore implements BackupStore {
  readonly location: string;

  constructor(private readonly stateDir: string) {
    this.location = backupsDirOf(stateDir);
  }

  list(): Promise<Backup[]> {
    const names = existsSync(this.location) ? readdirSync(this.location) : [];
    return Promise.resolve(
      names.flatMap((name) => {
        const facts = parseBackupName(name);
        const id = join(this.location, name);
        const found = lstatSync(id, { throwIfNoEntry: false });
        if (facts === undefined || found?.isFile() !== true) return [];
        return [{ ...facts, id, sizeBytes: found.size }];
      }),
    );
  }

  download({ id }: Backup, file: string, offsetBytes = 0): Promise<void> {
    return copy(id, file, offsetBytes);
  }

  async add(file: string, facts: BackupFacts): Promise<Backup> {
    makePrivateFolder(dirname(this.location));
    makePrivateFolder(this.location);

    const id = join(this.location, backupName(facts));
    const folder = createWatchedFolder(join(this.location, ".backup-"));
    const part = join(folder.path, "part");
    try {
      await copy(file, part);
      await flushLargeFile(part);
      renameSync(part, id);
      flushToDisk(this.location);
    } finally {
      folder.remove();
    }
    return { ...facts, id, sizeBytes: statSync(id).size };
  }

  async problems(): Promise<BackupProblem[]> {
    if (!hasNoData(this.stateDir)) return [];
    const missingData = await missingDataProblem(this, readRestore(this.stateDir));
    return missingData === undefined ? [] : [missingData];
  }
}

/** Copies a file from the byte offset `start`. Fails if `from` is a symbolic link, or if `to` exists. */
export async function copy(from: string, to: string, start = 0): Promise<void> {
  const fd = openSync(from, constants.O_RDONLY | constants.O_NOFOLLOW);
  await pipeline(
    createReadStream(from, { fd, start, highWaterMark: CHUNK_BYTES }),
    createWriteStream(to, { ...WRITE_OPTIONS, flags: "ax" }),
  );
}

export const preparedDirOf = (stateDir: string): string => join(stateDir, "restoring");

/** Deletes the `restoring/` folder, in which a restore builds the members' new data directories. */
export function discardPrepared(stateDir: string): void {
  rmSync(preparedDirOf(stateDir), { recursive: true, force: true });
}

const restoreFile = (stateDir: string): string => join(stateDir, "restore.json");

export function readRestore(stateDir: string): Restore | undefined {
  const file = restoreFile(stateDir);
  if (!existsSync(file)) return undefined;
  return parseRestore(parseJson(readFileSync(file, "utf8"), file, DELETE_RECORD), file);
}

export function writeRestore(stateDir: string, restore: Restore): void {
  replaceFile(restoreFile(stateDir), `${JSON.stringify(restore, undefined, 2)}\n`);
  flushToDisk(stateDir);
}
