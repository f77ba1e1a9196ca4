import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ROOT } from "../../lib/access/users";
import { authenticationOf, withAuthEnabled } from "../../lib/backups/auth-buckets";
import { replaceUsers, temporaryFile, unpack } from "../../lib/backups/snapshot-file";
import { defaultEtcd, etcdBinaries, etcdOfRelease, RELEASES } from "../support/etcd";
import { LONG_MS } from "../support/timeouts";
import {
  checkReplacedUsers,
  EMPTY_CASE,
  fullCase,
  NO_USERS,
  restored,
  saveSnapshot,
  withEtcd,
  withWorkspace,
} from "./support/replace-users";

/** The most entries that fit into a page of bbolt. */
const MAX_USERS = 65_534;

test.for(RELEASES)(
  "replaceUsers: etcd %s has the keys and leases of the backup, and the other users",
  { timeout: LONG_MS },
  async (release) => {
    await checkReplacedUsers({
      binaries: await etcdOfRelease(release),
      oldest: await etcdOfRelease(RELEASES[0]),
      examples: [
        { ...EMPTY_CASE, enablesAuth: true },
        { ...fullCase(0), present: NO_USERS, form: "torn meta page 0" },
        { ...fullCase(1000), isOld: true, isReplacedTwice: true },
      ],
      randomCases: 4,
      maxUsers: 200,
    });
  },
);

test("replaceUsers: writes 65,534 users, and refuses more", { timeout: LONG_MS }, async () => {
  const binaries = await defaultEtcd();
  const withUsers = (count: number) =>
    withAuthEnabled(
      authenticationOf({}),
      Array.from({ length: count }, (_, index) => (index === 0 ? ROOT : `user-${index}`)),
    );

  await withWorkspace(binaries, async (workspace) => {
    const file = await withEtcd(binaries, temporaryFile(workspace), (_, cluster) =>
      saveSnapshot(cluster, workspace),
    );
    const backup = await unpack(file, "the backup", workspace);
    await expect(replaceUsers(backup, withUsers(MAX_USERS + 1), workspace)).rejects.toMatchObject({
      message: "cannot write more than 65534 users or roles into a backup",
      remedy: expect.stringContaining("--with-users") as string,
    });
    expect(readFileSync(backup.file).equals(readFileSync(file))).toBe(true);

    const snapshot = await replaceUsers(backup, withUsers(MAX_USERS), workspace);
    await withEtcd(binaries, await restored(snapshot, workspace), async ({ auth }, cluster) => {
      await auth.userAdd({ name: "one more", options: { no_password: true } });
      expect((await auth.userList()).users).toHaveLength(MAX_USERS + 1);
      await unpack(await saveSnapshot(cluster, workspace), "the next backup", workspace);
    });
  });
});

test(
  "replaceUsers: works with a torn meta page, and enables authentication in a bare database",
  { timeout: LONG_MS },
  async () => {
    const releases = await etcdBinaries();
    const full = fullCase(60);
    await checkReplacedUsers({
      binaries: releases.at(-1)!,
      oldest: releases[0]!,
      examples: [
        { ...full, isOld: true, form: "torn meta page 1" },
        { ...full, present: { ...full.present, isEnabled: false }, enablesAuth: true, form: "database" },
      ],
      randomCases: 1,
      maxUsers: 40,
    });
  },
);
