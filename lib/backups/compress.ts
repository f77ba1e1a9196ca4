/** Compresses a snapshot file while it is still being written or checked. */
import { createWriteStream, openSync, rmSync } from "node:fs";
import { pipeline } from "node:stream/promises";
import { constants, createGzip } from "node:zlib";
import { CHUNK_BYTES, scanFile, WRITE_OPTIONS } from "./chunks";

export interface Compression {
  /** Aborts if the command is interrupted, or if the compression fails. */
  readonly signal: AbortSignal;
  /** Declares that the file is complete, waits for the compression, and returns the path of the gzipped copy. */
  readonly finish: () => Promise<string>;
}

/**
 * Writes a gzipped copy of `file` while `work` runs, and deletes the copy afterwards. Until `work` calls `finish`, it
 * may append to the file, but must not change it in any other way.
 *
 * The compression reads the file instead of the download, so that it never slows the download: a member's database
 * grows while a snapshot of it is open.
 */
export async function whileCompressing<T>(
  file: string,
  interrupt: AbortSignal,
  work: (compression: Compression) => Promise<T>,
): Promise<T> {
  const copy = `${file}.gz`;
  const stop = new AbortController();
  const signal = AbortSignal.any([interrupt, stop.signal]);

  let isComplete = false;
  const output = createWriteStream(copy, { fd: openSync(copy, WRITE_OPTIONS.flags, WRITE_OPTIONS.mode) });
  const gzip = createGzip({ level: constants.Z_BEST_SPEED, chunkSize: CHUNK_BYTES });
  const fail = (error: unknown): void => stop.abort(error);
  const written = pipeline(gzip, output, { signal }).catch(fail);
  const feed = async (): Promise<void> => {
    for await (const chunk of scanFile(file, signal, () => isComplete)) {
      // The next read overwrites the chunk. A stream that has failed may never call back.
      await Promise.race([new Promise((resolve) => gzip.write(chunk, resolve)), written]);
    }
    gzip.end();
  };
  const ended = Promise.all([feed().catch(fail), written]);

  const finish = async (): Promise<string> => {
    isComplete = true;
    await ended;
    stop.signal.throwIfAborted();
    return copy;
  };

  try {
    return await work({ signal, finish });
  } catch (error) {
    // After a failed compression, the error of `work` only says that it was interrupted.
    if (!interrupt.aborted) stop.signal.throwIfAborted();
    throw error;
  } finally {
    stop.abort();
    await ended;
    rmSync(copy, { force: true });
  }
}
