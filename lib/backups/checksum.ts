/** Recognizes snapshots of etcd, which may be compressed with gzip, and verifies their checksum. */
import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";
import { pipeline } from "node:stream";
import { constants, createGunzip, gunzipSync } from "node:zlib";
import { readPart } from "../common/read-part";
import { CHUNK_BYTES, readChunks, scanFile } from "./chunks";

/** How much of a file is read to recognize its format. */
const FIRST_BYTES = 4096;

/**
 * Size of the SHA-256 checksum at the end of an etcd snapshot. The database before it is a multiple of 512 bytes long:
 * see etcdutl/snapshot/v3_snapshot.go.
 */
const CHECKSUM_BYTES = 32;
const SECTOR_BYTES = 512;
/**
 * The number that identifies a bbolt database: `magic` in bbolt's internal/common/types.go. It is in the first meta
 * page, after the 16 bytes of the page header.
 */
const MAGIC = 0xed0cdaed;
const MAGIC_AT = 16;

export const isDatabase = (start: Buffer): boolean =>
  start.length >= MAGIC_AT + 4 && start.readUInt32LE(MAGIC_AT) === MAGIC;

/**
 * Length of a gzip file's last field, which holds the uncompressed size: `ISIZE` in
 * https://www.rfc-editor.org/rfc/rfc1952#section-2.3.1
 */
export const GZIP_SIZE_BYTES = 4;
/** The smallest page size of a bbolt database. bbolt uses the system's page size, which is a multiple of this. */
const PAGE_BYTES = 4096;

/**
 * Whether a gzipped etcd snapshot looks complete, judging only by its last 4 bytes. These hold the uncompressed size,
 * which must be whole database pages plus a checksum. About one in 4096 truncated files passes by chance.
 */
export const isEndOfSnapshot = (end: Buffer): boolean =>
  end.length === GZIP_SIZE_BYTES && end.readUInt32LE() % PAGE_BYTES === CHECKSUM_BYTES;

/**
 * Result of verifying a snapshot's checksum. `no-checksum` means a plain copy of etcd's database file, which has none.
 */
type ChecksumState = "whole" | "broken" | "no-checksum";

export async function checksumState(path: string, signal: AbortSignal): Promise<ChecksumState> {
  try {
    const start = firstBytes(path);
    const isCompressed = isGzip(start);
    const content = isCompressed ? gunzipSync(start, { finishFlush: constants.Z_SYNC_FLUSH }) : start;
    if (!isDatabase(content)) return "broken";

    const rest = (await stat(path)).size % SECTOR_BYTES;
    if (!isCompressed && rest !== CHECKSUM_BYTES) return rest === 0 ? "no-checksum" : "broken";

    // The iteration reports errors of both streams.
    const unpacked = isCompressed
      ? pipeline(readChunks(path, signal), createGunzip({ chunkSize: CHUNK_BYTES }), () => undefined)
      : scanFile(path, signal);
    return (await hashContent(unpacked)).state;
  } catch (error) {
    signal.throwIfAborted();
    if (isDamagedGzip(error)) return "broken";
    throw error;
  }
}

/** The result of hashing an uncompressed snapshot or database file. */
export interface Checksum {
  readonly state: ChecksumState;
  /** The checksum that the database should have. */
  readonly digest: Buffer;
}

/** Hashes an uncompressed snapshot or database file, chunk by chunk. */
export class SnapshotHash {
  private readonly hash = createHash("sha256");
  private sizeBytes = 0;
  /** The last 32 bytes so far. They are not hashed yet, because the final 32 bytes may be the checksum itself. */
  private last: Buffer = Buffer.alloc(0);

  update(chunk: Buffer): void {
    this.sizeBytes += chunk.length;

    const isShort = chunk.length < CHECKSUM_BYTES;
    if (!isShort) this.hash.update(this.last);
    const bytes = isShort ? Buffer.concat([this.last, chunk]) : chunk;
    this.hash.update(bytes.subarray(0, -CHECKSUM_BYTES));
    // A copy, because the caller may reuse the chunk.
    this.last = Buffer.from(bytes.subarray(-CHECKSUM_BYTES));
  }

  finish(): Checksum {
    if (this.sizeBytes % SECTOR_BYTES === 0) {
      return { state: "no-checksum", digest: this.hash.update(this.last).digest() };
    }

    const digest = this.hash.digest();
    const isWhole = this.sizeBytes % SECTOR_BYTES === CHECKSUM_BYTES && digest.equals(this.last);
    return { state: isWhole ? "whole" : "broken", digest };
  }
}

export async function hashContent(content: AsyncIterable<Buffer>): Promise<Checksum> {
  const hash = new SnapshotHash();
  for await (const chunk of content) hash.update(chunk);
  return hash.finish();
}

export const firstBytes = (path: string): Buffer => readPart(path, 0, FIRST_BYTES);

/** Whether a file starts with gzip's magic number: https://www.rfc-editor.org/rfc/rfc1952#page-5 */
export const isGzip = (start: Buffer): boolean => start[0] === 0x1f && start[1] === 0x8b;

/**
 * Whether an error comes from zlib, which indicates damaged gzip data: https://nodejs.org/api/zlib.html#zlib-constants
 */
export const isDamagedGzip = (error: unknown): boolean =>
  (error as NodeJS.ErrnoException).code?.startsWith("Z_") === true;
