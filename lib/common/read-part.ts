import { closeSync, fstatSync, openSync, readSync } from "node:fs";

/** Reads up to `bytes` bytes of a file, from the offset `start`. */
export function readPart(file: string, start: number, bytes: number): Buffer {
  const descriptor = openSync(file, "r");
  try {
    // A length from a damaged file can exceed the memory.
    const buffer = Buffer.alloc(Math.min(bytes, fstatSync(descriptor).size));
    return buffer.subarray(0, readSync(descriptor, buffer, 0, buffer.length, start));
  } finally {
    closeSync(descriptor);
  }
}
