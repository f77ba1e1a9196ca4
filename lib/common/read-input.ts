/** The one way to read a file that a user gives us. */
import { closeSync, openSync, readSync } from "node:fs";
import { UsageError, tryOrUndefined } from "./errors";
import { reasonOf } from "./messages";

/** Maximum size of a user's file. The largest real ones are bundles of all public CAs, with a few hundred kB. */
export const MAX_INPUT_BYTES = 2 * 2 ** 20;

/** Size of each read. A synthesis reads many small files, and larger buffers would keep the garbage collector busy. */
const CHUNK_BYTES = 32 * 2 ** 10;

/** File descriptor of stdin. Used instead of `process.stdin.fd`, which makes a pipe non-blocking and breaks reads. */
const STANDARD_INPUT = 0;

/** Returns the name of a file for messages. */
export const inputName = (file: string): string => (file === "-" ? "standard input" : file);

/**
 * Reads a file of at most {@link MAX_INPUT_BYTES}; `-` is standard input.
 *
 * @throws an error for `reasonOf`
 */
export function readInputBytes(file: string): Buffer {
  const descriptor = file === "-" ? STANDARD_INPUT : openSync(file, "r");
  try {
    // Pipes and devices do not report their size.
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    let bytes = Buffer.alloc(0);
    while (bytes.length <= MAX_INPUT_BYTES) {
      const count = readSync(descriptor, chunk);
      if (count === 0) return bytes;
      bytes = Buffer.concat([bytes, chunk.subarray(0, count)]);
    }
    throw new UsageError(`it is larger than ${MAX_INPUT_BYTES / 2 ** 20} MiB`);
  } finally {
    if (descriptor !== STANDARD_INPUT) closeSync(descriptor);
  }
}

/**
 * Reads a text file in UTF-8, without its byte order mark; `-` is standard input.
 *
 * @param title names the file in errors, for example `--password-file secret.txt`
 * @param remedy advice if the file cannot be read, or is too large
 * @throws {UsageError} if it cannot be read, is too large, or is not UTF-8
 */
export function readInputText(
  file: string,
  title = file,
  remedy = "correct the path or the permissions",
): string {
  let bytes: Buffer;
  try {
    bytes = readInputBytes(file);
  } catch (cause) {
    throw new UsageError(`cannot read ${title}: ${reasonOf(cause)}`, { remedy, cause });
  }

  const text = tryOrUndefined(() => new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  // NUL is valid in UTF-8, but no text contains it. UTF-16 without a byte order mark does.
  if (text !== undefined && !text.includes("\0")) return text;
  throw new UsageError(`cannot read ${title}: it is not UTF-8 text`, { remedy: "save it as UTF-8" });
}
