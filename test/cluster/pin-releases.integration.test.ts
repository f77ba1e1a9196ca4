import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { temporaryFolder } from "../support/temporary-folder";

const sums = (digit: string) => ({ amd64: digit.repeat(64), arm64: digit.repeat(63).concat("0") });
const TABLE = {
  source: "a mirror",
  releases: { "3.7.9": sums("1"), "3.6.2": sums("2"), "3.6.0": sums("3") },
};

/** Runs the script against a mirror with these releases, each with the HTTP status of its SHA256SUMS file. */
async function pinReleases(published: Readonly<Record<string, number>>) {
  const folder = temporaryFolder("pin");
  const file = join(folder, "etcd-releases.json");
  writeFileSync(file, JSON.stringify(TABLE));
  const server = createServer(({ url = "" }, response) => {
    const release = /^\/v(.*)\/SHA256SUMS$/.exec(url)?.[1] ?? "";
    const { amd64, arm64 } = sums("a");
    response
      .writeHead(published[release] ?? 404)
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
  const script = spawn(process.execPath, [".config/build/pin-releases.mjs", baseUrl, file], {
    stdio: ["ignore", "ignore", "ignore"],
  });
  const [code] = (await once(script, "exit")) as [number];
  return { code, table: JSON.parse(readFileSync(file, "utf8")) as typeof TABLE };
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

test("pin-releases: changes nothing when a checksum file cannot be downloaded", async () => {
  const { code, table } = await pinReleases({ "3.6.1": 200, "3.7.10": 503 });
  expect(code).not.toBe(0);
  expect(table).toEqual(TABLE);
});
