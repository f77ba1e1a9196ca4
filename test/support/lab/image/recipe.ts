/** Packages of the root file system for the test machines. */

/** The Debian release of the image `debian-13`. */
export const SUITE = "trixie";

/**
 * The packages of Debian's EC2 image that are needed for the boot and our user data. Essential packages are always
 * included. https://salsa.debian.org/cloud-team/debian-cloud-images
 *
 * Left out, although the real image has them:
 * - netplan.io: it identifies NICs by their permanent MAC address, which a veth does not have. cloud-init configures
 *   networkd directly.
 * - udev: containers get no events from the kernel. cloud-init would try to reload its rules, and fail.
 */
const PACKAGES = {
  "systemd-sysv": "systemd as process 1",
  "systemd-resolved": "name resolution, as in the real image",
  "libnss-resolve": "programs ask resolved, not the file resolv.conf",
  "libnss-myhostname": "a machine knows its own name without DNS",
  dbus: "resolved, networkd and logind are asked through it",
  "cloud-init": "reads the user data",
  iproute2: "cloud-init sets up the network with it, and does so only where it is",
  python3: "etcd-bucket, etcd-join and etcd-sync are written in it",
  "systemd-timesyncd": "sets the clock; cloud-init configures it, but it does not start in containers",
  "ca-certificates": "etcd-bucket checks S3's certificate",
  curl: "etcd-install fetches a tarball that is not in the bucket",
  e2fsprogs: "mkfs.ext4 and e2fsck of the data volume",
  "openssh-server": "the ssh target logs in through it",
  sudo: "the ssh target becomes root with it",
} as const satisfies Readonly<Record<string, string>>;

/** Files that are not needed, such as documentation. */
const NOT_UNPACKED = ["doc", "i18n", "info", "locale", "man"].map((name) => `/usr/share/${name}/*`);

/** Arguments of mmdebstrap(1) besides target and mirror. */
export const MMDEBSTRAP_OPTIONS: readonly string[] = [
  "--mode=root",
  "--format=directory",
  // Essential packages, apt, and packages with priority "required".
  "--variant=minbase",
  `--include=${Object.keys(PACKAGES).join(",")}`,
  '--aptopt=APT::Install-Recommends "false"',
  // Syncing files is not necessary, because an interrupted build is discarded.
  "--dpkgopt=force-unsafe-io",
  ...NOT_UNPACKED.map((path) => `--dpkgopt=path-exclude=${path}`),
];
