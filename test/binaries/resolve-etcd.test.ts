import { existsSync, readdirSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { hostArchitecture, type FoundEtcd } from "../../lib/binaries/etcd-source";
import { resolveEtcd, resolveProgram, type ResolveEtcdOptions } from "../../lib/binaries/resolve-etcd";
import { DEFAULT_RELEASE, newestPinned, tarballName } from "../../lib/cluster/etcd-release";
import { ExternalError, UsageError } from "../../lib/common/errors";
import { fakeEtcd } from "../support/fake-etcd";
import { releaseServer, sendTarball, type ReleaseServer } from "../support/release-server";
import { stubPlatform } from "../support/stubs";
import { temporaryFolder } from "../support/temporary-folder";

const ARCHITECTURE = hostArchitecture()!;
const RELEASE = "3.6.17";

let server: ReleaseServer;
let folder: string;
let cacheDir: string;
let lines: string[];

beforeAll(async () => {
  folder = temporaryFolder("release");
  server = await releaseServer(fakeEtcd(folder, RELEASE));
  await rm(folder, { recursive: true });
});
afterAll(() => server?.close());
beforeEach(() => {
  // The mirror has only Linux tarballs. Their programs are shell scripts, so they also run on macOS.
  stubPlatform("linux");
  folder = temporaryFolder("resolve");
  cacheDir = join(folder, "cache");
  lines = [];
  server.answerWith(sendTarball);
  onPath();
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(folder, { recursive: true, force: true });
});

/** Sets PATH. Without apt in PATH, packages are not searched; debian-package.drills.ts tests them. */
const onPath = (...folders: string[]): void => void vi.stubEnv("PATH", folders.join(":"));

function resolve(options: ResolveEtcdOptions = {}): Promise<FoundEtcd> {
  const onProgress = (line: string): void => void lines.push(line);
  return resolveEtcd({ cacheDir, downloadBaseUrl: server.baseUrl, onProgress, ...options });
}

/** Pins the release that the mirror has. */
const pinned = (release = RELEASE): ResolveEtcdOptions => ({
  release,
  sha256: { [ARCHITECTURE]: server.sha256 },
});

async function failureOf(promise: Promise<unknown>): Promise<ExternalError> {
  const error: unknown = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(ExternalError);
  return error as ExternalError;
}

const unfinished = (): string[] =>
  (existsSync(cacheDir) ? readdirSync(cacheDir, { recursive: true }) : [])
    .map(String)
    .filter((name) => name.includes("unfinished"));

test("PATH: uses the first suitable etcd, and reports why others are skipped", async () => {
  const at = (name: string): string => join(folder, name);
  for (const name of ["not-etcd", "not-executable", "wrong-processor"]) await mkdir(at(name));
  await writeFile(at("not-etcd/etcd"), "#!/bin/sh\necho hello\n", { mode: 0o755 });
  await writeFile(at("not-executable/etcd"), "#!/bin/sh\n", { mode: 0o644 });
  const elf = Buffer.from(`\x7fELF\x02\x01\x01${"\0".repeat(57)}`, "latin1");
  await writeFile(at("wrong-processor/etcd"), elf, { mode: 0o755 });
  fakeEtcd(at("old"), "3.3.25");
  fakeEtcd(at("candidate"), "3.6.0-rc.1");
  const { etcd } = fakeEtcd(at("right"), "3.5.36");
  onPath(...["not-etcd", "not-executable", "wrong-processor", "old", "candidate", "right"].map(at));
  const detail = `etcd 3.5.36 from PATH: ${etcd}`;
  expect(await resolve()).toEqual({ etcd, release: "3.5.36", origin: "path", detail });
  expect(server.requests).toEqual([]);
  expect(lines).toEqual([
    `PATH: ${at("not-etcd/etcd")} is not etcd: "--version" does not print "etcd Version: ..."`,
    `PATH: ${at("not-executable/etcd")} does not run on this machine: not executable (permission denied)`,
    `PATH: ${at("wrong-processor/etcd")} is not built for ${process.arch}`,
    `PATH: ${at("old/etcd")} is etcd 3.3.25, older than 3.5.0`,
    `PATH: ${at("candidate/etcd")} is etcd "3.6.0-rc.1", which is not a final release`,
  ]);
});

test("local.etcdPath: other binaries are not tried", async () => {
  const given = fakeEtcd(join(folder, "named"), "3.7.4");
  fakeEtcd(join(folder, "bin"), RELEASE);
  onPath(join(folder, "bin"));
  expect(await resolve({ path: given.etcd })).toMatchObject({
    etcd: given.etcd,
    origin: "given",
  });
  const other = await failureOf(resolve({ path: given.etcd, release: RELEASE }));
  expect(other.message).toBe(`local.etcdPath: ${given.etcd} is etcd 3.7.4, not ${RELEASE}`);
  expect((await failureOf(resolve({ path: folder }))).message).toContain(
    `${folder} does not run on this machine`,
  );
});

test("release: is downloaded once if PATH has another release", async () => {
  fakeEtcd(join(folder, "bin"), "3.5.36");
  onPath(join(folder, "bin"));
  const etcd = join(cacheDir, "release", RELEASE, `${ARCHITECTURE}-${server.sha256}`, "etcd");
  // Two processes at the same time download it only once.
  const [first, second] = await Promise.all([resolve(pinned()), resolve(pinned())]);
  expect(first).toMatchObject({ release: RELEASE, origin: "release", etcd });
  expect(second.etcd).toBe(etcd);
  expect(lines).toContain(`PATH: ${join(folder, "bin", "etcd")} is etcd 3.5.36, not ${RELEASE}`);
  server.answerWith(sendTarball);
  expect(await resolve(pinned())).toMatchObject({ release: RELEASE, origin: "cache", etcd });
  expect(server.requests).toEqual([]);
  expect(unfinished()).toEqual([]);
});

test("resolveEtcd: does not report an empty PATH, an empty cache, or other releases in the cache", async () => {
  await resolve(pinned());
  expect(lines.join("\n")).not.toMatch(/^(PATH|cache): /m);
  fakeEtcd(join(cacheDir, "package", "3.7.4", ARCHITECTURE), "3.7.4");
  lines = [];
  await resolve(pinned());
  expect(lines).toEqual([]);
});

test("cache: programs of an own checksum are used only with this checksum", async () => {
  const { etcd } = await resolve(pinned());
  const members = { release: "3.6", etcd };
  const others: ResolveEtcdOptions[] = [
    {},
    { release: RELEASE },
    // The checksum was removed from the definition of a running cluster.
    { members },
    { release: RELEASE, members: { ...members, knownRelease: RELEASE } },
  ];
  for (const options of others) {
    // The mirror still sends the same tarball.
    expect((await failureOf(resolve(options))).message).toContain(`sha256 is ${server.sha256}, expected`);
    await failureOf(resolveProgram("etcdctl", { cacheDir, downloadBaseUrl: server.baseUrl, ...options }));
  }
  await expect(resolve({ release: RELEASE, sha256: { [ARCHITECTURE]: "0".repeat(64) } })).rejects.toThrow(
    `sha256 is ${server.sha256}, expected`,
  );
  expect(await resolve({ ...pinned(), members })).toMatchObject({ origin: "members", etcd });
  expect(await resolve(pinned())).toMatchObject({ origin: "cache", etcd });
});

test("etcdctl: PATH can have another patch release; other minor versions are not used", async () => {
  const find = async (): Promise<string> =>
    (await resolveProgram("etcdctl", { cacheDir, downloadBaseUrl: server.baseUrl, ...pinned() })).file;
  fakeEtcd(join(folder, "old"), "3.5.36");
  const { etcdctl } = fakeEtcd(join(folder, "similar"), "3.6.1");
  onPath(join(folder, "old"), join(folder, "similar"));
  expect(await find()).toBe(etcdctl);
  onPath(join(folder, "old"));
  const downloaded = join(cacheDir, "release", RELEASE, `${ARCHITECTURE}-${server.sha256}`, "etcdctl");
  expect([await find(), await find()]).toEqual([downloaded, downloaded]);
  expect(server.requests).toHaveLength(1);
});

test("release: a tarball with a wrong checksum or release is rejected, and not unpacked", async () => {
  const wrong = "0".repeat(64);
  const expectRefusal = async (options: ResolveEtcdOptions, reason: string): Promise<void> => {
    const error = await resolve(options).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(UsageError);
    expect((error as UsageError).message).toContain(reason);
    expect((error as UsageError).remedy).toContain("change etcd.release and etcd.sha256 together");
  };
  const otherSum = { ...pinned(), sha256: { [ARCHITECTURE]: wrong } };
  await expectRefusal(otherSum, `sha256 is ${server.sha256}, expected ${wrong}`);
  await expectRefusal(pinned("3.9.1"), `etcd 3.9.1: its tarball has the folder "etcd-v${RELEASE}-`);
  for (const release of [RELEASE, "3.9.1"])
    expect(existsSync(join(cacheDir, "release", release))).toBe(false);
  expect(unfinished()).toEqual([]);
});

test("release: a tarball whose etcd is not the release in its folder's name is rejected", async () => {
  const etcd = fakeEtcd(join(folder, "programs"), RELEASE);
  const mislabeled = await releaseServer({ ...etcd, release: "3.9.1" });
  onTestFinished(() => mislabeled.close());
  const sha256 = { [ARCHITECTURE]: mislabeled.sha256 };
  const error = await failureOf(resolve({ release: "3.9.1", sha256, downloadBaseUrl: mislabeled.baseUrl }));
  expect(error.message).toContain(`its etcd is etcd ${RELEASE}, not 3.9.1`);
});

test("release: an interrupted download is deleted", async () => {
  const interrupt = new AbortController();
  server.answerWith((_, response, tarball) => {
    response.write(tarball.subarray(0, 100));
    interrupt.abort();
  });
  const error = await failureOf(resolve({ ...pinned(), signal: interrupt.signal }));
  expect(error.message).toMatch(/^interrupted while downloading /);
  expect(unfinished()).toEqual([]);
});

test("resolveEtcd: never replaces a pinned release, and the error lists all sources", async () => {
  fakeEtcd(join(folder, "bin"), "3.5.36");
  onPath(join(folder, "bin"));
  server.answerWith((_, response) => response.writeHead(404).end());
  const error = await failureOf(resolve(pinned("3.9.1")));
  expect(error.message.split("\n")).toEqual([
    "etcd 3.9.1 not found:",
    `  - PATH: ${join(folder, "bin", "etcd")} is etcd 3.5.36, not 3.9.1`,
    `  - cache: ${cacheDir} is empty`,
    `  - release: ${server.baseUrl}/v3.9.1/etcd-v3.9.1-linux-${ARCHITECTURE}.tar.gz: HTTP status 404`,
    "  - package: apt not found (only Debian and Ubuntu are supported)",
  ]);
  expect(error.remedy).toContain("install etcd 3.9.1 in PATH, set local.etcdPath, ");
  const withoutDefinition = await failureOf(resolve({ ...pinned("3.9.1"), hasDefinition: false }));
  expect(withoutDefinition.remedy).toBe("install etcd 3.9.1 in PATH");
});

test("resolveEtcd: does not download an unpinned release, and the error contains the lines that pin it", async () => {
  const tarball = `etcd-v3.9.1-linux-${ARCHITECTURE}.tar.gz`;
  const error = await failureOf(resolve({ release: "3.9.1" }));
  expect(error.message).toContain(`release: no checksum for ${tarball}`);
  expect(server.requests).toEqual([]);
  expect(error.remedy).toContain(
    `\n  etcd:\n    release: 3.9.1\n    sha256:\n      ${ARCHITECTURE}: <sha256 of ${tarball}>`,
  );
});

test("resolveEtcd: without a checksum, first advises adding it, and does not suggest a mirror", async () => {
  const { remedy } = await failureOf(resolve({ release: "3.9.1" }));
  expect(remedy).toMatch(/^to download etcd 3\.9\.1, add its SHA-256 checksum/);
  expect(remedy).toContain("\notherwise, install etcd 3.9.1 in PATH, set local.etcdPath");
  expect(remedy).not.toContain("mirror");
});

test("resolveEtcd: does not ask for the checksum of a stopped cluster's minor version", async () => {
  server.answerWith((_, response) => response.writeHead(404).end());
  const { remedy } = await failureOf(resolve({ members: { release: "3.6", etcd: undefined } }));
  expect(remedy).toContain("set etcd.downloadBaseUrl to a reachable mirror");
  expect(remedy).not.toContain("checksum");
});

test.each([
  ["a new cluster gets the default release", undefined, DEFAULT_RELEASE],
  ["a stopped cluster keeps its minor version", { release: "3.6", etcd: undefined }, newestPinned("3.6")!],
])("download: %s", async (_title, members, release) => {
  server.answerWith((_, response) => response.writeHead(404).end());
  await failureOf(resolve({ members }));
  expect(server.requests).toEqual([`/v${release}/${tarballName(release, ARCHITECTURE)}`]);
});

test.each([
  ["an incomplete file", "touch EXECUTED\n", "is not an executable"],
  ["a broken program", "#!/bin/sh\nexit 3\n", "does not run on this machine: exit code 3"],
  ["another release", '#!/bin/sh\necho "etcd Version: 3.5.36"\n', `is etcd 3.5.36, not ${RELEASE}`],
])("cache: %s is deleted and downloaded again", async (_, content, problem) => {
  const { etcd } = await resolve(pinned());
  await writeFile(etcd, content);
  lines = [];
  expect(await resolve(pinned())).toMatchObject({ origin: "release", etcd });
  expect(lines).toContain(`cache: ${etcd} ${problem}; deleted`);
  expect(await resolve(pinned())).toMatchObject({ origin: "cache", etcd });
  expect(existsSync("EXECUTED")).toBe(false);
});

test("cache: the newest release is preferred, and etcd 3.4 in PATH is passed over", async () => {
  const cached = (release: string): string => join(cacheDir, "package", release, ARCHITECTURE);
  for (const release of ["3.5.36", "3.7.4", "3.6.17"]) fakeEtcd(cached(release), release);
  expect((await resolve()).release).toBe("3.7.4");

  fakeEtcd(join(folder, "bin"), "3.4.23");
  onPath(join(folder, "bin"));
  expect((await resolve()).release).toBe("3.7.4");
  await rm(cacheDir, { recursive: true });
  server.answerWith((_, response) => response.writeHead(404).end());
  expect((await failureOf(resolve())).message).toContain("is etcd 3.4.23, older than 3.5.0");
});

test("cache: fails if the path is a file", async () => {
  await writeFile(cacheDir, "a file");
  const error = await failureOf(resolve(pinned()));
  expect(error.message).toMatch(/^cannot search for etcd: .*cache.*not a directory$/);
});
