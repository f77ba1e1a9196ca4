import fc from "fast-check";
import { expect, test } from "vitest";
import { LOG_HEADER_BYTES, memberIdInLog } from "../../lib/changes/log-header";

const ID = "8e9e05c52164694d";
/** The start of the first log file, which is the same with etcd 3.5.37, 3.6.18 and 3.7.5. */
const FIRST =
  "040000000000008408041000000000002000000000000000080110bb81c7fc051a1608cdd2918bd2b881cf8e0110b298eaf1948386fccd010e00000000000082";
/** The start of the second log file, whose checksum record is longer. */
const LATER = {
  "3.5.37":
    "08000000000000000804109a8baa890c2000000000000000080110b4f39394021a1608cdd2918bd2b881cf8e0110b298eaf1948386fccd011900000000000087",
  "3.6.18":
    "0800000000000000080410a7a4ede80720000000000000000801108fb8b1c60e1a1608cdd2918bd2b881cf8e0110b298eaf1948386fccd011900000000000087",
  "3.7.5":
    "080000000000000008041084bce2880c2000000000000000080110f49589e3011a1608cdd2918bd2b881cf8e0110b298eaf1948386fccd011900000000000087",
};

const idIn = (hex: string): string | undefined => memberIdInLog(Buffer.from(hex, "hex"));

test("memberIdInLog: reads the first log file", () => {
  expect(FIRST).toHaveLength(2 * LOG_HEADER_BYTES);
  expect(idIn(FIRST)).toBe(ID);
});

test.each(Object.entries(LATER))("memberIdInLog: reads a later log file of etcd %s", (_, header) => {
  expect(idIn(header)).toBe(ID);
});

test.each([
  ["1", "1700000000000081080110bb81c7fc051a0d0801"],
  ["fffffffffffffff", "1f00000000000081080110bb81c7fc051a1508ffffffffffffffff0f"],
])("memberIdInLog: prints the short ID %s without leading zeros, as etcd does", (id, record) => {
  const checksumRecord = FIRST.slice(0, 32);
  const clusterId = "10b298eaf1948386fccd01";

  expect(idIn(`${checksumRecord}${record}${clusterId}00`)).toBe(id);
});

test.each([
  ["an empty log", ""],
  ["a zeroed log", "00".repeat(LOG_HEADER_BYTES)],
  ["an overwritten log", "78".repeat(LOG_HEADER_BYTES)],
  ["a log whose second record is not the metadata", FIRST.replace("080110bb", "080210bb")],
])("memberIdInLog: finds no ID in %s", (_, header) => {
  expect(idIn(header)).toBeUndefined();
});

test("memberIdInLog: finds no ID if the log ends before the metadata does", () => {
  const metadataEnd = 56;
  for (let bytes = 0; bytes < metadataEnd; bytes += 1)
    expect(idIn(FIRST.slice(0, 2 * bytes))).toBeUndefined();
  expect(idIn(FIRST.slice(0, 2 * metadataEnd))).toBe(ID);
});

test("memberIdInLog: finds no ID in random bytes", () => {
  const headers = fc.uint8Array({ minLength: LOG_HEADER_BYTES, maxLength: LOG_HEADER_BYTES });
  const hasNoId = (header: Uint8Array): boolean => memberIdInLog(Buffer.from(header)) === undefined;

  fc.assert(fc.property(headers, hasNoId), { seed: 1, numRuns: 1000 });
});
