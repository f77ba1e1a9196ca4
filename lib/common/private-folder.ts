import { chmodSync, existsSync, mkdirSync, statSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { ExternalError } from "./errors";
import { replaceFile } from "./replace-file";

/** The folder in a project with the data of local clusters, backups and downloads. */
export const STATE_FOLDER = ".cdktf-etcd";

const OWNER_ONLY = 0o700;
const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;

/**
 * Creates a folder that only its owner can access, even with umask 002, for binaries and files that this package
 * trusts. An existing folder is checked with {@link protectFolder}.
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
 * Restricts the user's existing folder to mode 0700 if others can write to it. Sticky folders like /tmp are skipped.
 *
 * @throws {ExternalError} if it belongs to a different user, unless either user is root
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
