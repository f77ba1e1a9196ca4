/** Formats for services and their changes. docs/discovery.md describes the JSON. */
import { renderColumns } from "../../common/columns";
import { counted, oneLine, quoteForShell } from "../../common/messages";
import { printNotice } from "../../common/print";
import type { Registration, ServiceInstance, Snapshot, Withdrawal } from "../../discovery";
import type { WatchRecord } from "../../operations/services";

const INSTANCE_HEADERS = ["SERVICE", "INSTANCE", "ENDPOINT", "LEASE", "METADATA"] as const;

/** Metadata always keeps at least this many columns, also on narrow terminals. */
const MIN_METADATA_COLUMNS = 20;

/** @param columns width of the terminal. By default, nothing is truncated. */
export function renderInstances(instances: readonly ServiceInstance[], columns?: number): string {
  const fit = columns === undefined ? undefined : { columns, minLastColumn: MIN_METADATA_COLUMNS };
  return renderColumns(INSTANCE_HEADERS, instances.map(instanceCells), fit);
}

function instanceCells({ service, instance, endpoint, leaseId, metadata }: ServiceInstance): string[] {
  const text = JSON.stringify(metadata);
  const cells = [service, instance, endpoint, formatLeaseId(leaseId), /^(\{\}|null)$/.test(text) ? "" : text];
  return cells.map(oneLine);
}

/** Formats a lease ID like etcdctl: 16 hexadecimal digits, or `0` for none. */
function formatLeaseId(decimal: string): string {
  return decimal === "0" ? decimal : BigInt(decimal).toString(16).padStart(16, "0");
}

/** One line for a log. */
export function renderRecord(record: WatchRecord, at: Date): string {
  return `${at.toISOString()} ${recordText(record)}`;
}

function recordText(record: WatchRecord): string {
  switch (record.type) {
    case "change": {
      const { type, instance } = record.change;
      const [service, name, endpoint, , metadata] = instanceCells(instance);
      return [type.padEnd(7), service, name, endpoint, metadata].join(" ").trimEnd();
    }
    case "stale":
      return `stale   ${record.reason}`;
    case "fresh": {
      const { instances, revision } = record.snapshot;
      return `fresh   ${counted(instances.length, "instance")} at revision ${String(revision)}`;
    }
    case "invalid":
      return `invalid ${oneLine(record.entry.key)}: ${oneLine(record.entry.reason)}`;
  }
}

/** Increase this when a field is removed or changes its meaning. */
const SCHEMA_VERSION = 1;

/** Revisions are strings, because they can exceed 2^53. */
export function renderInstancesJson({ revision, instances }: Snapshot): string {
  const snapshot = { revision: String(revision), instances: instances.map(instanceJson) };
  return JSON.stringify({ schemaVersion: SCHEMA_VERSION, ...snapshot }, null, 2);
}

/** One line. */
export function renderRecordJson(record: WatchRecord, at: Date): string {
  return JSON.stringify({ schemaVersion: SCHEMA_VERSION, at: at.toISOString(), ...recordJson(record) });
}

function recordJson(record: WatchRecord): object {
  switch (record.type) {
    case "change": {
      const { type, instance, previous, revision, isFromList } = record.change;
      return {
        type,
        revision: String(revision),
        isFromList,
        instance: instanceJson(instance),
        previous: previous === undefined ? null : instanceJson(previous),
      };
    }
    case "stale": {
      const { revision, instances, confirmedAt } = record.snapshot;
      return {
        type: "stale",
        revision: String(revision),
        instanceCount: instances.length,
        confirmedAt: confirmedAt === undefined ? null : new Date(confirmedAt).toISOString(),
        reason: record.reason,
      };
    }
    case "fresh": {
      const { revision, instances } = record.snapshot;
      return { type: "fresh", revision: String(revision), instanceCount: instances.length };
    }
    case "invalid": {
      const { key, reason, modRevision } = record.entry;
      return { type: "invalid", key, reason, modRevision: String(modRevision) };
    }
  }
}

function instanceJson(instance: ServiceInstance): object {
  const { service, instance: name, endpoint, metadata, key, createRevision, modRevision, leaseId } = instance;
  return {
    service,
    instance: name,
    endpoint,
    metadata,
    key,
    createRevision: String(createRevision),
    modRevision: String(modRevision),
    leaseId: formatLeaseId(leaseId),
  };
}

/** Logs the state of a registration to stderr. */
export function logRegistration(registration: Registration): void {
  const loggedProblems = new Set<string>();
  let hasBeenRegistered = false;
  registration.on("state", ({ state, reason }) => {
    if (state === "registered") {
      loggedProblems.clear();
      log(`registered ${hasBeenRegistered ? "again " : ""}as ${registration.key}`);
      hasBeenRegistered = true;
    } else if (state === "recovering")
      log(`registration interrupted: ${reason ?? "no member responds"}; retrying`);
    else if (state === "replaced") log(`another process has taken over ${registration.key}`);
  });
  // Each member can fail for a different reason. Each reason is logged once.
  registration.on("problem", ({ kind, message, remedy }) => {
    if (registration.state === "registered" || loggedProblems.has(message)) return;
    loggedProblems.add(message);
    const { key } = registration;
    const isDenied = kind === "permission-denied";
    log(`not registered: ${message}${isDenied ? ` for ${key}` : ""}; retrying`);
    const prefix = quoteForShell(key.slice(0, key.lastIndexOf("/") + 1));
    const advice = isDenied
      ? `to allow it, run as a user with the role root: etcdctl role grant-permission ROLE readwrite ${prefix} --prefix`
      : remedy;
    if (advice !== undefined && !hasBeenRegistered) log(advice, "  ");
  });
}

export function logWithdrawal({ isConfirmed }: Withdrawal): void {
  log(
    isConfirmed
      ? "registration removed"
      : "cannot remove the registration, because no member responds; it expires with its lease",
  );
}

/** Names and reasons come from other programs, and can contain control sequences. */
function log(text: string, indent = ""): void {
  printNotice(`${indent}${oneLine(text)}`);
}
