import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { Header } from "tar";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { TARBALL_VARIABLE } from "../../lib/cluster/bucket";
import { pinnedSha256 } from "../../lib/cluster/etcd-release";
import { proxyFor } from "../../lib/common/proxy";
import { freePortRange } from "../support/free-ports";
import { cli, inEmptyFolder, namesHere } from "../support/in-process";

const RELEASE = "3.6.14";
const NAME = `etcd-v${RELEASE}-linux-arm64.tar.gz`;
const FILE = `.cdktf-etcd/tarballs/${NAME}`;
const CONTENT = tarballWith(`etcd-v${RELEASE}-linux-arm64`);
const SHA256 = sha256Of(CONTENT);

/** Creates a tarball that has only its top folder, so there is nothing to run. */
function tarballWith(folder: string): Buffer {
  const blocks = Buffer.alloc(3 * 512);
  new Header({ path: `${folder}/`, type: "Directory", size: 0 }).encode(blocks);
  return gzipSync(blocks);
}

function sha256Of(content: Buffer): string {
  return createHash("sha256").update(content).digest("hex");
}

let server: Server;
let requests: number;
let handler: RequestListener;
let cached: string;
beforeEach(async () => {
  const folder = inEmptyFolder();
  cached = join(folder, "cache", "tarballs", `${SHA256}.tar.gz`);
  vi.stubEnv("CDKTF_ETCD_CACHE_DIR", "cache");
  requests = 0;
  handler = (_, response) => response.end(CONTENT);
  server = createServer((request, response) => {
    requests += 1;
    handler(request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  order();
});
afterEach(async () => {
  vi.unstubAllEnvs();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

const url = (): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}/${NAME}`;

function order(from: string = url(), sha256 = SHA256): void {
  vi.stubEnv(TARBALL_VARIABLE, JSON.stringify({ release: RELEASE, url: from, sha256, file: FILE }));
}

const fetchTarball = (): ReturnType<typeof cli> => cli("aws", "fetch-tarball");

test("aws fetch-tarball: downloads the tarball to the project", async () => {
  const first = await fetchTarball();
  expect(first).toEqual({
    code: EXIT.ok,
    stdout: `downloading ${url()}\n${FILE}: downloaded from ${url()}\n`,
    stderr: "",
  });
  expect(readFileSync(FILE)).toEqual(CONTENT);
  expect((await fetchTarball()).stdout).toBe(`${FILE}: already downloaded\n`);
  expect(requests).toBe(1);
});

test("aws fetch-tarball: uses the cache for other projects", async () => {
  await fetchTarball();
  const cache = join(process.cwd(), "cache");
  inEmptyFolder();
  vi.stubEnv("CDKTF_ETCD_CACHE_DIR", cache);
  expect((await fetchTarball()).stdout).toBe(`${FILE}: from the cache, ${cached}\n`);
  expect(requests).toBe(1);
});

test.each<[string, RequestListener, string]>([
  ["has a wrong checksum", (_, response) => response.end("Please log in"), "has a wrong checksum"],
  ["is missing", (_, response) => response.writeHead(404).end(), "HTTP status 404"],
])("aws fetch-tarball: fails if the tarball %s, and explains how to provide it", async (_, answer, words) => {
  handler = answer;
  const sha256 = pinnedSha256(RELEASE, "arm64")!;
  order(url(), sha256);
  const { code, stderr } = await fetchTarball();
  expect(code).toBe(EXIT.external);
  expect(stderr).toContain(`error: cannot download etcd: ${url()}`);
  expect(stderr).toContain(words);
  expect(stderr).toContain(
    `set etcd.downloadBaseUrl to a reachable mirror, or download the file yourself to ${cached.replace(SHA256, sha256)} (sha256 ${sha256})`,
  );
  expect(namesHere()).toEqual(["cache"]);
});

describe("aws fetch-tarball: etcd.sha256 of a different file", () => {
  const OTHER_RELEASE = tarballWith("etcd-v3.7.5-linux-arm64");

  async function expectRefusal(reason: string): Promise<void> {
    const { code, stderr } = await fetchTarball();
    expect(code).toBe(EXIT.usage);
    expect(stderr).toContain(`error: etcd.sha256 does not match etcd ${RELEASE}: `);
    expect(stderr).toContain(reason);
    expect(stderr).toContain("change etcd.release and etcd.sha256 together");
  }

  test.each([
    ["a different release", OTHER_RELEASE, "etcd-v3.7.5-linux-arm64"],
    ["a folder with a suffix", tarballWith(`etcd-v${RELEASE}-linux-arm64-fips`), "-fips"],
    ["a different architecture", tarballWith(`etcd-v${RELEASE}-linux-amd64`), "linux-amd64"],
    ["a zstd file", Buffer.from(`28b52ffd${"00".repeat(999)}`, "hex"), "not a tarball"],
    ["20 MB of zeros", gzipSync(Buffer.alloc(20e6)), "not a tarball"],
    ["a web page", Buffer.from("Please log in"), "not a tarball"],
    ["a damaged archive", Buffer.concat([CONTENT.subarray(0, 10), Buffer.alloc(999, 255)]), "not a tarball"],
  ])("refuses %s, from the mirror and then from the cache", async (_, content, reason) => {
    handler = (_request, response) => response.end(content);
    order(url(), sha256Of(content));
    await expectRefusal(reason);
    await expectRefusal(reason);
    expect(requests).toBe(1);
    expect(namesHere()).toEqual(["cache"]);
  });

  test("refuses the right tarball from the mirror", async () => {
    order(url(), sha256Of(OTHER_RELEASE));
    await expectRefusal("has a wrong checksum");
  });

  test("refuses a tarball that is already in the project", async () => {
    mkdirSync(dirname(FILE), { recursive: true });
    writeFileSync(FILE, OTHER_RELEASE);
    order(url(), sha256Of(OTHER_RELEASE));
    await expectRefusal("etcd-v3.7.5-linux-arm64");
  });
});

describe("aws fetch-tarball: proxy", () => {
  const MIRROR = `http://mirror.example/${NAME}`;
  const port = (): number => (server.address() as AddressInfo).port;

  test("downloads through HTTP_PROXY, with its user name and password", async () => {
    order(MIRROR);
    vi.stubEnv("HTTP_PROXY", `http://user:p%40ss@127.0.0.1:${port()}`);
    const seen: unknown[] = [];
    handler = (request, response) => {
      seen.push([request.url, request.headers["proxy-authorization"]]);
      response.end(CONTENT);
    };
    expect(await fetchTarball()).toMatchObject({ code: EXIT.ok, stderr: "" });
    expect(seen).toEqual([[MIRROR, `Basic ${btoa("user:p@ss")}`]]);
  });

  test("reports that HTTP_PROXY requires a password", async () => {
    order(MIRROR);
    vi.stubEnv("HTTP_PROXY", `127.0.0.1:${port()}`);
    handler = (_, response) => response.writeHead(407).end("Please log in");
    const { code, stderr } = await fetchTarball();
    expect(code).toBe(EXIT.external);
    expect(stderr).toContain("Proxy Authentication Required (407)");
  });

  test("does not print the password if https_proxy rejects it", async () => {
    order("https://mirror.example/etcd.tar.gz");
    vi.stubEnv("https_proxy", `user:secret@localhost:${port()}`);
    const tunnels: unknown[] = [];
    server.on("connect", ({ url: host }, socket) => {
      tunnels.push(host);
      socket.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
    });
    const { code, stdout, stderr } = await fetchTarball();
    expect(code).toBe(EXIT.external);
    expect(tunnels).toEqual(["mirror.example:443"]);
    expect(stderr).toContain(`(through the proxy http://localhost:${port()}): Proxy response (407)`);
    expect(stdout + stderr).not.toContain("secret");
  });

  test.each([
    ["10.0.0.0/8,.example", "http://mirror.example/", false],
    ["10.0.0.0/8 example.org", "http://10.1.2.3:8080/", false],
    ["10.0.0.0/8,mirror.example:8080", MIRROR, true],
    ["*", MIRROR, false],
    ["", "http://[::1]:8080/", false],
  ])("with NO_PROXY=%s, for %s: %s", (exceptions, target, isUsed) => {
    vi.stubEnv("HTTP_PROXY", "proxy.example:3128");
    vi.stubEnv("NO_PROXY", exceptions);
    expect(proxyFor(target)?.url.href).toBe(isUsed ? "http://proxy.example:3128/" : undefined);
  });
});

test("aws fetch-tarball: fails if the server is not reachable", async () => {
  order(`http://127.0.0.1:${await freePortRange(1)}/etcd.tar.gz`);
  const { code, stderr } = await fetchTarball();
  expect(code).toBe(EXIT.external);
  expect(stderr).toContain("ECONNREFUSED");
  expect(stderr).toContain(cached);
});
