/** Definitions that cannot be examples in corpus/yaml.txt. */
import { describe, expect, test } from "vitest";
import { parseCluster } from "../../lib/cluster/define";
import { DefinitionError } from "../../lib/common/errors";

function issuesOf(text: string): string {
  try {
    parseCluster(text);
  } catch (error) {
    if (error instanceof DefinitionError && error.issues.length > 0) return error.message;
    throw error;
  }
  throw new Error("the definition is accepted");
}

test.each(["", "   \n\n", "\ufeff", "\t\n"])("parseCluster: rejects an empty file: %j", (text) => {
  expect(issuesOf(text)).toMatch(/^cluster\.yaml:1:1: the file is empty\n/);
});

test("parseCluster: accepts byte order marks, Windows line endings and document markers", () => {
  const text = "\ufeff%YAML 1.2\r\n---\r\nname: demo # comment\r\ntarget: local\r\nmembers: 1\r\n...\r\n";
  expect(parseCluster(text).members).toHaveLength(1);
});

test("parseCluster: reads YAML 1.1 as 1.2, where `no` is text", () => {
  const text =
    "%YAML 1.1\n---\nname: demo\ntarget: aws\naws: { region: eu-central-1, tags: { a: no, b: 1:30 } }\n";
  expect(parseCluster(text)).toMatchObject({
    aws: { tags: { a: "no", b: "1:30" } },
  });
});

describe("parseCluster: rejects a file that is not a definition", () => {
  test.each(["lorem ipsum ", "{{", "&a [*a, "])("too large: %j", (piece) => {
    expect(issuesOf(piece.repeat(2 ** 18))).toMatch(
      /^cluster\.yaml:1:1: the file is too large: \d+ characters, the limit is 262144\n {4}is this the right file\?$/,
    );
  });

  // Deep nesting can end the process; see offsetOfDeepNesting.
  test.each(["[", "{a: ", "- ", "? ", "&a ", "a:\n", "'", "|\n", "!!x ", "*", "%", "\0", "\x9b", "\ud800"])(
    "with a short message: many %j",
    (piece) => {
      for (const times of [1, 50, 2000]) {
        const message = issuesOf(piece.repeat(times));
        expect(message).toMatch(/^cluster\.yaml:\d+:\d+/);
        expect(message).not.toMatch(/call stack|node_modules|\n {4}at |[\0-\x09\x0b-\x1f\x7f-\x9f]/);
        expect(message.length).toBeLessThan(4000);
      }
    },
  );

  test("nested too deeply", () => {
    expect(issuesOf(`name: demo\netcd: ${"{ a: ".repeat(60)}1${" }".repeat(60)}\n`)).toBe(
      "cluster.yaml:2:248: nested too deeply\n    is this the right file?",
    );
  });
});

test("parseCluster: shortens long values and lists in messages", () => {
  expect(issuesOf(`name: ${"a".repeat(5000)}\n`).length).toBeLessThan(400);
  const message = issuesOf(`name: demo\nmembers:\n${"  - name: a\n".repeat(2000)}`);
  expect(message).toContain("must have 1 to 7 members, got 2000");
  expect(message.split("\n").length).toBeLessThan(500);
});

test.each(["*", "|", "!"])("parseCluster: escapes and shortens what the parser quotes after %s", (start) => {
  const message = issuesOf(`name: demo\nmembers: ${start}\x1b\x9b${"a".repeat(5000)}\n`);
  expect(message).toMatch(/^cluster\.yaml:2:\d+: not valid YAML: [ -~]{1,200}$/);
});
