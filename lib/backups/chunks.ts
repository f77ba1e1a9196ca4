/** How to read and write files as large as a database. */
import { createReadStream, createWriteStream, rmSync, type ReadStream, type WriteStream } from "node:fs";
import { open } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

/** Size of one read, or of one output of zlib. With Node's defaults, the streams mostly wait for the event loop. */
export const CHUNK_BYTES = 2 ** 20;

/** How long a reader waits for more data when it has reached the end of an incomplete file. */
const POLL_MS = 20;

/**
 * Options for writing a new private file. The buffer lets the source continue during a write, and joins small chunks.
 *
 * The file is opened for appending because of Node 20.9, which uses io_uring on Linux. After a partial write to a full
 * disk, it can overwrite earlier bytes, and report no error.
 */
export const WRITE_OPTIONS = { flags: "a", mode: 0o600, highWaterMark: 4 * CHUNK_BYTES } as const;

/** Opens a private file for a download, without the content of an earlier attempt. */
export function writeChunks(file: string): WriteStream {
  rmSync(file, { force: true });
  return createWriteStream(file, WRITE_OPTIONS);
}

export const readChunks = (file: string, signal?: AbortSignal): ReadStream =>
  createReadStream(file, { highWaterMark: CHUNK_BYTES, signal });

/**
 * Reads a file into one buffer, so each chunk is only valid until the next is requested. New buffers would cause a full
 * garbage collection every 64 MB.
 *
 * @param isComplete while this returns false, the file is followed like with `tail -f`
 */
export async function* scanFile(
  file: string,
  signal: AbortSignal,
  isComplete = (): boolean => true,
): AsyncGenerator<Buffer> {
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  const handle = await open(file);
  try {
    for (let position = 0; ;) {
      signal.throwIfAborted();
      // This comes before the read, because the last bytes may be appended during it.
      const wasComplete = isComplete();
      const { bytesRead } = await handle.read(buffer, 0, CHUNK_BYTES, position);
      position += bytesRead;
      if (bytesRead === 0 && wasComplete) return;

      if (bytesRead > 0) yield buffer.subarray(0, bytesRead);
      if (bytesRead < CHUNK_BYTES && !wasComplete) await sleep(POLL_MS);
    }
  } finally {
    await handle.close();
  }
}
