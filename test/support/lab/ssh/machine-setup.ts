/** Turns the image of the AWS lab into a plain server with sshd. */
import { symlink } from "node:fs/promises";
import { join } from "node:path";
import { writeMachineFile } from "../image/write-file";

export const USER = "admin";
export const SUDOERS_FILE = `/etc/sudoers.d/${USER}`;

/** The lab sets the address from outside, and has no name server. The last three only take time. */
const MASKED_UNITS = [
  "systemd-networkd.service",
  "systemd-networkd.socket",
  "systemd-networkd-wait-online.service",
  "systemd-resolved.service",
  "ldconfig.service",
  "systemd-journal-catalog-update.service",
  "systemd-logind.service",
];

export async function prepareRoot(root: string): Promise<void> {
  await writeMachineFile(root, "etc/cloud/cloud-init.disabled", "");
  // Tests restart sshd in quick succession.
  await writeMachineFile(
    root,
    "etc/systemd/system/ssh.service.d/lab.conf",
    "[Unit]\nStartLimitIntervalSec=0\n",
  );
  // Tests must not depend on the time of day, so they start backups themselves.
  await writeMachineFile(
    root,
    "etc/systemd/system/timer.d/lab.conf",
    "[Timer]\nOnCalendar=\nOnActiveSec=1y\n",
  );
  for (const unit of MASKED_UNITS) await symlink("/dev/null", join(root, "etc/systemd/system", unit));
}

/** Runs during the first boot. Takes the operator's public key. */
export const FIRST_BOOT = `
until systemctl --quiet is-active multi-user.target; do sleep 0.1; done
rm -f /usr/bin/python3* /usr/bin/curl
# Each reload of systemd would run them.
rm /usr/lib/systemd/system-generators/*
useradd --create-home --shell /bin/bash ${USER}
install -d -m 0700 -o ${USER} ~${USER}/.ssh
echo "$1" | install -m 0600 -o ${USER} /dev/stdin ~${USER}/.ssh/authorized_keys
echo '${USER} ALL=(ALL) NOPASSWD: ALL' | install -m 0440 /dev/stdin ${SUDOERS_FILE}
ssh-keygen -q -t ed25519 -N '' -C '' -f /etc/ssh/ssh_host_ed25519_key
systemctl enable --now ssh.service
`;

/** Users cannot log in until systemd-user-sessions has removed /run/nologin. */
export const WAIT_FOR_SSHD = `
for unit in ssh systemd-user-sessions; do
  until systemctl --quiet is-active "$unit"; do sleep 0.1; done
done
`;

/** Skips what etcd, systemd and logins write by themselves, and the backups of useradd, such as /etc/passwd-. */
export const FINGERPRINT = `
find /etc /usr/local /usr/lib/systemd/system /var/lib /opt /home /root /tmp /var/tmp -regextype posix-extended \\
  -regex '/var/lib/(etcd/data/.*|systemd|sudo|dpkg|wtmpdb|lastlog)|/etc/[a-z]+-|.*/(systemd-private-|.sudo_as).*' -prune \\
  -o -printf '%p %M %u:%g %l\\n' -type f -exec cksum {} +
[ ! -d /run/systemd/system ] || systemctl show --property=LoadState,ActiveState,InvocationID etcd.service
`;
