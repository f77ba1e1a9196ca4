import { chownSync, existsSync, readdirSync, readFileSync, statSync, utimesSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { defaultCacheDir, publishFolder, withScratchFolder } from "../../lib/binaries/cache";
import { temporaryFolder } from "../support/temporary-folder";

let folder: string;
beforeEach(() => {
  folder = temporaryFolder("cache");
});
afterEach(() => rm(folder, { recursive: true, force: true }));

test("defaultCacheDir: uses CDKTF_ETCD_CACHE_DIR, XDG_CACHE_HOME or the home folder", () => {
  expect(defaultCacheDir({ CDKTF_ETCD_CACHE_DIR: "/a", XDG_CACHE_HOME: "/b" })).toBe("/a");
  expect(defaultCacheDir({ CDKTF_ETCD_CACHE_DIR: "", XDG_CACHE_HOME: "/b" })).toBe("/b/cdktf-etcd");
  expect(defaultCacheDir({ XDG_CACHE_HOME: "" })).toBe(join(homedir(), ".cache", "cdktf-etcd"));
});

test("publishFolder: only the owner can change the cache, even with umask 002", async () => {
  const umask = process.umask(0o002);
  await publishFolder(join(folder, "release", "entry"), () => Promise.resolve());
  process.umask(umask);
  expect(statSync(join(folder, "release")).mode & 0o777).toBe(0o700);
});

test("publishFolder: refuses a folder of another user", async () => {
  // The tests may run as root, whose folders everyone trusts.
  if (process.getuid?.() === 0) chownSync(folder, 1234, 1234);
  const getuid = vi.spyOn(process, "getuid").mockReturnValue(4321);
  const publish = publishFolder(join(folder, "entry"), () => Promise.resolve());
  await expect(publish.finally(() => getuid.mockRestore())).rejects.toThrow("belongs to another user");
});

test("publishFolder: publishes nothing if `fill` fails", async () => {
  const target = join(folder, "entry");
  const fill = async (into: string): Promise<void> => {
    await writeFile(join(into, "file"), "half");
    throw new Error("stopped half-way");
  };
  await expect(publishFolder(target, fill)).rejects.toThrow("stopped half-way");
  expect(readdirSync(folder)).toEqual([]);
});

test("publishFolder: works for concurrent calls", async () => {
  const target = join(folder, "entry");
  const writers = Array.from({ length: 8 }, (_, index) =>
    publishFolder(target, (into) => writeFile(join(into, "file"), String(index))),
  );
  await Promise.all(writers);
  expect(readFileSync(join(target, "file"), "utf8")).toMatch(/^[0-7]$/);
  expect(readdirSync(folder)).toEqual(["entry"]);
});

test("publishFolder: removes temporary folders of killed runs, but not those of running ones", async () => {
  const [old, recent] = [join(folder, ".unfinished-old"), join(folder, ".unfinished-recent")];
  await mkdir(old);
  await mkdir(recent);
  const longAgo = Date.now() / 1000 - 2 * 60 * 60;
  utimesSync(old, longAgo, longAgo);
  await withScratchFolder(folder, "x", () => Promise.resolve());
  expect(existsSync(old)).toBe(false);
  expect(existsSync(recent)).toBe(true);
});
