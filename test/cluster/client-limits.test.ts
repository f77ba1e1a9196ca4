import { expect, test } from "vitest";
import { parseCluster } from "../../lib/cluster/define";

const definitionWith = (entries: readonly string[]): string =>
  `name: demo\ntarget: local\nclients:\n${entries.join("")}`;

/** Returns entries in block style, which has the most YAML tokens. */
const blocks = (count: number): string[] =>
  Array.from(
    { length: count },
    (_, index) => `  # The team payments-${index} owns this service.
  payments-${index}:
    readWrite:
      - /services/payments-${index}/
      - /locks/payments-${index}/
    read:
      - /config/shared/
      - /services/billing-${index}/
`,
  );

/** Returns an entry whose name and prefix have this many bytes. Most of its characters have two. */
function entryOf(bytes: number): string {
  const name = bytes % 2 === 0 ? "odd" : "even";
  return `  ${name}: { read: [${"é".repeat((bytes - name.length - 1) / 2)}/] }\n`;
}

test("clients: accepts 500 entries, each with four prefixes and a comment", () => {
  expect(Object.keys(parseCluster(definitionWith(blocks(500))).clients ?? {})).toHaveLength(500);
});

test("clients: refuses 501 entries, and names the limit", () => {
  expect(() => parseCluster(definitionWith(blocks(501)))).toThrow(
    /^cluster.yaml:\d:\d clients: must have at most 500 entries, got 501/,
  );
});

test("clients: accepts 80,000 bytes in names and prefixes, and refuses one more", () => {
  expect(parseCluster(definitionWith([entryOf(80_000)])).clients).toBeDefined();
  expect(() => parseCluster(definitionWith([entryOf(80_001)]))).toThrow(
    /^cluster.yaml:\d:\d clients: must have at most 80,?000 bytes in its names and prefixes, got 80,?001/,
  );
});
