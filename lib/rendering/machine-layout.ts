import { DEFAULT_DATA_DIR } from "../cluster/cluster";
import { MACHINE_TLS_FOLDER } from "../cluster/pki-layout";

const MOUNT_POINT = DEFAULT_DATA_DIR;
const PROGRAM_FOLDER = "/usr/local/sbin";

/** Returns the paths of a member's data under `folder`, e.g. `/var/lib/etcd/data` for `/var/lib/etcd`. */
export const dataPaths = (folder: string) => ({
  /** Parent folder of etcd's data directory. On AWS, the EBS data volume is mounted here. */
  mountPoint: folder,
  /** etcd's data directory. It is a subfolder, because the mount point contains `lost+found` and belongs to root. */
  dataDir: `${folder}/data`,
  /** Path prefix of folders with data that the member no longer uses. */
  oldDataPrefix: `${folder}/old-data-`,
});

/**
 * File paths, device names and other fixed names on a member's machine. Every template for a generated script or
 * configuration file can use them.
 */
export const MACHINE = {
  /**
   * Name under which the data volume is attached (`aws_volume_attachment.device_name`).
   * @see https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/device_naming.html
   */
  deviceName: "/dev/sdf",
  /** Device name of the EBS data volume on instance types that use Xen. */
  xenDeviceName: "/dev/xvdf",
  /** File with the ID of the member's data volume. */
  dataVolumeIdFile: "/etc/etcd/data-volume",
  /** Stable symlink to the data volume's block device, whose own name can change at each boot. */
  dataVolumeLink: "/run/etcd/data-volume",
  // The SSH target overrides these paths with those under `etcd.dataDir`.
  ...dataPaths(MOUNT_POINT),
  /** The unit that mounts the data volume. systemd derives this name from the mount point. */
  mountUnit: "var-lib-etcd.mount",
  /** Marker file that shows that the member has joined the cluster at least once. AWS only. */
  bootstrappedMarker: `${MOUNT_POINT}/bootstrapped`,
  /** Marker file that makes a voting member that lost its data rejoin as a voter, not as a learner. AWS only. */
  voterMarker: `${MOUNT_POINT}/rejoining-as-voter`,
  /** Marker file that keeps etcd from starting while a restore replaces its data. AWS only. */
  stoppedMarker: `${MOUNT_POINT}/restoring`,
  /**
   * Marker file that distinguishes a machine that has run etcd from a new one. On AWS, it is created just before etcd
   * first starts. Over SSH, it is written once etcd is ready, and contains etcd's version.
   */
  startedMarker: "/etc/etcd/started",
  /** Marker file that shows that the setup has checked the agent of Session Manager on this instance. AWS only. */
  agentCheckedMarker: "/etc/etcd/agent-checked",
  /** File that records which cluster the machine belongs to, and its members. SSH target only. */
  recordFile: "/etc/etcd/cdktf-etcd.json",
  /** File with the release and checksum of the installed etcd. SSH target only. */
  releaseFile: "/etc/etcd/release",
  /** File with the mount point of the disk on which the member last started. SSH target only. */
  mountFile: "/etc/etcd/data-mount",
  /** File that exists if `up` has created the user `etcd`. SSH target only. */
  ownUserMarker: "/etc/etcd/created-user",
  /** Marker file that lets etcd start once with an empty data directory. A reboot deletes the file. SSH target only. */
  firstStartFile: "/run/etcd-first-start",
  checkDataScript: `${PROGRAM_FOLDER}/etcd-check-data`,
  binFolder: "/usr/local/bin",
  /** Folder that holds the next etcd release until the member restarts. SSH target only. */
  stageFolder: "/usr/local/bin/.etcd-next",
  envFile: "/etc/etcd/etcd.env",
  /** Env file with the extra settings for joining an existing cluster. It is empty if the member is not joining. */
  joinEnvFile: "/run/etcd/join.env",
  /** Env file that overrides settings for one start. It is deleted when etcd stops. */
  onceEnvFile: "/run/etcd-once.env",
  /**
   * Regular expression (JavaScript or `sed -E`) for the env file setting that enables etcd's initial corruption check.
   */
  corruptCheckPattern: "(INITIAL_CORRUPT_CHECK|InitialCorruptCheck)=true",
  tlsFolder: MACHINE_TLS_FOLDER,
  setupUnit: "etcd-setup.service",
  /** Path of etcdctl, which is installed from the tarball, beside etcd. */
  etcdctl: "/usr/local/bin/etcdctl",
  etcdutl: "/usr/local/bin/etcdutl",
  unitFolder: "/etc/systemd/system",
  programFolder: PROGRAM_FOLDER,
  /**
   * File with the checksums of the scripts and systemd units that an instance downloads from S3. The file is downloaded
   * with them, and verified against a checksum in the user data.
   */
  checksumFile: "/etc/etcd/programs.sha256",
  setupScript: `${PROGRAM_FOLDER}/etcd-setup`,
  additionsScript: `${PROGRAM_FOLDER}/etcd-additions`,
  installScript: `${PROGRAM_FOLDER}/etcd-install`,
  dataVolumeScript: `${PROGRAM_FOLDER}/etcd-data-volume`,
  bucketProgram: `${PROGRAM_FOLDER}/etcd-bucket`,
  /** Last line that `etcd-bucket list` prints if S3 has not returned all keys. */
  truncatedLine: "<truncated>",
  syncProgram: `${PROGRAM_FOLDER}/etcd-sync`,
  joinProgram: `${PROGRAM_FOLDER}/etcd-join`,
  backupProgram: `${PROGRAM_FOLDER}/etcd-backup`,
  copyProgram: `${PROGRAM_FOLDER}/etcd-backup-copy`,
  /** Folder in which `etcd-backup-copy.service` records the result of copying backups (its `StateDirectory`). */
  copyStateFolder: "/var/lib/etcd-backup-copy",
  restoreProgram: `${PROGRAM_FOLDER}/etcd-restore`,
} as const;

/** A generated file to install on a member's machine, owned by root. */
export interface MachineFile {
  readonly path: string;
  readonly content: string;
  /** File permissions in octal, e.g. `0644`. */
  readonly mode: string;
}
