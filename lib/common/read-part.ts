import { closeSync, openSync, readSync } from "node:fs";

/** Reads up to `bytes` bytes of a file, from the offset `start`. */
export function readPart(file: string, start: number, bytes: number): Buffer {
  const descriptor = openSync(file, "r");
  try {
    const buffer = Buffer.alloc(bytes);
    return buffer.subarray(0, readSync(descriptor, buffer, 0, bytes, start));
  } finally {
    closeSync(descriptor);
  }
}
