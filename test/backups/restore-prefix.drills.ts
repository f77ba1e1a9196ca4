/** What `restore --prefix` selects, prints and refuses. Limits and faults have files of their own. */
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { prefixRange } from "../../lib/client";
import { UsageError, type RestorePrefixOptions } from "../../lib/operations";
import { optionsAfter } from "../support/backup-project";
import { CLI } from "../support/cli";
import { etcdOfRelease, RELEASES } from "../support/etcd";
import { WAIT } from "../support/timeouts";
import { numbered, PrefixProject } from "./support/prefix-project";

const INTERRUPTED_CLI = [process.execPath, CLI[0], join(__dirname, "../support/interrupted-cli.ts")];
const SHOP = { "/shop/a": "1", "/shop/b": "2" };

describe("selection", () => {
  test("restore --prefix: reads prefixes as clients does, even with several prefixes", async () => {
    const cluster = await PrefixProject.start({ tls: false });
    const keys = {
      ...SHOP,
      "/shop": "0",
      "/shop-admin/a": "3",
      "/shoq": "4",
      "/it's here/a": "5",
      "/x/a": "6",
    };
    await cluster.lose("/", keys);

    await cluster.restore("--prefix '/shop/*' --yes");
    expect(await cluster.read("/")).toEqual(SHOP);

    const output = await cluster.restore(`--prefix '/shop*' --prefix /shop/ --prefix "/it's here/" --yes`);
    expect(output).toContain("created 3 keys");
    await cluster.delete("/");
    expect(await cluster.follow("continue with", output)).toContain("created 5 keys");
    expect(Object.keys(await cluster.read("/"))).toEqual([
      "/it's here/a",
      "/shop",
      "/shop-admin/a",
      "/shop/a",
      "/shop/b",
    ]);
  });

  test("restore --prefix: advises --at if the latest backup is too late, and is not bound by earlier restores", async () => {
    const cluster = await PrefixProject.start();
    const { project } = cluster;
    const backup = await cluster.lose("/shop/", SHOP);
    const at = new Date();
    // The names of backups have whole seconds.
    await expect.poll(() => new Date().getSeconds(), WAIT).not.toBe(at.getSeconds());
    await project.take();

    expect(await cluster.refuses("--prefix /shop/", 2)).toMatch(/no keys with the prefix \/shop\/\n.*--at/);
    await cluster.restore(`--prefix /shop/ --at ${at.toISOString()} --yes`);
    expect(await cluster.read("/shop/")).toEqual(SHOP);

    await project.restore(`--from ${backup}`);
    for (const source of ["", `--from ${backup}`]) {
      await cluster.delete("/shop/");
      expect(await cluster.restore(`--prefix /shop/ ${source} --yes`)).toContain("created 2 keys");
    }
  });

  test.each([
    [RELEASES[0], RELEASES[2]],
    [RELEASES[1], RELEASES[0]],
    [RELEASES[2], RELEASES[0]],
    [RELEASES[2], RELEASES[1]],
  ])("restore --prefix: writes the keys of a file from etcd %s into etcd %s", async (from, into) => {
    const start = async (release: string): Promise<PrefixProject> =>
      PrefixProject.start({ local: { etcdPath: (await etcdOfRelease(release)).etcd } });
    const [source, cluster] = [await start(from), await start(into)];
    const keys = { ...numbered("/shop/", 300), "/shop/large": "\xfe".repeat(1_000_000) };
    const backup = await source.lose("/shop/", keys);
    expect(backup).toContain(`_v${from}_`);
    await cluster.project.cli.write("old data.db", gunzipSync(readFileSync(source.project.pathOf(backup))));
    await cluster.put({ "/shop/000001": "changed" });

    const output = await cluster.restore("--prefix /shop/ --from 'old data.db' --yes");
    expect(await cluster.follow("to replace the different values", output)).toContain("replaced 1 value");
    expect(await cluster.read("/shop/")).toEqual(keys);
  });
});

describe("plan", () => {
  test("restore --prefix: writes nothing in a dry run or without consent, and only asks if it has work", async () => {
    const cluster = await PrefixProject.start();
    const backup = await cluster.lose("/shop/a", SHOP);
    await cluster.put({ "/shop/b": "changed" });
    const revision = await cluster.revision();

    expect(await cluster.restore("--prefix /shop/ --overwrite --dry-run")).toMatch(
      /1 key missing.*\n.*1 key different, to replace[^]*dry run passed/,
    );
    expect(await cluster.restore("--prefix /shop/ --overwrite", 2)).toMatch(/--yes\nnothing was changed/);
    const declined = cluster.restorePrefix(
      { prefix: "/shop/" },
      { ask: () => Promise.reject(new Error("no")) },
    );
    await expect(declined).rejects.toThrow("no");
    expect(await cluster.revision()).toBe(revision);

    await cluster.put({ "/shop/a": "1" });
    expect(await cluster.restore("--prefix /shop/")).toMatch(/--overwrite.*\nnothing to write/);
    await cluster.put(SHOP);
    await cluster.delete("/shop/a");
    expect(await cluster.restore("--prefix /shop/ --overwrite --yes")).not.toContain("saved");
    expect((await cluster.project.run("backup list")).match(/\S+\.db\.gz/g)).toEqual([backup]);
  });

  test("restore --prefix: keeps what a client writes after the plan, and a watch sees the other keys", async () => {
    const cluster = await PrefixProject.start({ members: 3 });
    await cluster.put(numbered("/shop/different/", 4));
    await cluster.lose("/shop/missing/", numbered("/shop/missing/", 2));
    await cluster.put(numbered("/shop/different/", 4, 20, "!"));

    const seen: string[] = [];
    const lines: string[] = [];
    const { cli } = cluster.project;
    const ask = async (): Promise<void> => {
      await cluster.put({ "/shop/missing/000000": "client", "/shop/different/000000": "client" });
      await cluster.putWithLease({ "/shop/different/000001": "client" });
      await cluster.delete("/shop/different/000002");
      expect((await cli.run(["restore", "--yes"])).output).toContain("is being changed by");

      const watcher = await cluster.call((etcd) => etcd.watch().prefix("/shop/").create());
      watcher.on("put", ({ key }) => seen.push(key.toString())).on("error", () => undefined);
    };
    const result = await cluster.restorePrefix(
      { prefix: "/shop/", overwrite: true },
      { ask, onLine: (line) => lines.push(line) },
    );

    expect(result).toMatchObject({ created: 1, replaced: 1, changedMeanwhile: 4 });
    expect(lines).toContainEqual(
      expect.stringMatching(/^skipped 4 keys that changed after the plan: \/shop/),
    );
    const expected = {
      "/shop/different/000000": "client",
      "/shop/different/000001": "client",
      "/shop/different/000003": "000003..............",
      "/shop/missing/000000": "client",
      "/shop/missing/000001": "000001..............",
    };
    expect(await cluster.read("/shop/")).toEqual(expected);
    await expect.poll(() => seen, WAIT).toEqual(["/shop/different/000003", "/shop/missing/000001"]);

    await cluster.restorePrefix({ prefix: "/shop/", overwrite: true, from: result.undo! });
    expect(await cluster.read("/shop/")).toEqual({
      ...expected,
      "/shop/different/000003": "000003!!!!!!!!!!!!!!",
    });
  });

  test("restore --prefix: prints an undo that works even if a prefix had no keys left", async () => {
    const cluster = await PrefixProject.start();
    await cluster.put(SHOP);
    await cluster.lose("/gone/", { "/gone/a": "3" });
    await cluster.put({ "/shop/b": "changed" });

    const output = await cluster.restore("--prefix /gone/ --prefix /shop/ --overwrite --yes");
    await cluster.follow("to put the replaced values back", output);
    expect(await cluster.read("/")).toEqual({ "/gone/a": "3", "/shop/a": "1", "/shop/b": "changed" });
  });

  test("restore --prefix: repeats the user in its commands, but not the password", async () => {
    const cluster = await PrefixProject.start({ tls: false, auth: "keep" });
    const { project } = cluster;
    await cluster.lose("/shop/a", SHOP);
    await cluster.put({ "/shop/b": "changed" });
    for (const line of ["user add root:secret", "user grant-role root root", "auth enable"])
      await project.etcdctl(line);

    expect(await cluster.restore("--prefix /shop/ --yes", 4)).toContain("role root");
    const output = await cluster.restore("--prefix /shop/ --overwrite --user root:secret --yes");
    expect(output).not.toContain("secret");
    const undo = optionsAfter("to put the replaced values back", output);
    await project.run(`restore ${undo} --yes`, 0, { ETCDCTL_PASSWORD: "secret" });
    expect(await project.etcdctl("get /shop/ --prefix --print-value-only --user root:secret")).toBe(
      "1\nchanged\n",
    );
  });

  test("restore --prefix: prints how to continue and how to undo after Ctrl-C", async () => {
    const cluster = await PrefixProject.start({ etcd: { settings: { maxTxnOps: 1 } } });
    const keys = numbered("/shop/", 300);
    await cluster.lose("/shop/", keys, 1);
    await cluster.put({ "/shop/000000": "changed" });

    const args = ["SIGINT", "to put the replaced", "restore", "--prefix", "/shop/", "--overwrite", "--yes"];
    const { code, stderr } = await cluster.project.cli.startProgram([...INTERRUPTED_CLI, ...args]).result;
    expect(code, stderr).toBe(130);
    expect(stderr).not.toContain("nothing was changed");

    await cluster.follow("to continue it", stderr);
    expect(await cluster.read("/shop/")).toEqual(keys);
    await cluster.follow("to put the replaced values back", stderr);
    expect(await cluster.read("/shop/")).toEqual({ ...keys, "/shop/000000": "changed" });
  });
});

describe("refusals", () => {
  test("restore --prefix: never falls back to a restore of all keys", async () => {
    const cluster = await PrefixProject.start();
    await cluster.put({ "/cdktf-etcd/verify/left": "" });
    await cluster.lose("/", SHOP);

    for (const [options, message] of [
      ["--prefix ''", "must not be empty"],
      ["--prefix=", "must not be empty"],
      ["--prefix '*'", "must not be empty"],
      ["--prefix /shop/ --prefix ''", "must not be empty"],
      ["--prefix /shop", "use /shop/ for the keys below it"],
      ["--prefix '/shop**'", "more than one *"],
      ["--prefix", "must end in / or *"],
      ["--overwrite", "--overwrite requires --prefix"],
      ["--user --prefix=/shop/", "--user needs a value"],
      ["--prefix '~/'", "no keys with the prefix '~/'"],
      ["--prefix /shop/ --prefix /other/", "no keys with the prefix /other/"],
      ["--prefix /cdktf-etcd/", "no keys with the prefix"],
      ["--prefix /shop/ --with-users", "cannot be combined with --with-users"],
      ["--prefix /shop/ --start-over", "cannot be combined with --start-over"],
      ["--prefix /shop/ --without-undo", "cannot be combined with --without-undo"],
      ["--prefix /shop/ --timeout 1m", "cannot be combined with --timeout"],
    ] as const) {
      expect(await cluster.refuses(options, 2), options).toContain(message);
    }

    const prefix = "/shop/";
    const wholeRestore = [{ withUsers: true }, { startOver: true }, { withoutUndo: true }, { timeout: "1m" }];
    for (const options of [
      {},
      { prefix: "" },
      { prefix: [] },
      ...wholeRestore.map((one) => ({ prefix, ...one })),
    ]) {
      await expect(cluster.restorePrefix(options as RestorePrefixOptions)).rejects.toThrow(UsageError);
    }
    const { count } = await cluster.call(({ kv }, call) => kv.range(prefixRange("/"), call));
    expect(count).toBe("0");
  });

  test("restore --prefix: refuses a damaged backup", async () => {
    const cluster = await PrefixProject.start();
    const path = cluster.project.pathOf(await cluster.lose("/shop/", { "/shop/a": "the value" }));
    const database = gunzipSync(readFileSync(path));
    database.write("bad", database.lastIndexOf("the value"));
    await cluster.project.cli.write("changed.db", database);
    writeFileSync(path, readFileSync(path).subarray(0, -20));

    for (const from of [basename(path), "changed.db"]) {
      expect(await cluster.refuses(`--prefix /shop/ --from ${from}`, 4)).toContain(
        "is damaged or incomplete",
      );
    }
  });

  test.each([
    ["stopping", ": (process \\d+ )?stopped"],
    ["switching", ": (moved its data|started)"],
  ])(
    "restore --prefix: refuses while a restore of all keys is %s, and names the way out",
    async (phase, moment) => {
      const cluster = await PrefixProject.start();
      const { project } = cluster;
      const backup = await cluster.lose("/shop/", SHOP);
      await project.take();
      await project.cli.startProgram([...INTERRUPTED_CLI, "SIGKILL", moment, "restore", "--yes"]).result;

      const options = `--prefix /shop/ --from ${backup} --yes`;
      const refusal = await cluster.restore(options, 4);
      expect(refusal).toContain("a restore of this cluster is not finished");
      expect(refusal.includes("`cdktf-etcd up`")).toBe(phase === "stopping");
      await (phase === "stopping" ? project.run("up --yes") : cluster.follow("to finish it", refusal));
      expect(await cluster.restore(options)).toContain("created 2 keys");
    },
  );
});
