import { randomBytes } from "node:crypto";
import { rm, stat, statfs, writeFile } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { ExternalError } from "../../../common/errors";
import { getVersion } from "../../../common/etcd-version";
import { reasonOf } from "../../../common/messages";
import { hasData, memberFolder } from "./member-folder";
import { findPortHolder, listenProblem, type PortHolder } from "./port-holder";
import { procLink } from "../../../common/process-identity";
import { readRecord, runningMembers, type ProcessRecord } from "./record";

/**
 * etcd preallocates 64 MB for each segment of the write-ahead log, and creates the next one in advance:
 * `SegmentSizeBytes` in https://github.com/etcd-io/etcd/blob/v3.5.16/server/wal/wal.go
 */
const MIN_FREE_BYTES_PER_MEMBER = 200 * 1024 * 1024;

const VERSION_TIMEOUT_MS = 1000;

export interface PreflightMember {
  readonly memberName: string;
  /** URLs on which the member will listen, for clients, peers and metrics. */
  readonly listenUrls: readonly string[];
}

export interface PreflightOptions {
  readonly stateDir: string;
  readonly members: readonly PreflightMember[];
  /** Free disk space for each member without data. @default 209715200 (200 MiB) */
  readonly minFreeBytesPerMember?: number;
}

/**
 * Checks that all members can start.
 *
 * @throws ExternalError with all problems
 */
export async function preflight(options: PreflightOptions): Promise<void> {
  const folderProblem = await stateDirProblem(options);
  const portProblems = await Promise.all(options.members.map((member) => portProblemsOf(member, options)));
  const problems = [...(folderProblem === undefined ? [] : [folderProblem.message]), ...portProblems.flat()];
  if (problems.length === 0) return;
  const remedies = folderProblem === undefined ? [] : [folderProblem.remedy];
  if (portProblems.flat().length > 0)
    remedies.push("free the ports, or set others in the definition (local.clientPort, local.peerPort)");
  throw new ExternalError(
    ["the members cannot start:", ...problems.map((problem) => `  - ${problem}`)].join("\n"),
    { remedy: [...remedies, "no member was started"].join("\n") },
  );
}

async function stateDirProblem(
  options: PreflightOptions,
): Promise<{ readonly message: string; readonly remedy: string } | undefined> {
  const folder = await nearestExisting(resolve(options.stateDir));
  const probe = join(folder, `.cdktf-etcd-${randomBytes(4).toString("hex")}`);
  try {
    await writeFile(probe, "");
  } catch (error) {
    return {
      message: `${options.stateDir} is not writable: ${reasonOf(error)}`,
      remedy: "run the command in a folder that you can write to",
    };
  } finally {
    await rm(probe, { force: true }).catch(() => undefined);
  }
  const fresh = options.members.filter(
    (member) => !hasData(memberFolder(options.stateDir, member.memberName)),
  );
  const needed = fresh.length * (options.minFreeBytesPerMember ?? MIN_FREE_BYTES_PER_MEMBER);
  const { bavail, bsize } = await statfs(folder);
  const free = bavail * bsize;
  if (free >= needed) return undefined;
  return {
    message: `${options.stateDir} has ${mebibytes(free)} MiB of free disk space, but needs ${mebibytes(needed)} MiB`,
    remedy: "free some disk space, or run the command in a folder on another disk",
  };
}

async function nearestExisting(folder: string): Promise<string> {
  const isFolder = await stat(folder).then(
    (info) => info.isDirectory(),
    () => false,
  );
  return isFolder || dirname(folder) === folder ? folder : nearestExisting(dirname(folder));
}

async function portProblemsOf(member: PreflightMember, options: PreflightOptions): Promise<string[]> {
  const problems: string[] = [];
  for (const listenUrl of new Set(member.listenUrls)) {
    const url = new URL(listenUrl);
    const port = Number(url.port);
    const code = await listenProblem(url.hostname, port);
    const subject = `${member.memberName}: ${url.host}`;
    if (code === undefined) continue;
    if (code === "EADDRINUSE") {
      const holder = await foreignHolder(member, url.hostname, port, options);
      if (holder !== undefined) problems.push(`${subject} is in use by ${holder}`);
    } else if (code === "EADDRNOTAVAIL") problems.push(`${subject} is not an address of this machine`);
    else if (code === "EACCES") problems.push(`${subject}: no permission to listen on port ${port}`);
    else problems.push(`${subject}: cannot listen (${code})`);
  }
  return problems;
}

/** Describes the process that uses the port; undefined if it is the member itself. */
async function foreignHolder(
  member: PreflightMember,
  host: string,
  port: number,
  { stateDir }: PreflightOptions,
): Promise<string | undefined> {
  const holder = findPortHolder(host, port);
  const own = readRecord(memberFolder(stateDir, member.memberName));
  if (own.kind === "running" && holds(own.record, holder)) return undefined;
  // Another member of the cluster stops before this one starts.
  if (runningMembers(stateDir).some(({ pid }) => pid === holder?.pid)) return undefined;
  const pid = holder === undefined ? "" : ` (pid ${holder.pid})`;
  const neighbor = memberOfOtherCluster(holder?.pid);
  if (neighbor !== undefined) return `${neighbor}${pid}`;
  const { release } = await getVersion({ host, port }, VERSION_TIMEOUT_MS);
  if (release !== undefined) return `etcd ${release} of another cluster${pid}`;
  const program = basename(holder?.command?.split(" ")[0] ?? "");
  return `${program === "" ? "another program" : program}${pid}`;
}

/** A member of another cluster, in this project or another one: each member runs in its own folder. */
function memberOfOtherCluster(pid: number | undefined): string | undefined {
  const folder = procLink(`${pid}/cwd`) ?? "";
  const [, project, cluster, member] =
    /^(.+?)(?:\/\.cdktf-etcd)?\/([^/]+)\/members\/([^/]+)$/.exec(folder) ?? [];
  return member && `${member} of the cluster ${cluster} in ${project}`;
}

// On other systems than Linux, the holder of a port is unknown. It is then most likely the member itself.
function holds(record: ProcessRecord, holder: PortHolder | undefined): boolean {
  return holder === undefined ? process.platform !== "linux" : holder.pid === record.pid;
}

function mebibytes(bytes: number): number {
  return Math.floor(bytes / (1024 * 1024));
}
