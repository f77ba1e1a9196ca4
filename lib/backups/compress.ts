/** Compresses a snapshot file while it is still being written or checked. */
import { createWriteStream, openSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { constants, createGzip } from "node:zlib";
import { CHUNK_BYTES, WRITE_OPTIONS } from "./chunks";

/** How long the compression waits for more data when it has reached the end of an incomplete file. */
const POLL_MS = 20;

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
  const input = Readable.from(followFile(file, () => isComplete));
  const gzip = createGzip({ level: constants.Z_BEST_SPEED, chunkSize: CHUNK_BYTES });
  const ended = pipeline(input, gzip, output, { signal }).catch((error: unknown) => stop.abort(error));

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

/** Reads a growing file, like `tail -f`, until it is complete and has been read to its end. */
async function* followFile(file: string, isComplete: () => boolean): AsyncGenerator<Buffer> {
  const handle = await open(file);
  try {
    for (let position = 0; ;) {
      // This comes before the read, because the last bytes may be appended during it.
      const wasComplete = isComplete();
      const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
      const { bytesRead } = await handle.read(buffer, 0, CHUNK_BYTES, position);
      position += bytesRead;
      if (bytesRead === 0 && wasComplete) return;

      // This includes empty chunks, because a generator can only be stopped at a `yield`.
      yield buffer.subarray(0, bytesRead);
      if (bytesRead < CHUNK_BYTES && !wasComplete) await sleep(POLL_MS);
    }
  } finally {
    await handle.close();
  }
}
