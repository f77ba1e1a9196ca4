/** replace-users.drills.ts has random cases with all releases, and up to 1,000 users. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { readAuthentication, withAuthEnabled } from "../../lib/backups/auth-buckets";
import { drill } from "../../lib/backups/drill";
import { replaceUsers, unpack } from "../../lib/backups/snapshot-file";
import { defaultEtcd } from "../support/etcd";
import { withWorkspace } from "./support/replace-users";

// On macOS, etcd stores the list of free pages; on Linux, none of its programs does. This is a database of etcd 3.5,
// which bbolt 1.4.3 has opened once with its default options.
test("replaceUsers: accepts a database with a stored list of free pages", async () => {
  await withWorkspace(await defaultEtcd(), async (workspace) => {
    const backup = await unpack(join(__dirname, "support/synced-freelist.bolt.gz"), "the backup", workspace);
    const users = withAuthEnabled(await readAuthentication(backup.file), ["root"]);
    const snapshot = await replaceUsers(backup, users, workspace);

    expect(await drill(snapshot, workspace)).toEqual({ revision: 4, keys: 3 });
    expect([...(await readAuthentication(snapshot.file)).users.keys()]).toEqual(["root", "u".repeat(2000)]);
  });
});
