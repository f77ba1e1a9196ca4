import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { placeFile } from "../../lib/binaries/cache";
import { LocalBackupStore } from "../../lib/targets/local/backups";
import { withClusterLock } from "../../lib/targets/local/cluster-lock";
import { inEmptyFolder } from "../support/in-process";
import { skipWithout } from "../support/skip";

test(".cdktf-etcd: ignores itself in Git, whichever step writes to it first", async (context) => {
  skipWithout(context, "git");
  inEmptyFolder();
  execFileSync("git", ["init", "--quiet"]);
  writeFileSync("mine", "");
  const facts = {
    time: "2026-12-25T14:05:00Z",
    revision: 1,
    keys: 0,
    member: "a",
    release: "3.6.17",
    kind: "regular",
  } as const;
  for (const write of [
    () => withClusterLock(".cdktf-etcd/demo", () => Promise.resolve()),
    () => placeFile("mine", resolve(".cdktf-etcd/tarballs/etcd.tar.gz")),
    () => new LocalBackupStore(".cdktf-etcd/demo").add("mine", facts),
  ]) {
    mkdirSync(".cdktf-etcd");
    writeFileSync(".cdktf-etcd/db", "");
    await write();
    expect(execFileSync("git", ["status", "--porcelain"], { encoding: "utf8" })).toBe("?? mine\n");
    rmSync(".cdktf-etcd", { recursive: true });
  }
});
