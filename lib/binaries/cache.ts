import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { copyFile, link, mkdir, readdir, rename, rm, stat } from "node:fs/promises";
import { homedir } from "node:os";
import { basename, dirname, join } from "node:path";
import { makePrivateFolder } from "../common/private-folder";
import { flushToDisk } from "../common/replace-file";

const UNFINISHED = ".unfinished-";
const UNFINISHED_KEPT_MS = 60 * 60 * 1000;

/** Returns the cache folder: `$CDKTF_ETCD_CACHE_DIR`, or `cdktf-etcd` in the XDG cache folder. */
export function defaultCacheDir(env: NodeJS.ProcessEnv = process.env): string {
  if (env["CDKTF_ETCD_CACHE_DIR"]) return env["CDKTF_ETCD_CACHE_DIR"];
  // https://specifications.freedesktop.org/basedir-spec/latest/: unset and empty mean ~/.cache.
  const base = env["XDG_CACHE_HOME"] ? env["XDG_CACHE_HOME"] : join(homedir(), ".cache");
  return join(base, "cdktf-etcd");
}

/**
 * Creates the folder `target` atomically: `fill` writes to a temporary folder, which is then renamed. If two processes
 * race, the first one wins, and both succeed.
 */
export async function publishFolder(target: string, fill: (folder: string) => Promise<void>): Promise<void> {
  await withScratchFolder(dirname(target), basename(target), async (scratch) => {
    const fresh = join(scratch, "new");
    await mkdir(fresh);
    await fill(fresh);

    // A power cut must not leave empty programs: unlike tarballs, they have no checksum that is checked at each use.
    for (const entry of await readdir(fresh, { withFileTypes: true })) {
      if (entry.isFile()) flushToDisk(join(fresh, entry.name));
    }

    await rename(fresh, target).catch((error: unknown) => {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "ENOTEMPTY" && code !== "EEXIST") throw error;
    });
  });
}

/**
 * Runs `work` with a temporary folder, and deletes that folder afterwards. The folder is inside `parent`, so that
 * `work` can move files to `parent` with an atomic rename.
 */
export async function withScratchFolder<T>(
  parent: string,
  label: string,
  work: (folder: string) => Promise<T>,
): Promise<T> {
  makePrivateFolder(parent);
  await removeAbandoned(parent);
  const folder = join(parent, `${UNFINISHED}${label}-${process.pid}-${randomBytes(4).toString("hex")}`);
  await mkdir(folder);
  try {
    return await work(folder);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function removeAbandoned(parent: string): Promise<void> {
  for (const name of await readdir(parent)) {
    if (!name.startsWith(UNFINISHED)) continue;
    const folder = join(parent, name);
    const info = await stat(folder).catch(() => undefined);
    if (info !== undefined && Date.now() - info.mtimeMs > UNFINISHED_KEPT_MS) {
      await rm(folder, { recursive: true, force: true });
    }
  }
}

/** Creates `to` atomically as a hard link to `from`, or as a copy if linking fails, e.g. across file systems. */
export async function placeFile(from: string, to: string): Promise<void> {
  await withScratchFolder(dirname(to), basename(to), async (scratch) => {
    const fresh = join(scratch, "file");
    await link(from, fresh).catch(() => copyFile(from, fresh, constants.COPYFILE_FICLONE));
    await rename(fresh, to);
  });
}
