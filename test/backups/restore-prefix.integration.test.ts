import { expect, test } from "vitest";
import { WATCH_MARK } from "../../lib/access/watch-mark";
import { numbered, PrefixProject } from "./support/prefix-project";

const EVERY_BYTE = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)).toString("latin1");

test("restore --prefix: creates missing keys, and replaces values only with --overwrite, which can be undone", async () => {
  const cluster = await PrefixProject.start();
  const lost = {
    ...numbered("/shop/lost/", 300),
    "/shop/lost/\x1b[2J\xff": EVERY_BYTE,
    "/shop/lost/empty": "",
  };
  const others = { "/shop/colour": "secret-green", "/shop/equal": "same", "/shop/lock": "none" };
  await cluster.put({ ...others, "/shop-admin/key": "old", [WATCH_MARK]: "" });
  await cluster.putWithLease({ "/shop/lost/session": "old" });
  const backup = await cluster.lose("/shop/lost/", lost);

  await cluster.delete("/shop-admin/");
  await cluster.delete(WATCH_MARK);
  await cluster.put({ "/shop/colour": "secret-red", "/shop/new": "new" });
  await cluster.putWithLease({ "/shop/lock": "held" });
  const present = await cluster.read("/");
  const pids = cluster.project.cli.pids();

  const output = await cluster.restore("--prefix /shop/ --yes");
  expect(output).toContain(`compared /shop/ with ${backup}`);
  expect(output).toContain(
    [
      '  302 keys missing, to create: "/shop/lost/\\x1b[2J\\xff", /shop/lost/000000, /shop/lost/000001 and 299 others',
      "  1 key different, to keep: /shop/colour",
      "  1 key equal: /shop/equal",
      "  2 keys with a lease, to skip: /shop/lock and /shop/lost/session",
      "keys that were deleted on purpose come back too",
    ].join("\n"),
  );
  expect(output).toContain("created 302 keys\n");
  expect(await cluster.read("/")).toEqual({ ...present, ...lost });

  const overwritten = await cluster.follow("to replace the different values", output);
  expect(await cluster.read("/")).toEqual({ ...present, ...lost, "/shop/colour": "secret-green" });
  await cluster.follow("to put the replaced values back", overwritten);
  expect(await cluster.read("/")).toEqual({ ...present, ...lost });
  expect(output + overwritten).not.toContain("secret");

  expect(await cluster.restorePrefix({ prefix: "/", from: backup })).toEqual({
    backup,
    planned: { missing: 1, different: 1, equal: 303, leased: 2 },
    created: 1,
    replaced: 0,
    changedMeanwhile: 0,
    undo: undefined,
  });
  expect(await cluster.read("/")).toEqual({ ...present, ...lost, "/shop-admin/key": "old" });
  expect(cluster.project.cli.pids()).toEqual(pids);
});
