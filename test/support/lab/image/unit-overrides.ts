import { writeMachineFile } from "./write-file";

const RETRY_SOON = "[Service]\nRestartSec=5s\n";

const OVERRIDES = {
  "etcd-setup.service": RETRY_SOON,
  "etcd-data-volume.service": RETRY_SOON,
  // Tests must not depend on the time of day, so they start backups themselves.
  "etcd-backup.timer": "[Timer]\nOnCalendar=\nOnActiveSec=1y\n",
};

/** Changes the timing of the units that will be installed on a machine. */
export async function overrideUnits(root: string): Promise<void> {
  for (const [unit, content] of Object.entries(OVERRIDES))
    await writeMachineFile(root, `etc/systemd/system/${unit}.d/lab.conf`, content);
}
