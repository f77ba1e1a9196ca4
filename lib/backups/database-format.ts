/** Two facts from the first pages of a database. The layout is in https://github.com/etcd-io/bbolt/tree/main/internal/common. */
import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";

/** Offsets in the first page. */
const META = { pageSize: 24, rootPage: 32, pageCount: 56 };
/** Offsets in any page. */
const PAGE = { flags: 8, count: 10, overflow: 12, firstChild: 24 };
const BRANCH_FLAG = 1;
const BRANCH_ELEMENT_BYTES = 16;

/** The size that a complete file has at least. */
export const usedBytes = (start: Buffer): number =>
  start.readUInt32LE(META.pageSize) * Number(start.readBigUInt64LE(META.pageCount));

/**
 * The version that etcd 3.6 and later write to the bucket `meta`, which is small enough to be in the root pages.
 * etcd 3.5 ignores it, and would start with data of a later release. The structure of the file must have been checked.
 */
export async function storageVersion(file: string, start: Buffer): Promise<string | undefined> {
  const size = start.readUInt32LE(META.pageSize);
  const read = (id: bigint, count: number): Promise<Buffer> =>
    buffer(createReadStream(file, { start: Number(id) * size, end: (Number(id) + count) * size - 1 }));
  const ids = new Set([start.readBigUInt64LE(META.rootPage)]);
  for (const id of ids) {
    const page = await read(id, 1 + (await read(id, 1)).readUInt32LE(PAGE.overflow));
    const [, version] = /storageVersion(\d+\.\d+\.0)/.exec(page.toString("latin1")) ?? [];
    if (version !== undefined) return version;
    if (page.readUInt16LE(PAGE.flags) !== BRANCH_FLAG) continue;
    for (let index = 0; index < page.readUInt16LE(PAGE.count); index += 1)
      ids.add(page.readBigUInt64LE(PAGE.firstChild + index * BRANCH_ELEMENT_BYTES));
  }
  return undefined;
}
