import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ClusterClient } from "../../lib/client";

/** Replaces text in the database of a stopped member. Pages have no checksum, so etcd serves the changed data. */
export async function replaceInDatabase(dataDir: string, from: string, to: string): Promise<void> {
  const file = join(dataDir, "member", "snap", "db");
  const bytes = await readFile(file);
  if (!bytes.includes(from)) throw new Error(`${from} is not in ${file}`);
  for (let at = bytes.indexOf(from); at !== -1; at = bytes.indexOf(from, at + 1)) bytes.write(to, at);
  await writeFile(file, bytes);
}

/** Raises the alarm CORRUPT for the member at the first endpoint, as the leader does after a compaction. */
export async function raiseCorruptAlarm(
  connection: Omit<Parameters<typeof ClusterClient.open>[0], "callTimeoutMs">,
): Promise<void> {
  const client = ClusterClient.open({ ...connection, callTimeoutMs: 60_000 });
  try {
    await client.all[0]!.call(async ({ maintenance }, call) => {
      const memberID = (await maintenance.status(call)).header.member_id;
      await maintenance.alarm({ action: "Activate", memberID, alarm: "Corrupt" }, call);
    });
  } finally {
    client.close();
  }
}

/** Shell commands for a machine that change a value in the database of its member, which maps the file into memory. */
export const corruptOnMachine = (dataDir: string, from: string, to: string): string =>
  `DB=${dataDir}/member/snap/db; until grep -qa ${from} $DB; do sleep 0.1; done
  for AT in $(grep -abo ${from} $DB | cut -d: -f1); do printf ${to} | dd of=$DB bs=1 seek=$AT conv=notrunc status=none; done`;
