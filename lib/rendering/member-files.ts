import { RELEASE_PREFIX } from "../cluster/bucket";
import {
  hasManagedPki,
  tlsFilesOf,
  type AwsCluster,
  type CloudInit,
  type Cluster,
  type Member,
  type SshCluster,
} from "../cluster/cluster";
import { DefinitionError, type ValidationIssue } from "../common/errors";
import { backupFolderOf, renderBackupFiles } from "./backup-files";
import { renderEnvFile, type EnvFileOptions } from "./env-file";
import { dataPaths, MACHINE, type MachineFile } from "./machine-layout";
import { programs, renderBucketProgram, renderSetupScript } from "./programs";
import { escapeUnitValue, quoteValue, refuseUnwritable } from "./quoting";
import { programFile, renderTemplate, textFile, unitFile } from "./template";

/**
 * EC2's size limit for user data, before base64 encoding.
 *
 * @see https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-add-user-data.html
 */
export const USER_DATA_LIMIT_BYTES = 16_384;

/**
 * Regular expressions with which `terraform plan` reads values, e.g. the etcd version, from a deployed EC2 instance's
 * user data. They must also match user data from earlier cdktf-etcd versions, or safety checks are silently skipped.
 */
export const USER_DATA_PATTERNS = {
  // Each pattern must have exactly one capture group, which holds the value.
  peerScheme: "ETCD_INITIAL_ADVERTISE_PEER_URLS=(https?)://",
  release: "etcd-v([0-9.]+)-linux-",
  /** Regex that captures the etcd tarball's S3 key from EC2 user data. No match if etcd is downloaded from a URL. */
  tarballKey: `etcd-install (${RELEASE_PREFIX}[^ ]+)`,
} as const;

/**
 * Renders the user data of a member (`#cloud-config`). It contains no CDKTF tokens, and is the same at each synthesis.
 *
 * @throws DefinitionError if a value cannot be written safely, or if the text is larger than
 * {@link USER_DATA_LIMIT_BYTES}
 */
export function renderUserData(cluster: AwsCluster, member: Member): string {
  const userData = renderTemplate("cloud-config.yaml", {
    clusterName: cluster.name,
    memberName: member.name,
    needsTimeServer: needsTimeServer(cluster),
    files: renderUserDataFiles(cluster, member).map((file) => ({
      ...file,
      permissions: file.mode !== "0644" && file.mode,
    })),
  });

  const excessBytes = Buffer.byteLength(userData) - USER_DATA_LIMIT_BYTES;
  if (excessBytes > 0) throw new DefinitionError([tooLarge(cluster, member, excessBytes)]);
  return userData;
}

function tooLarge({ aws }: AwsCluster, member: Member, excessBytes: number): ValidationIssue {
  const excess = `${excessBytes} bytes too large (EC2 allows ${USER_DATA_LIMIT_BYTES})`;
  if (renderAdditions(aws.cloudInit).length > 0) {
    return {
      path: "aws.cloudInit",
      message: `does not fit: the user data of ${member.name} is ${excess}`,
      remedy: "shorten the additions: put large files into a package or an AMI, or download them in runcmd",
    };
  }

  return {
    path: `members.${member.name}`,
    message: `user data is ${excess}`,
    remedy: "use shorter member names, file paths and lists, e.g. of cipher suites",
  };
}

/** Whether user data must switch the EC2 instance from internet NTP servers to the Amazon Time Sync Service. */
function needsTimeServer({ aws: { image, amiId } }: AwsCluster): boolean {
  // Amazon Linux already uses the service, and custom AMIs are expected to.
  return amiId === undefined && image !== "amazon-linux-2023";
}

/**
 * Renders all generated files of a member on AWS: those in its user data, and those that it downloads from S3.
 *
 * @throws DefinitionError with each value that cannot be written safely
 */
export function renderMemberFiles(cluster: AwsCluster, member: Member): MachineFile[] {
  return [...renderUserDataFiles(cluster, member), ...programs()];
}

/** Renders the files embedded in a member's EC2 user data, such as etcd.env, systemd units and the setup script. */
export function renderUserDataFiles(cluster: AwsCluster, member: Member): MachineFile[] {
  const { name, etcd, aws } = cluster;
  refuseUnwritable([
    ["name", name],
    ["etcd.release", etcd.release],
    ["etcd.downloadBaseUrl", etcd.downloadBaseUrl],
    ["etcd.initialClusterToken", etcd.initialClusterToken],
    ["aws.region", aws.region],
    ["aws.bucket.name", aws.bucket.name ?? ""],
  ]);

  const clientUrls = cluster.members.map(({ clientUrl }) => escapeUnitValue(clientUrl));
  const envFile = renderEnvFile(cluster, member, { release: etcd.release, dataDir: MACHINE.dataDir });
  return [
    textFile(MACHINE.envFile, envFile),
    unitFile("etcd.service", { clusterName: escapeUnitValue(name), isAws: true, clientUrls }),
    unitFile("etcd-sync.service", { fetchesKeys: hasManagedPki(cluster) }),
    unitFile("etcd-sync.timer"),
    unitFile(MACHINE.setupUnit),
    programFile(MACHINE.setupScript, renderSetupScript(cluster)),
    programFile(MACHINE.bucketProgram, renderBucketProgram(cluster)),
    renderEtcdctlProfile(cluster, member),
    ...renderAdditions(aws.cloudInit),
  ];
}

/**
 * Renders the user's additions from `aws.cloudInit`: their `write_files`, and a script and systemd unit that install
 * `packages` and run `runcmd`.
 */
export function renderAdditions({ write_files: files, packages, runcmd }: CloudInit): MachineFile[] {
  const userFiles = files.map(({ path, content, permissions }) => ({ path, content, mode: permissions }));
  if (packages.length + runcmd.length === 0) return userFiles;

  const script = renderTemplate("scripts/etcd-additions.sh", {
    packages: packages.join(" "),
    commands: runcmd,
  });
  return [unitFile("etcd-additions.service"), programFile(MACHINE.additionsScript, script), ...userFiles];
}

/** Renders the env file, scripts and systemd units that `up` copies to a member's machine over SSH. */
export function renderSshFiles(
  cluster: SshCluster,
  member: Member,
  options: Pick<EnvFileOptions, "existingCluster" | "resolved"> = {},
): MachineFile[] {
  const { name, etcd } = cluster;
  const paths = dataPaths(cluster.dataDir);
  const envOptions = { ...options, release: etcd.release, dataDir: paths.dataDir };

  return [
    textFile(MACHINE.envFile, renderEnvFile(cluster, member, envOptions)),
    programFile(MACHINE.checkDataScript, renderTemplate("scripts/etcd-check-data.sh", paths)),
    unitFile("etcd.service", { ...paths, clusterName: name, isAws: false }),
    ...renderBackupFiles(backupFolderOf(cluster), cluster.dataDir),
    renderEtcdctlProfile(cluster, member),
  ];
}

/**
 * Renders `/etc/profile.d/etcdctl.sh`, which sets `ETCDCTL_*` variables so that etcdctl connects to the local member.
 */
function renderEtcdctlProfile({ tls }: Pick<Cluster, "tls">, member: Member): MachineFile {
  const variables = [["ETCDCTL_ENDPOINTS", member.clientUrl]];
  if (tls !== undefined) {
    const { caFile, certFile, keyFile } = tlsFilesOf(tls.client, member.name);
    variables.push(["ETCDCTL_CACERT", caFile], ["ETCDCTL_CERT", certFile], ["ETCDCTL_KEY", keyFile]);
  }

  const profile = renderTemplate("etcdctl-profile.sh", {
    tls: tls !== undefined,
    variables: variables.map(([name, value = ""]) => ({ name, value: quoteValue(value) })),
  });
  return textFile("/etc/profile.d/etcdctl.sh", profile);
}
