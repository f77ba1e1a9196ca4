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
    const env = { NOW: `2026-12-25 ${hour}:05 UTC`, BACKUPS: folder };
    return (await machines[member]!.run(`exec 2>&1\n${commands}`, env)).stdout;
  };
  return { cluster, folder, run };
}
