/** How to read and write files as large as a database. */
import { createReadStream, createWriteStream, rmSync, type ReadStream, type WriteStream } from "node:fs";

/** Size of one read, or of one output of zlib. With Node's defaults, the streams mostly wait for the event loop. */
export const CHUNK_BYTES = 2 ** 20;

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
