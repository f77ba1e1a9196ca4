import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { text as readText } from "node:stream/consumers";
import type * as Undici from "undici";
import { ExternalError } from "../common/errors";
import { lazyRequire } from "../common/lazy-require";
import { humanizeBytes, reasonOf } from "../common/messages";
import { proxyFor } from "../common/proxy";

interface RequestOptions {
  readonly url: string;
  readonly signal?: AbortSignal | undefined;
  /**
   * Timeout until the response starts, including DNS lookup and redirects. Short, so that a missing network is reported
   * soon.
   *
   * @default 10000
   */
  readonly answerTimeoutMs?: number;
  /** How long the download may receive no data before it times out. @default 20000 */
  readonly silenceTimeoutMs?: number;
  /** Timeout for the whole download. @default 1800000 (30 minutes) */
  readonly totalTimeoutMs?: number;
  /** Maximum size of the response. Tarballs of etcd are 20 to 30 MB. @default 500000000 */
  readonly maxBytes?: number;
  /** Maximum number of attempts. @default 3 */
  readonly attempts?: number;
  /** Called during the download. The total is undefined if the server does not announce it. */
  readonly onProgress?: (receivedBytes: number, totalBytes: number | undefined) => void;
}

export interface DownloadOptions extends RequestOptions {
  readonly file: string;
  /** The expected checksum, as 64 hexadecimal digits. */
  readonly sha256: string;
}

/** A complete download with a different checksum than expected. */
export class ChecksumError extends ExternalError {}

/** The failures that are retried: an overloaded server and a broken connection, but not a missing network. */
const RETRY = {
  statusCodes: [408, 429, 500, 502, 503, 504],
  errorCodes: ["ECONNRESET", "EPIPE", "UND_ERR_SOCKET", "UND_ERR_BODY_TIMEOUT"],
  retryAfter: false,
};

/**
 * Downloads a file and checks its checksum.
 * @throws ExternalError if the download fails or the checksum is different
 */
export async function download(options: DownloadOptions): Promise<void> {
  const { url, file, sha256 } = options;
  const hash = createHash("sha256");
  const target = await open(file, "w");
  try {
    for await (const chunk of get(options)) {
      hash.update(chunk);
      await target.appendFile(chunk);
    }
  } finally {
    await target.close();
  }

  const got = hash.digest("hex");
  if (got !== sha256.toLowerCase()) {
    throw new ChecksumError(`${url} has a wrong checksum: sha256 is ${got}, expected ${sha256}`);
  }
}

/** Sends a GET request, and yields the body of the response. Failures are `ExternalError`s. */
async function* get(options: RequestOptions): AsyncGenerator<Buffer> {
  const { url, signal, attempts = 3, maxBytes = 500_000_000 } = options;
  const { answerTimeoutMs = 10_000, silenceTimeoutMs = 20_000, totalTimeoutMs = 1_800_000 } = options;

  const proxy = proxyFor(url);
  const route = proxy === undefined ? url : `${url} (through the proxy ${proxy.url.origin})`;
  const { Agent, interceptors, request } = lazyRequire("undici") as typeof Undici;
  const agent = new Agent({ factory: (origin) => dispatcherFor(new URL(origin), new URL(url)) });

  const timeout = new AbortController();
  const limit = (ms: number, what: string) => setTimeout(() => timeout.abort(`${what} ${ms / 1000} s`), ms);
  const answerTimer = limit(answerTimeoutMs, "no response within");
  const totalTimer = limit(totalTimeoutMs, "not complete after");
  const stop = AbortSignal.any([timeout.signal, ...(signal === undefined ? [] : [signal])]);
  // undici ignores the signal while it connects.
  stop.addEventListener("abort", () => void agent.destroy());

  try {
    stop.throwIfAborted();
    const { statusCode, headers, body } = await request(url, {
      dispatcher: agent.compose(
        interceptors.retry({ ...RETRY, maxRetries: attempts - 1 }),
        interceptors.redirect({ maxRedirections: 10 }),
      ),
      signal: stop,
      bodyTimeout: silenceTimeoutMs,
      // After a retry, undici 6 never resumes a response that a full buffer has paused.
      highWaterMark: maxBytes,
    });
    clearTimeout(answerTimer);
    if (statusCode !== 200) {
      await body.dump();
      throw Object.assign(new Error(`HTTP status ${statusCode}`), { statusCode });
    }

    let receivedBytes = 0;
    for await (const chunk of body as AsyncIterable<Buffer>) {
      receivedBytes += chunk.length;
      if (receivedBytes > maxBytes) throw new Error(`larger than ${humanizeBytes(maxBytes)}`);
      yield chunk;
      options.onProgress?.(receivedBytes, Number(headers["content-length"]) || undefined);
    }
  } catch (cause) {
    if (signal?.aborted) throw new ExternalError(`interrupted while downloading ${route}`);

    // After the last retry, the error has the status.
    const { statusCode = 0, message, code } = cause as NodeJS.ErrnoException & { statusCode?: number };
    const reason = statusCode >= 400 ? `HTTP status ${statusCode}` : message || code;
    throw new ExternalError(`${route}: ${String(timeout.signal.reason ?? reason)}`, { cause });
  } finally {
    clearTimeout(answerTimer);
    clearTimeout(totalTimer);
    await agent.destroy();
  }
}

/**
 * Returns the undici dispatcher that connects to `server`, directly or through a proxy. Throws if a download was
 * redirected from HTTPS to HTTP.
 *
 * @param requested the download's original URL, before any redirect to `server`
 */
function dispatcherFor(server: URL, requested: URL): Undici.Dispatcher {
  if (requested.protocol === "https:" && server.protocol !== "https:") {
    throw new Error(`${requested.origin} redirects to ${server.origin}, which is not encrypted`);
  }

  const { Pool, ProxyAgent } = lazyRequire("undici") as typeof Undici;
  // The proxy is chosen per server, because a redirect can lead to a host in NO_PROXY.
  const proxy = proxyFor(server);
  if (proxy === undefined) return new Pool(server);

  // After its own socket error, undici 6 asks for a new tunnel at once, without end. Other errors count as attempts.
  const clientFactory = (origin: URL, options: object): Undici.Dispatcher => {
    const pool = new Pool(origin, options);
    const connect = pool.connect.bind(pool);
    const fail = (cause: unknown) => Promise.reject(new Error(reasonOf(cause), { cause }));
    return Object.assign(pool, {
      connect: (to: Undici.Dispatcher.ConnectOptions) => connect(to).catch(fail),
    });
  };
  // Many proxies allow tunnels only for https.
  return new ProxyAgent({ uri: proxy.url.href, headers: proxy.headers, proxyTunnel: false, clientFactory });
}

/** Whether a download has failed because the server does not have the file. */
export function isNotFound({ cause }: ExternalError): boolean {
  return (cause as { statusCode?: number } | undefined)?.statusCode === 404;
}

const MAX_CHECKSUMS_BYTES = 1_000_000;

/**
 * Downloads and parses a `SHA256SUMS` file in the format of sha256sum(1).
 *
 * @returns SHA-256 in lowercase hexadecimal digits by file name
 * @throws ExternalError when it cannot be downloaded or has no checksum
 */
export async function fetchChecksums(
  url: string,
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const text = await readText(get({ url, signal, maxBytes: MAX_CHECKSUMS_BYTES }));
  const checksums = new Map(
    [...text.matchAll(/^([0-9a-f]{64}) [ *](\S+)$/gim)].map(([, sum, file]) => [file!, sum!.toLowerCase()]),
  );
  if (checksums.size === 0) throw new ExternalError(`${url} is not a list of SHA-256 checksums`);
  return checksums;
}
