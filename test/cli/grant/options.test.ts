import { beforeEach, expect, test } from "vitest";
import { EXIT } from "../../../lib/cli/exit-codes";
import { cli, inEmptyFolder } from "../../support/in-process";

beforeEach(() => void inEmptyFolder());

test.each(["--prefix", "-p", "--all-keys", "--read", "--write", "--revoke", "--password-file", "--root"])(
  "grant: rejects the former option %s",
  async (option) => {
    const { code, stdout, stderr } = await cli("grant", "my-app", option);
    expect({ code, stdout }).toEqual({ code: EXIT.usage, stdout: "" });
    expect(stderr).toContain(`unknown option '${option}'`);
  },
);

test("grant: rejects an empty user name", async () => {
  const { code, stderr } = await cli("grant", "");
  expect(code).toBe(EXIT.usage);
  expect(stderr).toContain("the user name must not be empty");
});

test("grant --help: names clients as the way to change users", async () => {
  expect((await cli("grant", "--help")).stdout).toContain("edit its entry under clients");
});
