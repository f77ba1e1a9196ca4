import { expect, vi } from "vitest";
import { parseBackupName } from "../../../lib/backups/backup";
import type { WriteLoad } from "../load/write-load";
import { HANG_MS } from "../timeouts";
import type { Lab } from "./lab";

export async function backupNames(lab: Lab): Promise<string[]> {
  const { stdout } = await lab.project.run(["backup", "list", "--output", "json"]);
  return (JSON.parse(stdout) as { name: string }[]).map(({ name }) => name);
}

/** Does what the timers do, and returns the name of the backup. */
export async function hourlyBackup(lab: Lab): Promise<string> {
  const before = await backupNames(lab);
  const attempt = async (): Promise<string> => {
    await Promise.all(lab.machines.map((machine) => machine.run(["systemctl", "start", "etcd-backup"])));
    return (await backupNames(lab)).find((name) => !before.includes(name)) ?? expect.fail("no new backup");
  };
  return vi.waitFor(attempt, { timeout: HANG_MS, interval: 200 });
}

/** Checks that the cluster is healthy, and lacks only writes between the backup and the last restore. */
export async function expectRestored(lab: Lab, load: WriteLoad, backup: string): Promise<void> {
  const now = Date.now();
  await load.acknowledgedAfter(now, 10);
  const { revision } = parseBackupName(backup)!;
  const { lost } = await load.check();
  expect(
    lost.filter((write) => write.revision <= revision || write.sentMs > now),
    "lost write",
  ).toEqual([]);
  const { acknowledged } = load;
  const wentBack = acknowledged.filter((write) =>
    acknowledged.some((earlier) => earlier.atMs < write.sentMs && earlier.revision >= write.revision),
  );
  expect(wentBack, "lost write").toEqual([]);
  expect((await lab.verify("--wait", "5m")).failures).toEqual([]);
}
