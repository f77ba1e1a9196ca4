import { createHash, randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { connect, type AddressInfo } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { download, type DownloadOptions } from "../../lib/binaries/download";
import { TestAuthority } from "../support/certificates";
import { temporaryFolder } from "../support/temporary-folder";

/** Small, because vitest compares buffers slowly. */
const CONTENT = Buffer.alloc(10_000, "etcd");
const SHA256 = createHash("sha256").update(CONTENT).digest("hex");

let folder: string;
let server: Server;
let requests: number;
let handler: RequestListener;
beforeEach(async () => {
  folder = temporaryFolder("download");
  requests = 0;
  server = createServer((request, response) => {
    requests += 1;
    handler(request, response);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});
afterEach(async () => {
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
  await rm(folder, { recursive: true, force: true });
});

function options(changes: Partial<DownloadOptions> = {}): DownloadOptions & { url: string } {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/etcd.tar.gz`;
  return { url, file: join(folder, "file"), sha256: SHA256, ...changes };
}

test("download: retries after a redirect and a server error, and resumes after a broken connection", async () => {
  // This is larger than the default buffers of streams.
  const content = randomBytes(5_000_000);
  handler = ({ headers }, response) => {
    if (requests === 1) response.writeHead(302, { location: "/next" }).end();
    else if (requests === 2) response.writeHead(503).end();
    else if (requests === 3)
      response
        .writeHead(200, { "content-length": content.length })
        .write(content.subarray(0, 1000), () => response.destroy());
    else {
      const start = Number(/\d+/.exec(headers.range ?? "")?.[0]);
      const range = `bytes ${start}-${content.length - 1}/${content.length}`;
      response.writeHead(206, { "content-range": range }).end(content.subarray(start));
    }
  };
  const onProgress = vi.fn();
  await download(options({ sha256: createHash("sha256").update(content).digest("hex"), onProgress }));
  expect(requests).toBe(4);
  expect(content.equals(await readFile(join(folder, "file")))).toBe(true);
  expect(onProgress).toHaveBeenLastCalledWith(content.length, content.length);
});

test("download: fails if the proxy does not respond", async () => {
  vi.stubEnv("https_proxy", new URL(options().url).origin);
  onTestFinished(() => void vi.unstubAllEnvs());
  server.on("connect", (_, socket) => socket.resume().on("end", () => socket.destroy()));
  await expect(download(options({ url: "https://mirror.example/", answerTimeoutMs: 300 }))).rejects.toThrow(
    /through the proxy .*: no response within 0.3 s$/,
  );
});

test("download: fails after three attempts if the proxy closes the connection", async () => {
  vi.stubEnv("https_proxy", new URL(options().url).origin);
  onTestFinished(() => void vi.unstubAllEnvs());
  server.on("connect", (_, socket) => {
    requests += 1;
    socket.end();
  });
  await expect(download(options({ url: "https://mirror.example/" }))).rejects.toThrow(
    /proxy .*: other side closed$/,
  );
  expect(requests).toBe(3);
});

test("download: fails after three server errors", async () => {
  handler = (_, response) => response.writeHead(502).end();
  await expect(download(options())).rejects.toThrow(/etcd\.tar\.gz: HTTP status 502$/);
  expect(requests).toBe(3);
});

test("download: fails if the server does not respond", async () => {
  handler = () => undefined;
  await expect(download(options({ answerTimeoutMs: 300 }))).rejects.toThrow(/no response within 0.3 s$/);
  expect(requests).toBe(1);
});

test("download: fails if the server stops sending", async () => {
  handler = (_, response) => {
    if (requests === 1) response.writeHead(200, { "content-length": CONTENT.length });
    else response.writeHead(206, { "content-range": "bytes 1000-9999/10000" });
    response.write(CONTENT.subarray(0, 1000));
  };
  await expect(download(options({ silenceTimeoutMs: 200, attempts: 2 }))).rejects.toThrow(
    /Body Timeout Error$/,
  );
  expect(requests).toBe(2);
});

test("download: fails if the response does not end", async () => {
  handler = (_, response) => {
    const send = (error?: Error | null): void => {
      if (!error) response.write(CONTENT, send);
    };
    send();
  };
  await expect(download(options({ maxBytes: 1_000_000 }))).rejects.toThrow(/: larger than 1.0 MB$/);
  handler = (_, response) => {
    const timer = setInterval(() => response.write("e"), 20);
    response.on("close", () => clearInterval(timer));
  };
  await expect(download(options({ totalTimeoutMs: 500 }))).rejects.toThrow(/: not complete after 0.5 s$/);
  expect(requests).toBe(2);
});

/** @returns the port */
async function serveHttps(listener: RequestListener): Promise<number> {
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
  onTestFinished(() => void vi.unstubAllEnvs());
  const { certFile, keyFile } = await (await TestAuthority.create(folder)).issue("server");
  const encrypted = createTlsServer(
    { cert: await readFile(certFile), key: await readFile(keyFile) },
    listener,
  );
  onTestFinished(() => void encrypted.close());
  await new Promise<void>((resolve) => encrypted.listen(0, "127.0.0.1", resolve));
  return (encrypted.address() as AddressInfo).port;
}

test("download: follows a redirect to a different host through the proxy", async () => {
  const port = await serveHttps(({ headers }, response) => {
    if (headers.host === "b.example") response.end(CONTENT);
    else response.writeHead(302, { location: "https://b.example/" }).end("moved");
  });
  vi.stubEnv("https_proxy", new URL(options().url).origin);
  const tunnels: unknown[] = [];
  server.on("connect", ({ url }, socket) => {
    tunnels.push(url);
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(socket, connect(port, "127.0.0.1"), socket, () => undefined);
  });
  await download(options({ url: "https://a.example/" }));
  expect(tunnels).toEqual(["a.example:443", "b.example:443"]);
});

test("download: does not follow redirects from https to http", async () => {
  const port = await serveHttps((request, response) => {
    const location = request.url === "/next" ? options().url : "/next";
    response.writeHead(302, { location }).end();
  });
  const origin = `https://127.0.0.1:${port}`;
  await expect(download(options({ url: `${origin}/etcd.tar.gz` }))).rejects.toThrow(
    `${origin} redirects to http://127.0.0.1:`,
  );
  expect(requests).toBe(0);
});

test("download: can be interrupted", async () => {
  const interrupt = new AbortController();
  handler = (_, response) => {
    response.write(CONTENT.subarray(0, 1000));
    setImmediate(() => interrupt.abort());
  };
  await expect(download(options({ signal: interrupt.signal }))).rejects.toThrow(
    /^interrupted while downloading /,
  );
  expect(requests).toBe(1);
});

test("download: fails before the request if the file cannot be written", async () => {
  handler = (_, response) => response.end(CONTENT);
  await expect(download(options({ file: join(folder, "no", "file") }))).rejects.toThrow("ENOENT");
  expect(requests).toBe(0);
  expect(existsSync(join(folder, "no"))).toBe(false);
});
