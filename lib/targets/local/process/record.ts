/** Records of the members' processes. */
import { readdirSync, readFileSync, rmSync } from "node:fs";
import * as z from "zod";
import { tryOrUndefined } from "../../../common/errors";
import { tryParseJson } from "../../../common/parse-json";
import { startTimeOf } from "../../../common/process-identity";
import { replaceFile } from "../../../common/replace-file";
import { memberFolder, membersFolder, type MemberFolder } from "./member-folder";

const recordSchema = z.object({
  member: z.string(),
  pid: z.int().positive(),
  /** Start time of the process as the operating system reports it, used to detect a reused PID; see `startTimeOf`. */
  startTime: z.string(),
  /** Path of the etcd binary that the process runs. */
  etcd: z.string(),
  release: z.string(),
  /** Hashes of the CA certificates that etcd loaded at startup, to detect a change of CA. See project/trust.ts. */
  trust: z.string(),
  /** When the process was started, in ISO 8601. */
  startedAt: z.string(),
  clientUrl: z.string(),
  peerUrl: z.string(),
  /** Byte offset in the member's log file at which the output of this process begins. */
  logOffset: z.int(),
});

export type ProcessRecord = Readonly<z.infer<typeof recordSchema>>;

export type ProcessIdentity = Pick<ProcessRecord, "pid" | "startTime">;

/** State of a member's process. */
type RecordState =
  | { readonly kind: "none" }
  | { readonly kind: "running"; readonly record: ProcessRecord }
  /** The process has exited. Another one may have its PID. */
  | { readonly kind: "stale"; readonly record: ProcessRecord }
  /** The file is invalid. */
  | { readonly kind: "unknown"; readonly problem: string };

/** Reads a local member's `process.json`, which has its PID, and checks whether that process is still running. */
export function readRecord(folder: MemberFolder): RecordState {
  let text: string;
  try {
    text = readFileSync(folder.recordFile, "utf8");
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : String(error);
    // ENOTDIR: the folder is a file. Writing the record will fail with this error.
    if (code === "ENOENT" || code === "ENOTDIR") return { kind: "none" };
    return { kind: "unknown", problem: `${folder.recordFile} cannot be read (${code})` };
  }
  const record = recordSchema.safeParse(tryParseJson(text)).data;
  if (record === undefined) {
    return { kind: "unknown", problem: `${folder.recordFile} is not a record of an etcd process` };
  }
  return { kind: isRunning(record) ? "running" : "stale", record };
}

/** Returns the process state of each local member that has a folder in `stateDir`, by member name. */
export function readRecords(stateDir: string): Map<string, RecordState> {
  const entries = tryOrUndefined(() => readdirSync(membersFolder(stateDir), { withFileTypes: true })) ?? [];
  const names = entries.flatMap((entry) => (entry.isDirectory() ? entry.name : [])).sort();
  return new Map(names.map((name) => [name, readRecord(memberFolder(stateDir, name))]));
}

export function runningMembers(stateDir: string): ProcessRecord[] {
  return [...readRecords(stateDir).values()].flatMap((state) =>
    state.kind === "running" ? state.record : [],
  );
}

/** Whether the process with this PID and start time is still running. */
export function isRunning(record: ProcessIdentity): boolean {
  return startTimeOf(record.pid) === record.startTime;
}

/** Writes the PID and other details of a member's process to its `process.json`, atomically. */
export function writeRecord(folder: MemberFolder, record: ProcessRecord): void {
  replaceFile(folder.recordFile, `${JSON.stringify(record, undefined, 2)}\n`);
}

export function removeRecord(folder: MemberFolder): void {
  rmSync(folder.recordFile, { force: true });
}
