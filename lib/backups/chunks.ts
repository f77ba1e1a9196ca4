/** Buffer sizes for files as large as a database. */
import { createReadStream, type ReadStream } from "node:fs";

/** Size of one read, or of one output of zlib. With Node's defaults, the streams mostly wait for the event loop. */
export const CHUNK_BYTES = 2 ** 20;

/** Options for writing a private file. The buffer lets the source continue during a write, and joins small chunks. */
export const WRITE_OPTIONS = { mode: 0o600, highWaterMark: 4 * CHUNK_BYTES } as const;

export const readChunks = (file: string, signal?: AbortSignal): ReadStream =>
  createReadStream(file, { highWaterMark: CHUNK_BYTES, signal });
