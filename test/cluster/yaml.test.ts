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
  expect(parseCluster(text.replaceAll("\n", "")).members).toHaveLength(1);
});

test("parseCluster: reads YAML 1.1 as 1.2, where `no` is text", () => {
  const text =
    "%YAML 1.1\n---\nname: demo\ntarget: aws\naws: { region: eu-central-1, tags: { a: no, b: 1:30 } }\n";
  expect(parseCluster(text)).toMatchObject({
    aws: { tags: { a: "no", b: "1:30" } },
  });
});

test("parseCluster: keeps the spelling of text that looks like a number", () => {
  const text = `
name: demo
target: aws
members: [{ name: 01 }]
aws:
  region: eu-central-1
  tags: { version: 1.10, center: 0470, commit: 12e345, account: 12345678901234567890 }
  cloudInit: { write_files: [{ path: /etc/motd, content: hello, permissions: 0600 }] }
`;
  const cluster = parseCluster(text);
  const tags = { version: "1.10", center: "0470", commit: "12e345", account: "12345678901234567890" };
  expect(cluster).toMatchObject({ members: [{ name: "01" }], aws: { tags } });
  expect(JSON.stringify(cluster)).toContain('"permissions":"0600"');
});

test.each([
  ["etcd:\n\u00a0\u00a0release: 3.6.14\nlocal:\n\u00a0\u00a0release: 3.6.14", "4:1"],
  ["members:\u00a03", "3:9"],
  ["etcd:\n\u3000release: 3.6.14", "4:1"],
  ["members: 3\u200b", "3:11"],
  ["\u00a0\nmembers: 3", "3:1"],
])("parseCluster: names the invisible character in %j", (lines, place) => {
  expect(issuesOf(`name: demo\ntarget: local\n${lines}\n`)).toMatch(
    `cluster.yaml:${place}: contains a no-break space or another invisible character`,
  );
});

test("parseCluster: accepts no-break spaces in comments and in quotes", () => {
  const text = 'name: a # b\u00a0c\ntarget: aws\naws: { region: eu-central-1, tags: { a: "b\u00a0c" } }\n';
  expect(parseCluster(text)).toMatchObject({ aws: { tags: { a: "b\u00a0c" } } });
});

describe("parseCluster: rejects a file that is not a definition", () => {
  test.each(["lorem ipsum ", "{{", "&a [*a, "])("too large: %j", (piece) => {
    expect(issuesOf(piece.repeat(2 ** 18))).toMatch(
      /^cluster\.yaml:1:1: the file is too large: \d+ characters, the limit is 262144\n {4}is this the right file\?$/,
    );
  });

  // Deep nesting can end the process; see exceededLimit.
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
