import { beforeEach, expect, test } from "vitest";
import { EXIT } from "../../../lib/cli/exit-codes";
import { STACK } from "../../support/cli";
import { cli, inEmptyFolder } from "../../support/in-process";

beforeEach(() => void inEmptyFolder());

test.each<[string[], string[]]>([
  [["my-app", "--prefix", "/a"], ["--read or --write is required"]],
  [["my-app", "--read"], ["--prefix or --all-keys is required"]],
  [["--prefix", "/a", "--read"], ["the user name is missing"]],
  [["my-app", "--prefix", "", "--read"], ["--prefix must not be empty"]],
  [["my-app", "--prefix", "/a", "--read"], ["use /a/ for the keys below it, or '/a*'"]],
  [["my-app", "--prefix", "/a/**", "--read"], ["more than one *"]],
  [["my-app", "--prefix", "*", "--read"], ["for all keys, use --all-keys"]],
  [["root", "--prefix", "/a", "--read"], ["root already has access to all keys"]],
  [["", "--prefix", "/a", "--read"], ["the user name must not be empty"]],
  [
    ["my-app", "--prefix", "/a", "--all-keys"],
    ["cannot be combined", "--read or --write"],
  ],
  [
    ["my-app", "--revoke", "--password-file", "x"],
    ["--prefix or --all-keys is required", "cannot be combined with --revoke"],
  ],
  [
    ["my-app", "--prefix", "/a/", "--read", "--password-file", "nowhere"],
    ["cannot read --password-file nowhere: no such file or directory"],
  ],
  [["my-app", "--prefix", "/a/", "--read", "--password-file", "/dev/null"], ["/dev/null is empty"]],
])("grant: rejects the options %j", async (args, words) => {
  const { code, stdout, stderr } = await cli("grant", ...args, "--endpoints", "http://127.0.0.1:1");
  expect({ code, stdout }).toEqual({ code: EXIT.usage, stdout: "" });
  for (const some of words) expect(stderr).toContain(some);
  expect(stderr).not.toMatch(STACK);
});
