import { createHash } from "node:crypto";
import {
  bucketName,
  joinedKey,
  MEMBER_TLS_FILES,
  memberPrefix,
  PROGRAM_PREFIX,
  replyKeys,
  RESTORE_KEYS,
  RESTORE_POLL_SECONDS,
  tarballKey,
} from "../cluster/bucket";
import { hasManagedPki, type AwsCluster } from "../cluster/cluster";
import { tarballName, tarballUrl } from "../cluster/etcd-release";
import { DefinitionError } from "../common/errors";
import { renderBackupFiles } from "./backup-files";
import { MACHINE, type MachineFile } from "./machine-layout";
import { pythonText, quoteValue } from "./quoting";
import { programFile, renderTemplate, unitFile } from "./template";

/**
 * A program or unit that machines download from the cluster's bucket, because user data is limited to 16 KiB. It is the
 * same for all clusters; user data has its checksum.
 */
export interface Program extends MachineFile {
  readonly name: string;
  /** Key in the bucket. */
  readonly key: string;
  /** 64 hexadecimal digits. */
  readonly sha256: string;
}

/** The programs that Terraform uploads before the first machine starts. */
export function programs(): Program[] {
  // Placeholders for Python's f-strings: the programs read both values from the env file.
  const member = { name: "{NAME}" };
  const cluster = { etcd: { initialClusterToken: "{TOKEN}" } };
  const joined = pythonText(joinedKey(cluster, member));
  const allJoinedKeys = pythonText(joinedKey(cluster, { name: "*" }));
  return [
    // Downloads the member's files from the bucket, and records there that the member has joined.
    programFile(
      MACHINE.syncProgram,
      renderTemplate("scripts/etcd-sync.py", {
        tlsFiles: MEMBER_TLS_FILES,
        python: { memberPrefix: pythonText(memberPrefix(member)), joinedKey: joined },
      }),
    ),
    // Decides before each start whether etcd starts a new cluster or joins the existing one.
    programFile(
      MACHINE.joinProgram,
      renderTemplate("scripts/etcd-join.py", { python: { joinedKey: joined, allJoinedKeys } }),
    ),
    programFile(MACHINE.dataVolumeScript, renderDataVolumeScript()),
    ...renderBackupFiles("bucket"),
    programFile(
      MACHINE.restoreProgram,
      renderTemplate("scripts/etcd-restore.py", {
        keys: RESTORE_KEYS,
        replies: replyKeys(member),
        pollSeconds: RESTORE_POLL_SECONDS,
      }),
    ),
    unitFile("etcd-restore.service"),
  ].map(asProgram);
}

function asProgram(file: MachineFile): Program {
  const name = file.path.slice(file.path.lastIndexOf("/") + 1);
  const sha256 = createHash("sha256").update(file.content).digest("hex");
  return { ...file, name, key: `${PROGRAM_PREFIX}${name}`, sha256 };
}

/**
 * Waits for the data volume, formats it if it is blank, and creates a link for the mount unit.
 *
 * @param deadlineSeconds limit for attaching the volume. Terraform takes some seconds; this leaves time to attach it
 *   manually.
 */
export function renderDataVolumeScript(deadlineSeconds = 600): string {
  return renderTemplate("scripts/etcd-data-volume.sh", { deadlineSeconds });
}

/** Input of `sha256sum --check`. */
export function renderChecksums(): string {
  return programs()
    .map(({ sha256, name }) => `${sha256}  ${name}\n`)
    .join("");
}

interface SetupOptions {
  /**
   * Limit for steps that need the network. A new IAM role works after some seconds, a NAT gateway after a minute.
   * @default 600
   */
  readonly deadlineSeconds?: number;
  /** Seconds between two attempts. @default 5 */
  readonly pauseSeconds?: number;
}

/** Runs at the first boot: downloads programs, keys and etcd, mounts the data volume, and starts etcd. */
export function renderSetupScript(
  cluster: Pick<AwsCluster, "tls" | "etcd">,
  { deadlineSeconds = 600, pauseSeconds = 5 }: SetupOptions = {},
): string {
  return renderTemplate("scripts/etcd-setup.sh", {
    programPrefix: PROGRAM_PREFIX,
    takesBackups: cluster.etcd.backup !== undefined,
    fetchesKeys: hasManagedPki(cluster),
    deadlineSeconds,
    pauseSeconds,
  });
}

/**
 * Downloads, checks and installs etcd.
 *
 * @throws DefinitionError if the sha256 of the tarball is unknown
 */
export function renderInstallScript(cluster: AwsCluster): string {
  const { release, downloadBaseUrl, source } = cluster.etcd;
  const { architecture } = cluster.aws;
  const tarball = tarballName(release, architecture);
  const sha256 = cluster.etcd.sha256[architecture];
  if (sha256 === undefined) {
    throw new DefinitionError([
      {
        path: `etcd.sha256.${architecture}`,
        message: `is missing; it must be the sha256 of ${tarball}`,
        remedy: "copy it from the SHA256SUMS file of the release",
      },
    ]);
  }
  const url = tarballUrl(release, architecture, downloadBaseUrl);
  return renderTemplate("scripts/etcd-install.sh", {
    release,
    fromBucket: source === "bucket",
    quoted: {
      sha256: quoteValue(sha256),
      url: quoteValue(url),
      redirects: quoteValue(url.startsWith("https:") ? "=https" : "=http,https"),
      bucketKey: quoteValue(tarballKey(cluster)),
      folder: quoteValue(tarball.replace(/\.tar\.gz$/, "")),
    },
  });
}

/** Placeholder for the account ID, which the machine inserts. Names of buckets have no capital letters. */
const ACCOUNT = "ACCOUNT";

/** Reads, writes and lists objects in the cluster's bucket, with Python's standard library only. */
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
