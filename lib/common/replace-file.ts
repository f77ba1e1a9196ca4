import { randomBytes } from "node:crypto";
import { closeSync, fchmodSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

/**
 * Replaces a file atomically, so that it is never incomplete, even after a crash.
 *
 * @param mode permissions, which ignore the umask. @default - 0666 with the umask applied
 */
export function replaceFile(path: string, content: string | Buffer, mode?: number): void {
  const staged = stageFile(path, content, mode);
  try {
    renameSync(staged, path);
  } finally {
    rmSync(staged, { force: true });
  }
}

/** Writes the content to a hidden file next to `path`, whose name matches {@link STAGED}. */
function stageFile(path: string, content: string | Buffer, mode?: number): string {
  const staged = join(dirname(path), `.${basename(path)}.${randomBytes(6).toString("hex")}.part`);
  const descriptor = openSync(staged, "wx", mode);
  try {
    if (mode !== undefined) fchmodSync(descriptor, mode);
    writeFileSync(descriptor, content);
    fsyncSync(descriptor);
  } catch (error) {
    rmSync(staged, { force: true });
    throw error;
  } finally {
    closeSync(descriptor);
  }
  return staged;
}

export const STAGED = /^\..+\.[0-9a-f]{12}\.part$/;

/** Makes a file, or the names in a folder, survive a power cut. */
export function flushToDisk(path: string): void {
  const descriptor = openSync(path, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
