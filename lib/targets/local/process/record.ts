/** Records of the members' processes. */
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { isJson } from "../../../common/parse-json";
import { replaceFile } from "../../../common/replace-file";
import { memberFolder, membersFolder, type MemberFolder } from "./member-folder";
import { startTimeOf } from "../../../common/process-identity";

export interface ProcessRecord {
  readonly member: string;
  readonly pid: number;
  /** Identifies the process together with `pid`; see `startTimeOf`. */
  readonly startTime: string;
  /** Path of the binary. */
  readonly etcd: string;
  readonly release: string;
  /** Hash of the CAs that the process has loaded; see `trustOf`. */
  readonly trust: string;
  /** ISO 8601. */
  readonly startedAt: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** Where the log of this process begins, in bytes. */
  readonly logOffset: number;
}

export type ProcessIdentity = Pick<ProcessRecord, "pid" | "startTime">;

/** State of a member's process. */
export type RecordState =
  | { readonly kind: "none" }
  | { readonly kind: "running"; readonly record: ProcessRecord }
  /** The process has exited. Another one may have its PID. */
  | { readonly kind: "stale"; readonly record: ProcessRecord }
  /** The file is invalid. */
  | { readonly kind: "unknown"; readonly problem: string };

/** The record of a process that has these `ETCD_*` variables. */
export function recordOf(
  known: Omit<ProcessRecord, "startedAt" | "clientUrl" | "peerUrl">,
  variables: ReadonlyMap<string, string>,
): ProcessRecord {
  return {
    ...known,
    startedAt: new Date().toISOString(),
    clientUrl: variables.get("ETCD_ADVERTISE_CLIENT_URLS") ?? "",
    peerUrl: variables.get("ETCD_INITIAL_ADVERTISE_PEER_URLS") ?? "",
  };
}

/** Reads a member's record and checks if the process is running. */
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
  const record = parseRecord(text);
  if (record === undefined) {
    return { kind: "unknown", problem: `${folder.recordFile} is not a record of an etcd process` };
  }
  return { kind: isRunning(record) ? "running" : "stale", record };
}

/** Reads the records of all members in `stateDir`, by name. */
export function readRecords(stateDir: string): Map<string, RecordState> {
  let names: string[];
  try {
    names = readdirSync(membersFolder(stateDir), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map((entry) => entry.name)
      .sort();
  } catch {
    names = [];
  }
  return new Map(names.map((name) => [name, readRecord(memberFolder(stateDir, name))]));
}

export function runningMembers(stateDir: string): ProcessRecord[] {
  return [...readRecords(stateDir).values()].flatMap((state) =>
    state.kind === "running" ? state.record : [],
  );
}

/** Whether the recorded process is still running. */
export function isRunning(record: ProcessIdentity): boolean {
  return startTimeOf(record.pid) === record.startTime;
}

/** Replaces the record atomically. */
export function writeRecord(folder: MemberFolder, record: ProcessRecord): void {
  replaceFile(folder.recordFile, `${JSON.stringify(record, undefined, 2)}\n`);
}

export function removeRecord(folder: MemberFolder): void {
  rmSync(folder.recordFile, { force: true });
}

const TEXT_FIELDS = [
  "member",
  "startTime",
  "etcd",
  "release",
  "trust",
  "startedAt",
  "clientUrl",
  "peerUrl",
] as const satisfies readonly (keyof ProcessRecord)[];

function parseRecord(text: string): ProcessRecord | undefined {
  const value: unknown = isJson(text) ? JSON.parse(text) : undefined;
  if (typeof value !== "object" || value === null) return undefined;
  const fields = value as Record<string, unknown>;
  const positive = (field: unknown): boolean => Number.isSafeInteger(field) && (field as number) > 0;
  const isValid =
    TEXT_FIELDS.every((name) => typeof fields[name] === "string") &&
    positive(fields["pid"]) &&
    Number.isSafeInteger(fields["logOffset"]);
  return isValid ? (value as ProcessRecord) : undefined;
}
