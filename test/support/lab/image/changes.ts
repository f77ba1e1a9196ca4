import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { runProgram } from "../../../../lib/common/run-program";
import { writeMachineFile } from "./write-file";

/** A difference between Debian's packages and the image of the test machines. */
export interface ImageChange {
  readonly title: string;
  readonly why: string;
  apply(root: string): Promise<void>;
}

const CLOCK_TIMERS = [
  "apt-daily.timer",
  "apt-daily-upgrade.timer",
  "dpkg-db-backup.timer",
  "e2scrub_all.timer",
  "fstrim.timer",
] as const;

/** All changes, in the order in which they are applied. */
export const CHANGES: readonly ImageChange[] = [
  {
    title: "networkd sets up the network",
    why: "It does so in Debian's EC2 image; the package does not enable it.",
    apply: (root) => inImage(root, "systemctl", "enable", "systemd-networkd.service"),
  },
  {
    title: "no identity",
    why: "Each machine gets its ID at its first boot, and its name from the metadata.",
    apply: async (root) => {
      await rm(join(root, "var/lib/dbus/machine-id"), { force: true });
      // mmdebstrap copies the name of this machine.
      await rm(join(root, "etc/hostname"), { force: true });
      for (const path of ["etc/machine-id", "etc/hostname"]) await writeMachineFile(root, path, "");
    },
  },
  {
    title: "EC2 is the only data source",
    why: "As in Debian's EC2 image. With a single data source, ds-identify enables cloud-init without detecting the cloud.",
    apply: (root) => cloudConfig(root, "90_dpkg.cfg", "datasource_list: [ Ec2 ]"),
  },
  {
    title: "cloud-init detects AWS",
    why:
      "cloud-init detects EC2 by the firmware, which it does not read in containers, or by a file of Xen, which cannot be created there. " +
      "Without AWS, it would not require IMDSv2.",
    apply: emulateAws,
  },
  {
    title: "no LLMNR",
    why:
      "Saves up to 5 s of each boot: cloud-init resolves names before a DNS server is known, and resolved then sends single-word names to " +
      "its neighbors, which do not respond in a VPC. Debian's EC2 image has LLMNR enabled, so it probably has the same delay.",
    apply: (root) =>
      writeMachineFile(root, "etc/systemd/resolved.conf.d/no-llmnr.conf", "[Resolve]\nLLMNR=no\n"),
  },
  {
    title: "no sshd and no SSH host keys",
    why: "Creating keys takes time. Only the SSH lab needs sshd: it enables it, and gives each machine its own key.",
    apply: disableSshd,
  },
  {
    title: "no calendar timers",
    why: "Tests must not depend on the time of day.",
    apply: (root) => inImage(root, "systemctl", "mask", ...CLOCK_TIMERS),
  },
];

const EC2_DATA_SOURCE = "usr/lib/python3/dist-packages/cloudinit/sources/DataSourceEc2.py";
const XEN_UUID_FILE = '"/sys/hypervisor/uuid"';
const OWN_UUID_FILE = "etc/ec2-uuid";

async function emulateAws(root: string): Promise<void> {
  const file = join(root, EC2_DATA_SOURCE);
  const program = await readFile(file, "utf8");
  const parts = program.split(XEN_UUID_FILE);
  if (parts.length !== 2)
    throw new Error(
      `this cloud-init names ${XEN_UUID_FILE} ${parts.length - 1} times, not once, in ${EC2_DATA_SOURCE}: find out how it knows AWS now`,
    );
  await writeFile(file, parts.join(`"/${OWN_UUID_FILE}"`));
  await inImage(root, "python3", "-m", "compileall", "-q", `/${EC2_DATA_SOURCE}`);
  // UUIDs of EC2 instances start with ec2.
  await writeMachineFile(root, OWN_UUID_FILE, "ec2e1916-9099-7caf-fd21-012345abcdef\n");
}

async function disableSshd(root: string): Promise<void> {
  await cloudConfig(root, "91_no_ssh.cfg", "ssh_genkeytypes: []");
  const commands = [
    "rm /etc/ssh/ssh_host_*",
    "systemctl disable ssh.service",
    "systemctl mask sshd-keygen.service",
    // This generator would create sockets that start sshd.
    "mkdir -p /etc/systemd/system-generators",
    "ln -s /dev/null /etc/systemd/system-generators/systemd-ssh-generator",
  ];
  await inImage(root, "sh", "-ec", commands.join("\n"));
}

function cloudConfig(root: string, name: string, content: string): Promise<void> {
  return writeMachineFile(root, `etc/cloud/cloud.cfg.d/${name}`, `${content}\n`);
}

async function inImage(root: string, ...words: readonly string[]): Promise<void> {
  const { failure, stdout, stderr } = await runProgram("chroot", [root, ...words]);
  if (failure !== undefined) throw new Error(`${words.join(" ")}: ${failure}\n${stderr}${stdout}`);
}
