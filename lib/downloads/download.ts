import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { text as readText } from "node:stream/consumers";
import { ExternalError } from "../common/errors";
import { httpGet } from "./http-get";
import { proxyFor } from "./proxy";

export interface DownloadOptions {
  readonly url: string;
  /** Replaced by each attempt. */
  readonly file: string;
  /** 64 hexadecimal digits. */
  readonly sha256: string;
  readonly signal?: AbortSignal | undefined;
  /**
   * Limit for name lookup, connection and redirects. Short, so that a missing network is reported soon. @default 10000
   */
  readonly answerTimeoutMs?: number;
  /** Limit for pauses during the download. @default 20000 */
  readonly silenceTimeoutMs?: number;
  /** Limit for the whole download. @default 1800000 (30 minutes) */
  readonly totalTimeoutMs?: number;
  /** Tarballs of etcd have 20 to 30 MB. @default 500000000 */
  readonly maxBytes?: number;
  /** @default 3 */
  readonly attempts?: number;
  /** Called during the download. The total is undefined if the server does not announce it. */
  readonly onProgress?: (receivedBytes: number, totalBytes: number | undefined) => void;
}

/** An error that is worth a retry, e.g. an overloaded server or a broken connection. */
class TransientError extends ExternalError {}

/**
 * Downloads a file and checks its checksum.
 * @throws ExternalError if the download fails or the checksum is different
 */
export async function download(options: DownloadOptions): Promise<void> {
  const { ExponentialBackoff, handleWhen, retry } = await import("cockatiel");
  const policy = retry(
    handleWhen((error) => error instanceof TransientError),
    {
      maxAttempts: (options.attempts ?? 3) - 1,
      backoff: new ExponentialBackoff({ initialDelay: 500, maxDelay: 5_000 }),
    },
  );
  const got = await policy.execute(() => fetchOnce(options), options.signal);
  if (got === options.sha256.toLowerCase()) return;
  throw new ExternalError(
    `${options.url} has a wrong checksum: sha256 is ${got}, expected ${options.sha256}`,
  );
}

/** @returns the sha256 of the downloaded file */
async function fetchOnce(options: DownloadOptions): Promise<string> {
  const { file, signal } = options;
  const { answerTimeoutMs = 10_000, silenceTimeoutMs = 20_000, totalTimeoutMs = 1_800_000 } = options;
  const abort = new AbortController();
  const deadline = AbortSignal.timeout(totalTimeoutMs);
  const abortSignals = AbortSignal.any([abort.signal, deadline, ...(signal === undefined ? [] : [signal])]);
  const url = describeRoute(options.url);
  const target = await open(file, "w");
  let timer = setTimeout(() => abort.abort(), answerTimeoutMs);
  let answered = false;
  try {
    const response = await httpGet(options.url, abortSignals);
    if (response.statusCode !== 200) throw refusal(url, response);
    answered = true;
    const hash = createHash("sha256");
    const totalBytes = Number(response.headers["content-length"] ?? Number.NaN);
    let receivedBytes = 0;
    for await (const chunk of limited(response, options.maxBytes ?? 500_000_000, url)) {
      clearTimeout(timer);
      timer = setTimeout(() => abort.abort(), silenceTimeoutMs);
      hash.update(chunk);
      await target.write(chunk);
      receivedBytes += chunk.length;
      options.onProgress?.(receivedBytes, Number.isNaN(totalBytes) ? undefined : totalBytes);
    }
    return hash.digest("hex");
  } catch (error) {
    if (error instanceof ExternalError) throw error;
    if (signal?.aborted) throw new ExternalError(`interrupted while downloading ${url}`);
    if (deadline.aborted) throw new ExternalError(`${url}: not complete after ${totalTimeoutMs / 1000} s`);
    if (abort.signal.aborted) {
      if (answered) throw new TransientError(`${url}: no data received for ${silenceTimeoutMs / 1000} s`);
      throw new ExternalError(`${url}: no response within ${answerTimeoutMs / 1000} s`);
    }
    throw brokenConnection(url, error, answered);
  } finally {
    clearTimeout(timer);
    await target.close();
  }
}

/** @throws ExternalError if the response is longer than `maxBytes` */
async function* limited(response: IncomingMessage, maxBytes: number, url: string): AsyncGenerator<Buffer> {
  let receivedBytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    receivedBytes += chunk.length;
    if (receivedBytes > maxBytes) throw new ExternalError(`${url}: larger than ${maxBytes / 1e6} MB`);
    yield chunk;
  }
}

/** The URL, and the proxy if one is used, for error messages. */
function describeRoute(url: string): string {
  const proxy = proxyFor(url);
  return proxy === undefined ? url : `${url} (through the proxy ${proxy.url.origin})`;
}

function refusal(url: string, response: IncomingMessage): ExternalError {
  response.destroy();
  const { statusCode: status = 0 } = response;
  if (status === 407)
    return new ExternalError(
      `${url}: the proxy rejects the user name or password, or requires them: http://USER:PASSWORD@HOST:PORT`,
    );
  const words = `${url}: HTTP status ${status}`;
  return status >= 500 || status === 429 || status === 408
    ? new TransientError(words)
    : new ExternalError(words);
}

function brokenConnection(url: string, error: unknown, answered: boolean): unknown {
  if (!(error instanceof Error)) return error;
  const code = "code" in error ? String(error.code) : error.name;
  // Errors of the file, e.g. a full disk, are not network errors.
  if ("syscall" in error && error.syscall === "write" && !["ECONNRESET", "EPIPE"].includes(code))
    return error;
  const words = `${url}: ${error.message || code}`;
  return answered || code === "ECONNRESET" || code === "EPIPE"
    ? new TransientError(words, { cause: error })
    : new ExternalError(words, { cause: error });
}

const MAX_CHECKSUMS_BYTES = 1_000_000;

export interface ChecksumsOptions {
  /** Limit for the whole download. Short, because an error message waits for it. @default 3000 */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Reads a `SHA256SUMS` file, as sha256sum(1) writes it.
 * @returns SHA-256 in lowercase hexadecimal digits by file name
 * @throws ExternalError when it cannot be downloaded or has no checksum
 */
export async function fetchChecksums(
  url: string,
  { timeoutMs = 3_000, signal }: ChecksumsOptions = {},
): Promise<ReadonlyMap<string, string>> {
  const timeout = AbortSignal.timeout(timeoutMs);
  const route = describeRoute(url);
  let text: string;
  try {
    const response = await httpGet(url, signal === undefined ? timeout : AbortSignal.any([signal, timeout]));
    if (response.statusCode !== 200) throw refusal(route, response);
    text = await readText(limited(response, MAX_CHECKSUMS_BYTES, route));
  } catch (error) {
    if (error instanceof ExternalError) throw error;
    if (signal?.aborted) throw new ExternalError(`interrupted while downloading ${route}`);
    if (timeout.aborted) throw new ExternalError(`${route}: no response within ${timeoutMs / 1000} s`);
    throw brokenConnection(route, error, false);
  }
  const checksums = new Map(
    [...text.matchAll(/^([0-9a-f]{64}) [ *](\S+)$/gim)].map(([, sum, file]) => [file!, sum!.toLowerCase()]),
  );
  if (checksums.size === 0) throw new ExternalError(`${url} is not a list of SHA-256 checksums`);
  return checksums;
}

/** Replaces `<sha256 of FILE>` in advice that contains the URL of a `SHA256SUMS` file, if that can be downloaded. */
export async function fillInChecksums(advice: string, options?: ChecksumsOptions): Promise<string> {
  const url = /https?:\/\/\S+\/SHA256SUMS/.exec(advice)?.[0];
  if (url === undefined) return advice;
  const checksums = await fetchChecksums(url, options).catch(() => new Map<string, string>());
  return advice.replace(
    /<sha256 of (\S+)>/g,
    (placeholder, file: string) => checksums.get(file) ?? placeholder,
  );
}
