import { expect, test } from "vitest";
import { formatKey } from "../../lib/backups/prefix-output";

test.each([
  ["a plain key", Buffer.from("/shop/a-1.json"), "/shop/a-1.json"],
  ["spaces and letters", Buffer.from("/läden/a, b"), '"/läden/a, b"'],
  ["control characters", Buffer.from("/a\n\t\x1b[2J\0"), String.raw`"/a\x0a\x09\x1b[2J\x00"`],
  ["invisible characters", Buffer.from("/a\u202e\u200b"), String.raw`"/a\xe2\x80\xae\xe2\x80\x8b"`],
  ["quotes and backslashes", Buffer.from('/"\\x00'), String.raw`"/\x22\x5cx00"`],
  ["invalid UTF-8", Buffer.from("/a\xff\x9b", "latin1"), String.raw`"/a\xff\x9b"`],
  ["commands of CI systems", Buffer.from("/##vso[x]"), String.raw`"/\u0023#vso[x]"`],
  ["a long key", Buffer.from("k".repeat(100_000)), `"${"k".repeat(80)}"…`],
])("formatKey: shows %s on one line", (_, key, expected) => {
  expect(formatKey(key)).toBe(expected);
});
