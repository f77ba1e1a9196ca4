import { createHash } from "node:crypto";
import {
  bucketName,
  joinedKey,
  memberPrefix,
  PROGRAM_PREFIX,
  replyKeys,
  RESTORE_KEYS,
  RESTORE_POLL_SECONDS,
  tarballKey,
  tarballRequest,
} from "../cluster/bucket";
import { hasManagedPki, type AwsCluster } from "../cluster/cluster";
import { MEMBER_TLS_FILES } from "../cluster/pki-layout";
import { renderBackupFiles } from "./backup-files";
import { MACHINE, type MachineFile } from "./machine-layout";
import { pythonText, quoteValue } from "./quoting";
import { programFile, renderTemplate, textFile, unitFile } from "./template";

/**
 * A script, systemd unit or checksum list that EC2 instances download from the cluster's S3 bucket, because user data
 * is limited to 16 KiB.
 */
interface Program extends MachineFile {
  readonly name: string;
  /** S3 object key from which EC2 instances download this file. */
  readonly key: string;
  /** Checksum of the content, as 64 hexadecimal digits. */
  readonly sha256: string;
}

let rendered: readonly Program[] | undefined;

/**
 * Returns the scripts and systemd units that Terraform uploads to S3, for instances to download at their first boot.
 * The last entry is a file with the checksums of the preceding ones.
 */
export function programs(): readonly Program[] {
  // The content is the same for all clusters.
  return (rendered ??= renderPrograms());
}

function renderPrograms(): Program[] {
  // Placeholders for Python's f-strings: the programs read both values from the env file.
  const member = { name: "{NAME}" };
  const cluster = { etcd: { initialClusterToken: "{TOKEN}" } };
  const joined = pythonText(joinedKey(cluster, member));
  const allJoinedKeys = pythonText(joinedKey(cluster, { name: "*" }));

  // Downloads the member's files from the bucket, and records there that the member has joined.
  const sync = renderTemplate("scripts/etcd-sync.py", {
    tlsFiles: MEMBER_TLS_FILES,
    python: { memberPrefix: pythonText(memberPrefix(member)), joinedKey: joined },
  });
  // Decides before each start whether etcd starts a new cluster or joins the existing one.
  const join = renderTemplate("scripts/etcd-join.py", { python: { joinedKey: joined, allJoinedKeys } });
  const restore = renderTemplate("scripts/etcd-restore.py", {
    keys: RESTORE_KEYS,
    replies: replyKeys(member),
    pollSeconds: RESTORE_POLL_SECONDS,
  });

  const files = [
    programFile(MACHINE.syncProgram, sync),
    programFile(MACHINE.joinProgram, join),
    programFile(MACHINE.installScript, renderTemplate("scripts/etcd-install.sh")),
    programFile(MACHINE.dataVolumeScript, renderDataVolumeScript()),
    unitFile("etcd-data-volume.service"),
    unitFile(MACHINE.mountUnit),
    ...renderBackupFiles("bucket"),
    programFile(MACHINE.restoreProgram, restore),
    unitFile("etcd-restore.service"),
  ].map(asProgram);

  // EC2 instances verify their downloads against this list, whose own hash is in their user data.
  const checksums = files.map(({ sha256, name }) => `${sha256}  ${name}\n`).join("");
  return [...files, asProgram(textFile(MACHINE.checksumFile, checksums))];
}

function asProgram(file: MachineFile): Program {
  const name = file.path.slice(file.path.lastIndexOf("/") + 1);
  const sha256 = createHash("sha256").update(file.content).digest("hex");
  return { ...file, name, key: `${PROGRAM_PREFIX}${name}`, sha256 };
}

/**
 * Renders the script that waits for the EBS data volume, formats it if it is blank, and creates the device symlink that
 * systemd mounts.
 *
 * @param deadlineSeconds how long to wait for the volume to be attached. Terraform needs only seconds; the default
 * leaves time to attach it manually.
 */
export function renderDataVolumeScript(deadlineSeconds = 600): string {
  return renderTemplate("scripts/etcd-data-volume.sh", { deadlineSeconds });
}

interface SetupOptions {
  /**
   * How long the first-boot script retries steps that need the network. They can fail at first, because a new IAM role
   * takes seconds to work, and a new NAT gateway a minute.
   *
   * @default 600
   */
  readonly deadlineSeconds?: number;
  /** Seconds that the first-boot script waits before it retries a failed step. @default 5 */
  readonly pauseSeconds?: number;
}

/**
 * Renders the script for an instance's first boot. It downloads helper scripts, TLS keys and etcd, mounts the data
 * volume, and starts etcd.
 */
export function renderSetupScript(
  cluster: AwsCluster,
  { deadlineSeconds = 600, pauseSeconds = 5 }: SetupOptions = {},
): string {
  const { packages, runcmd } = cluster.aws.cloudInit;
  return renderTemplate("scripts/etcd-setup.sh", {
    programPrefix: PROGRAM_PREFIX,
    checksums: programs().at(-1),
    installArguments: installArguments(cluster),
    runsAdditions: packages.length + runcmd.length > 0,
    takesBackups: cluster.etcd.backup !== undefined,
    fetchesKeys: hasManagedPki(cluster),
    deadlineSeconds,
    pauseSeconds,
  });
}

/**
 * Returns the shell-quoted arguments of the `etcd-install` script: the etcd tarball's S3 key or URL, and its SHA-256.
 */
export function installArguments(cluster: AwsCluster): string {
  const { url, sha256 } = tarballRequest(cluster);
  const from = cluster.etcd.source === "bucket" ? tarballKey(cluster) : url;
  return [from, sha256].map(quoteValue).join(" ");
}

/**
 * Placeholder for the AWS account ID in the S3 bucket name; a script on the EC2 instance fills it in. It is uppercase
 * so that it cannot clash with the rest of the bucket name.
 */
const ACCOUNT = "ACCOUNT";

/**
 * Renders the Python script with which instances read, write and list objects in the cluster's S3 bucket. It needs only
 * the standard library.
 */
export function renderBucketProgram(cluster: AwsCluster): string {
  const { region } = cluster.aws;
  return renderTemplate("scripts/etcd-bucket.py", {
    python: { region: pythonText(region), bucket: pythonText(bucketName(cluster, ACCOUNT)) },
    // https://docs.aws.amazon.com/general/latest/gr/s3.html
    dnsSuffix: dnsSuffix(region),
  });
}

function dnsSuffix(region: string): string {
  if (region.startsWith("cn-")) return "amazonaws.com.cn";
  return region.startsWith("eusc-") ? "amazonaws.eu" : "amazonaws.com";
}
