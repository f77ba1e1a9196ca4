import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { DEFAULT_RELEASE } from "../../lib/cluster/etcd-release";
import { temporaryFolder } from "../support/temporary-folder";

const sums = (digit: string) => ({ amd64: digit.repeat(64), arm64: digit.repeat(63).concat("0") });
const TABLE = {
  source: "a mirror",
  lines: { "3.7": {}, "3.6": {} },
  releases: { "3.7.9": sums("1"), "3.6.2": sums("2"), "3.6.0": sums("3") },
};

const TABLE_FILE = "lib/cluster/etcd-releases.json";
const withRelease = (release: string): string => `name: a\netcd:\n  release: ${release} # a comment\n`;
const withChecksums = (release: string, { amd64, arm64 }: ReturnType<typeof sums>): string =>
  `${withRelease(release)}  sha256:\n    amd64: ${amd64}\n    arm64: ${arm64}\n`;
const CHECKOUT = {
  [TABLE_FILE]: JSON.stringify(TABLE),
  "cluster.yaml": withRelease("3.6.2"),
  "examples/nested/cluster.yaml": withRelease("3.7.9"),
  "examples/cluster-full.yaml": withChecksums("3.6.0", sums("3")),
  "examples/local.yaml": "name: a\n",
};

/**
 * Runs the script against a mirror that confirms the table. `published` overrides the HTTP status of a release's
 * SHA256SUMS file, and with 200, that file has the checksums `sums("a")`.
 */
async function pinReleases(published: Readonly<Record<string, number>>, files: Record<string, string> = {}) {
  const folder = temporaryFolder("pin");
  for (const [file, content] of Object.entries({ ...CHECKOUT, ...files })) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), content);
  }
  const read = (file: string): string => readFileSync(join(folder, file), "utf8");
  const pinned = JSON.parse(read(TABLE_FILE)) as { releases: Record<string, ReturnType<typeof sums>> };
  const server = createServer(({ url = "" }, response) => {
    const release = /^\/v(.*)\/SHA256SUMS$/.exec(url)?.[1] ?? "";
    const confirmed = release in published ? undefined : pinned.releases[release];
    const { amd64, arm64 } = confirmed ?? sums("a");
    response
      .writeHead(published[release] ?? (confirmed === undefined ? 404 : 200))
      .end(
        `${"b".repeat(64)}  etcd-v${release}-darwin-arm64.zip\n` +
          `${amd64}  etcd-v${release}-linux-amd64.tar.gz\n${arm64}  etcd-v${release}-linux-arm64.tar.gz\n`,
      );
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
    rmSync(folder, { recursive: true });
  });
  const baseUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const script = spawn(process.execPath, [".config/build/pin-releases.mjs", baseUrl, folder], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  const [stderr, [code]] = await Promise.all([
    text(script.stderr),
    once(script, "exit") as Promise<[number]>,
  ]);
  return { code, stderr, read, table: JSON.parse(read(TABLE_FILE)) as typeof TABLE };
}

test("pin-releases: adds new and skipped releases, newest first", async () => {
  const { code, table } = await pinReleases({ "3.6.1": 200, "3.6.5": 200, "3.7.10": 200 });
  expect(code).toBe(0);
  expect(Object.entries(table.releases)).toEqual([
    ["3.7.10", sums("a")],
    ["3.7.9", sums("1")],
    ["3.6.5", sums("a")],
    ["3.6.2", sums("2")],
    ["3.6.1", sums("a")],
    ["3.6.0", sums("3")],
  ]);
  expect(table.source).toBe(TABLE.source);
});

test("pin-releases: only deletes `unconfirmed` from our table without a new release", async () => {
  const ours = readFileSync(TABLE_FILE, "utf8");
  const { code, read } = await pinReleases({}, { [TABLE_FILE]: ours });
  expect(code).toBe(0);
  expect(read(TABLE_FILE)).toBe(ours.replace(/^ {2}"unconfirmed": \{[^}]*\},\n/m, ""));
});

test.for([
  [200, `etcd 3.6.0 for arm64 is pinned as ${sums("3").arm64}, but published as ${sums("a").arm64}`],
  [404, "etcd 3.6.0 is pinned, but was not found"],
] as const)(
  "pin-releases: fails if a pinned checksum is not the published one (%d)",
  async ([status, error]) => {
    const files = { [TABLE_FILE]: JSON.stringify({ ...TABLE, unconfirmed: { releases: ["3.6.0"] } }) };
    const { code, stderr, read } = await pinReleases({ "3.6.0": status, "3.6.3": 200 }, files);
    expect(code).toBe(1);
    expect(stderr).toContain(error);
    expect(read(TABLE_FILE)).toBe(files[TABLE_FILE]);
    expect(read("cluster.yaml")).toBe(CHECKOUT["cluster.yaml"]);
  },
);

test("pin-releases: changes nothing when a checksum file cannot be downloaded", async () => {
  const { code, table } = await pinReleases({ "3.6.1": 200, "3.7.10": 503 });
  expect(code).not.toBe(0);
  expect(table).toEqual(TABLE);
});

test("pin-releases: finds the releases of a new minor version, and fails if it has none", async () => {
  const files = { [TABLE_FILE]: JSON.stringify({ ...TABLE, lines: { "3.8": {}, ...TABLE.lines } }) };
  const { table } = await pinReleases({ "3.8.0": 200, "3.8.1": 200 }, files);
  expect(Object.keys(table.releases).slice(0, 3)).toEqual(["3.8.1", "3.8.0", "3.7.9"]);
  expect((await pinReleases({}, files)).code).toBe(1);
});

test("pin-releases: raises etcd.release and etcd.sha256 in our definitions, within its minor version", async () => {
  const { read } = await pinReleases({ "3.6.3": 200, "3.7.10": 200 });
  expect(read("cluster.yaml")).toBe(withRelease("3.6.3"));
  expect(read("examples/nested/cluster.yaml")).toBe(withRelease("3.7.10"));
  expect(read("examples/cluster-full.yaml")).toBe(withChecksums("3.6.3", sums("a")));
  expect(read("examples/local.yaml")).toBe(CHECKOUT["examples/local.yaml"]);
});

// This is not a quick test, because users edit the file, and then run `npm test`.
test("cluster.yaml: pins the default release, and sets auth: true", () => {
  const definition: unknown = parse(readFileSync("cluster.yaml", "utf8"));
  expect(definition).toMatchObject({ etcd: { release: DEFAULT_RELEASE }, auth: true });
});
