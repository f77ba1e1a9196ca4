import { chmodSync, existsSync, mkdirSync, statSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { ExternalError } from "./errors";
import { replaceFile } from "./replace-file";

/** Name of the project subfolder that holds downloads, backups and the data of local clusters. */
export const STATE_FOLDER = ".cdktf-etcd";

const OWNER_ONLY = 0o700;
const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;

/**
 * Creates a folder with mode 0700, even with umask 002, so that other users cannot tamper with binaries or files in it.
 * If the folder already exists, {@link protectFolder} checks its owner and permissions.
 */
export function makePrivateFolder(path: string): void {
  mkdirSync(path, { recursive: true, mode: OWNER_ONLY });
  protectFolder(path);
  if (relative("", path).split(sep)[0] === STATE_FOLDER) ignoreInGit(STATE_FOLDER);
}

/** Makes Git ignore everything in a folder by adding a `.gitignore`, unless the folder already has one. */
export function ignoreInGit(folder: string): void {
  const file = join(folder, ".gitignore");
  if (!existsSync(file)) replaceFile(file, "*\n", 0o644);
}

/**
 * Sets a folder that the current user owns to mode 0700 if others can write to it. Missing folders, and shared folders
 * with the sticky bit like /tmp, are skipped.
 *
 * @throws {ExternalError} if a different non-root user owns the folder, unless this process runs as root
 */
export function protectFolder(path: string): void {
  const found = statSync(path, { throwIfNoEntry: false });
  // Not available on Windows.
  const user = process.getuid?.();
  if (found === undefined || user === undefined) return;
  if (found.uid === user) {
    // Folders like /tmp are shared on purpose.
    if ((found.mode & WRITABLE_BY_OTHERS) !== 0 && (found.mode & STICKY) === 0) chmodSync(path, OWNER_ONLY);
    return;
  }
  if (user === 0 || found.uid === 0) return;
  throw new ExternalError(
    `${relative("", path)} belongs to another user, who could change the programs that this command runs`,
    {
      remedy: `run the command as the owner, or change the owner: sudo chown -R "$(id -un)" ${relative("", path)}`,
    },
  );
}
