/** Commands for a deployed cluster whose definition has become invalid. */
import { writeFileSync } from "node:fs";
import { beforeEach, expect, test } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { cli, inEmptyFolder, writeState } from "../support/in-process";

const endpoint = "http://127.0.0.1:1";

beforeEach(() => {
  inEmptyFolder();
  writeFileSync("cluster.yaml", "name: demo\ntarget: local\nmembres: 3\n");
  const member = { name: "etcd-0", endpoint, peerUrl: "http://127.0.0.1:3", address: "127.0.0.1" };
  writeState("local", { schemaVersion: 2, name: "demo", target: "local", members: [member], learners: [] });
});

test.each(["status", "verify", "down", "backup take", "logs"])(
  "%s: reports an invalid definition",
  async (line) => {
    const { code, stdout, stderr } = await cli(...line.split(" "));
    expect({ code, stdout }, stderr).toEqual({ code: EXIT.usage, stdout: "" });
    expect(stderr).toContain("cluster.yaml:3:1 membres: unknown key");
  },
);

test("status --endpoints: ignores an invalid definition", async () => {
  const { stdout } = await cli("status", "-o", "json", "--endpoints", endpoint);
  expect(JSON.parse(stdout)).toMatchObject({ endpoints: [{ endpoint }] });
});
