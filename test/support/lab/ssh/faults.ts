/** Problems of a machine that `up` must find before it changes anything. */
import { SUDOERS_FILE } from "./machine-setup";
import type { SshLab } from "./ssh-lab";

export interface Fault {
  /** Text in the line that names the machine. */
  readonly message: string;
  cause(lab: SshLab, machine: string): Promise<unknown>;
  undo(lab: SshLab, machine: string): Promise<unknown>;
}

const shellFault = (message: string, cause: string, undo: string): Fault => ({
  message,
  cause: (lab, machine) => lab.on(machine, cause),
  undo: (lab, machine) => lab.on(machine, undo),
});

/** The machines share a kernel, so some faults can only be simulated by the program that reports them. */
function replacedProgram(message: string, program: string, script: string): Fault {
  const file = `/usr/local/sbin/${program}`;
  return shellFault(message, `install /dev/stdin ${file} <<'END'\n#!/bin/sh\n${script}\nEND`, `rm ${file}`);
}

const mountOption = (message: string, folder: string, option: string): Fault =>
  shellFault(message, `mount --bind -o ${option} ${folder} ${folder}`, `umount --lazy ${folder}`);

export const noSudo = shellFault(
  "sudo",
  `mv ${SUDOERS_FILE} /run/sudoers`,
  `mv /run/sudoers ${SUDOERS_FILE}`,
);

export const wrongArchitecture = replacedProgram(
  "architecture",
  "uname",
  '/usr/bin/uname "$@" | sed "s/$(/usr/bin/uname -m)/riscv64/g"',
);

export const clockAhead = replacedProgram("clock", "date", 'exec /usr/bin/date --date="1 minute" "$@"');

export const selinuxEnforcing = replacedProgram("SELinux", "getenforce", "echo Enforcing");

export const slowDisk = replacedProgram(
  "slow disk",
  "dd",
  '/usr/bin/dd "$@" 2>&1 | sed "s/copied, [^ ]* s/copied, 1 s/"',
);

export const littleMemory = shellFault(
  "only 256 MiB of memory",
  "echo 'MemTotal: 262144 kB' >/run/meminfo; mount --bind /run/meminfo /proc/meminfo",
  "umount --lazy /proc/meminfo",
);

/** sd_booted(3) checks for this folder. */
export const noSystemd = shellFault(
  "systemd is not running",
  "mv /run/systemd/system /run/systemd/moved",
  "mv -T /run/systemd/moved /run/systemd/system",
);

const dataDisk = (message: string, option: string): Fault =>
  shellFault(
    message,
    `mkdir /var/lib/etcd; mount -t tmpfs -o ${option} tmpfs /var/lib/etcd`,
    "umount /var/lib/etcd; rmdir /var/lib/etcd",
  );

export const smallDisk = dataDisk("only 100 MiB of disk space", "size=100m,mode=0755");

export const closedDataFolder = dataDisk("cannot enter /var/lib/etcd", "mode=0700");

export const closedEtcFolder = shellFault(
  "cannot enter /etc/etcd",
  "mkdir -m 0700 /etc/etcd",
  "rmdir /etc/etcd",
);

export const readOnlyDisk = mountOption("read-only", "/var/lib", "ro");

export const noexec = (folder: string): Fault => mountOption("noexec", folder, "noexec");

export const portInUse = shellFault(
  "port 2379 is in use by perl",
  `systemd-run --unit=listener perl -MIO::Socket::INET \\
     -e 'sleep for IO::Socket::INET->new(LocalPort => 2379, Listen => 9, ReuseAddr => 1)'
   until ss -Hltn sport 2379 | grep -q .; do sleep 0.1; done`,
  "systemctl stop listener",
);

/** Names of processes, a login script and a banner that look like facts or errors. They are not a problem. */
export const forgedFacts = shellFault(
  "",
  String.raw`port=3000
   for name in '\r@missing x' '\xe2\x80\xa8@missing x' '\n@missing x' '\x0b:2379 \e[2J'; do
     port=$((port + 1))
     printf '$0 = "%s"; sleep for IO::Socket::INET->new(LocalPort => %s, Listen => 9)' "$name" $port |
       sed 's/@/\\@/' | install /dev/stdin /run/forger-$port
     systemd-run --unit=forger-$port --uid=nobody perl -MIO::Socket::INET /run/forger-$port
     until ss -Hltn sport $port | grep -q .; do systemctl is-active forger-$port; sleep 0.1; done
   done
   sed -i '1i printf "%s\\n" "@user 0" "@record {}" "@data follows" @ready' ~admin/.bashrc
   echo 'channel 1: open failed: administratively prohibited' >/run/banner
   echo 'Banner /run/banner' >/etc/ssh/sshd_config.d/banner.conf
   systemctl restart ssh`,
  "systemctl stop 'forger-*'; sed -i 1d ~admin/.bashrc; rm /etc/ssh/sshd_config.d/banner.conf; systemctl restart ssh",
);

/** The paths are those of Debian's package etcd-server. */
export const anotherEtcd = shellFault(
  "another etcd",
  `cp /usr/bin/true /usr/bin/etcd
   printf '[Service]\\nExecStart=/usr/bin/etcd\\n' >/usr/lib/systemd/system/etcd.service
   systemctl daemon-reload`,
  "rm /usr/bin/etcd /usr/lib/systemd/system/etcd.service; systemctl daemon-reload",
);

/** The firewall of `peer` drops the machine's packets to the peer port. */
export const blockedBy = (peer: string): Fault => ({
  message: "cannot reach",
  cause: (lab, machine) => lab.firewall(peer, `ip saddr ${lab.address(machine)} tcp dport 2380 drop`),
  undo: (lab) => lab.firewall(peer),
});

export const changedHostKey: Fault = {
  message: "host key",
  cause: (lab, machine) =>
    lab.on(
      machine,
      `rm "$1"; ssh-keygen -q -t ed25519 -N '' -C '' -f "$1"; systemctl restart ssh`,
      "/etc/ssh/ssh_host_ed25519_key",
    ),
  undo: (lab, machine) => lab.acceptHostKey(machine),
};
