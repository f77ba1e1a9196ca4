import { createHash } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import fs, { mkdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { placeFile } from "../../lib/binaries/cache";
import { cachedTarball, tarballPath, type CachedTarball } from "../../lib/binaries/tarball";
import { stubBuiltin } from "../support/stubs";
import { temporaryFolder } from "../support/temporary-folder";

/** Small, because vitest compares buffers slowly. */
const CONTENT = Buffer.alloc(10_000, "etcd");
const SHA256 = createHash("sha256").update(CONTENT).digest("hex");

let cacheDir: string;
let server: Server;
let requests: number;
let handler: RequestListener;
let lines: string[];
beforeEach(async () => {
  cacheDir = temporaryFolder("tarballs");
  [requests, lines] = [0, []];
  handler = (_, response) => response.end(CONTENT);
  server = createServer((request, response) => {
    requests += 1;
    handler(request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});
afterEach(async () => {
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
  await rm(cacheDir, { recursive: true, force: true });
});

const url = (): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}/etcd.tar.gz`;

function get(sha256 = SHA256): Promise<CachedTarball> {
  return cachedTarball({ url: url(), sha256, cacheDir, onLine: (line) => lines.push(line) });
}

test("cachedTarball: uses a file that the user has put in the cache", async () => {
  const file = tarballPath({ cacheDir, sha256: SHA256 });
  await mkdir(join(cacheDir, "tarballs"));
  await writeFile(file, CONTENT);
  expect(await get()).toEqual({ file, from: "cache" });
  expect(requests).toBe(0);
});

test("cachedTarball: downloads a damaged file again", async () => {
  const { file } = await get();
  await writeFile(file, "half");
  expect((await get()).from).toBe("download");
  expect(await readFile(file)).toEqual(CONTENT);
  expect(lines[1]).toMatch(/ is damaged \(its sha256 is [0-9a-f]{64}\): downloading it again$/);
});

test("cachedTarball: works for concurrent calls", async () => {
  const all = await Promise.all(Array.from({ length: 5 }, () => get()));
  expect(new Set(all.map(({ file }) => file)).size).toBe(1);
  expect(await readFile(all[0]!.file)).toEqual(CONTENT);
  expect(readdirSync(join(cacheDir, "tarballs"))).toEqual([`${SHA256}.tar.gz`]);
});

test("placeFile: replaces the file with a hard link", async () => {
  const { file } = await get();
  const target = join(cacheDir, "project", "tarballs", "etcd.tar.gz");
  await placeFile(file, target);
  expect((await stat(target)).ino).toBe((await stat(file)).ino);
  await placeFile(file, target);
  await rm(target);
  await writeFile(target, "old");
  await placeFile(file, target);
  expect(await readFile(target)).toEqual(CONTENT);
  expect(readdirSync(join(cacheDir, "project", "tarballs"))).toEqual(["etcd.tar.gz"]);
});

test("placeFile: copies to another file system", async () => {
  const { file } = await get();
  const target = join(cacheDir, "copy");
  stubBuiltin(fs, "link", () => Promise.reject(new Error("EXDEV")));
  await placeFile(file, target);
  expect(await readFile(target)).toEqual(CONTENT);
  expect((await stat(target)).nlink).toBe(1);
});

test("placeFile: replaces a dangling link", async () => {
  const { file } = await get();
  const target = join(cacheDir, "link");
  await symlink(join(cacheDir, "nowhere"), target);
  await placeFile(file, target);
  expect(await readFile(target)).toEqual(CONTENT);
  expect(existsSync(join(cacheDir, "nowhere"))).toBe(false);
});
