import { rm } from "node:fs/promises";
import { onTestFinished } from "vitest";
import { backupMachine } from "../../support/backup-machine";
import { defaultEtcd, type TestEtcd } from "../../support/etcd";
import { RawCluster, type RawClusterOptions } from "../../support/raw-cluster";
import { temporaryFolder } from "../../support/temporary-folder";

/** `date` with the time in $NOW. */
const DATE = `#!/bin/sh
case "$*" in *" -d "*) exec /bin/date -u -d "$NOW $3" "$4" ;; *) exec /bin/date -d "$NOW" "$@" ;; esac
`;

/** Returns the name of a backup for an hour, such as `20261225T14`. */
export const nameAt = (time: string): string => `${time}0500Z_r1_k1_v3.6.17_etcd-9.db.gz`;
const twoDigits = (number: number): string => String(number).padStart(2, "0");
/** Returns the first hour of the first days of a month. */
export const daysOf = (month: string, length: number): string[] =>
  Array.from({ length }, (_, index) => `${month}${twoDigits(index + 1)}T00`);
/** Returns the first hours of a day. */
export const hoursOf = (day: string, length: number): string[] =>
  Array.from({ length }, (_, hour) => `${day}T${twoDigits(hour)}`);

/** A cluster whose members have the backup program, and share its folder. */
export async function setUp(options: Partial<RawClusterOptions> = {}) {
  const binaries: TestEtcd = options.binaries ?? (await defaultEtcd());
  const folder = temporaryFolder("etcd backups $");
  onTestFinished(() => rm(folder, { recursive: true }));
  const cluster = await RawCluster.start({ size: 1, ...options, binaries });
  onTestFinished(() => cluster.stop());
  const machines = await Promise.all(
    cluster.members.map((one) => backupMachine(binaries, cluster, one, folder)),
  );
  for (const machine of machines) {
    onTestFinished(() => machine.remove());
    await machine.install("/usr/local/bin/date", DATE);
  }
  /** Returns all output. */
  const run = async (commands: string, { member = 0, hour = 14 } = {}): Promise<string> => {
    // Programs cannot create temporary files, because the unit makes /tmp read-only.
    const env = { NOW: `2026-12-25 ${hour}:05 UTC`, BACKUPS: folder, TMPDIR: "/nonexistent" };
    return (await machines[member]!.run(`exec 2>&1\n${commands}`, env)).stdout;
  };
  return { cluster, folder, run };
}
