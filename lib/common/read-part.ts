import { closeSync, fstatSync, openSync, readSync } from "node:fs";

/** Reads up to `bytes` bytes of a file, from the offset `start`. */
export const readPart = (file: string, start: number, bytes: number): Buffer =>
  withOpenFile(file, (descriptor) => {
    // A length from a damaged file can exceed the memory.
    const buffer = Buffer.alloc(Math.min(bytes, fstatSync(descriptor).size));
    return readInto(descriptor, buffer, start);
  });

/** Opens a file for reading, and closes it when `use` returns. */
export function withOpenFile<T>(file: string, use: (descriptor: number) => T): T {
  const descriptor = openSync(file, "r");
  try {
    return use(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Fills a buffer from the offset `start` of an open file. Returns the filled part, which is shorter at the end. */
export function readInto(descriptor: number, buffer: Buffer, start: number): Buffer {
  const length = readSync(descriptor, buffer, 0, buffer.length, start);
  return length === buffer.length ? buffer : buffer.subarray(0, length);
}
