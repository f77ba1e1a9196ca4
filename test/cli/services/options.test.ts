import { expect, test } from "vitest";
import { EXIT } from "../../../lib/cli/exit-codes";
import { STACK } from "../../support/cli";
import { cli } from "../../support/in-process";

const UNREACHABLE = ["--endpoints", "http://127.0.0.1:1"];

test.each<[string[], string[]]>([
  [
    [
      "register",
      "a",
      "--endpoint",
      "x",
      ...UNREACHABLE,
      "--ttl",
      "soon",
      "--metadata",
      "zone",
      "--layout",
      "consul",
    ],
    [
      '--layout must be micro or go, got "consul"',
      "--ttl ",
      '--metadata must be KEY=VALUE or a JSON object, got "zone"',
    ],
  ],
  [
    [
      ...["register", "a", "--endpoint", "x", ...UNREACHABLE],
      ...["zone", "=a", '{"zone":', "a=1", '{"a":2}'].flatMap((text) => ["--metadata", text]),
    ],
    ['got "zone"\n', 'got "=a"\n', " is not JSON: ", 'duplicate key "a" in --metadata\n'],
  ],
  [["list", ...UNREACHABLE, "--output", "yaml"], ['--output must be table or json, got "yaml"']],
  [["list", "a", "b", ...UNREACHABLE], ["too many arguments"]],
  [["watch", ...UNREACHABLE, "--output", "endpoints"], ['--output must be text or json, got "endpoints"']],
  [["register", "a", ...UNREACHABLE], ["required option '--endpoint <url>' not specified"]],
  [["regster"], ["Did you mean register?"]],
  [["register", "a", "--endpoint", "x", ...UNREACHABLE, "--ttl", "1s"], ["5"]],
  [["register", "a", "--endpoint", "0.0.0.0:8080", ...UNREACHABLE], ["is an address to listen on"]],
  [["register", "/a/", "--endpoint", "x", ...UNREACHABLE], ['"/a/"']],
  [["register", "a", "--endpoint", "x", ...UNREACHABLE, "--ttl", "5500ms"], ["whole number of seconds"]],
  [["list", "a//b", ...UNREACHABLE], ['double slashes, got "a//b"']],
  [["watch", "", ...UNREACHABLE], ["service must be a non-empty string"]],
])("services: rejects the arguments %j", async (argv, words) => {
  const { code, stdout, stderr } = await cli("services", ...argv);
  expect(code, stderr).toBe(EXIT.usage);
  expect(stdout).toBe("");
  for (const word of words) expect(stderr).toContain(word);
  expect(stderr).not.toContain("{ all: true }");
  expect(stderr).not.toMatch(STACK);
});
