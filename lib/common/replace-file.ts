import { randomBytes } from "node:crypto";
import { closeSync, fchmodSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

/**
 * Replaces a file atomically, so that it is never incomplete, even after a crash.
 *
 * @param mode the file's exact permissions, regardless of the umask. @default - 0666 with the umask applied
 */
export function replaceFile(path: string, content: string | Buffer, mode?: number): void {
  const staged = join(dirname(path), `.${basename(path)}.${randomBytes(6).toString("hex")}.part`);
  const descriptor = openSync(staged, "wx", mode);
  try {
    if (mode !== undefined) fchmodSync(descriptor, mode);
    writeFileSync(descriptor, content);
    fsyncSync(descriptor);
    renameSync(staged, path);
  } finally {
    closeSync(descriptor);
    rmSync(staged, { force: true });
  }
}

/** Matches the name of the temporary file that {@link replaceFile} writes and then renames. */
export const STAGED = /^\..+\.[0-9a-f]{12}\.part$/;

/** Calls fsync on a file or folder, so that its content or its entries survive a power cut. */
export function flushToDisk(path: string): void {
  const descriptor = openSync(path, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Flushes a file to disk without blocking, so that progress output and Ctrl-C keep working. */
export async function flushLargeFile(path: string): Promise<void> {
  const file = await open(path);
  await file.sync().finally(() => file.close());
}
