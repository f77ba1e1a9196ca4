/** What registrations and watchers in client processes have reported. */
import type { TimedChange } from "../../support/check-changes";
import type { ClientProcess } from "./client-process";
import type { Report } from "./protocol";

/** A registration in a client process. */
export interface RemoteRegistration {
  readonly client: ClientProcess;
  readonly id: string;
  readonly key: string;
}

/** A discovery of all services in a client process. */
export interface Watcher {
  readonly client: ClientProcess;
  readonly id: string;
  readonly firstRevision: number;
}

export function changesOf({ client, id }: Watcher): readonly TimedChange[] {
  return client.reports.filter(
    (report): report is Report & TimedChange => report.id === id && report.kind === "change",
  );
}

/** Why the registration was lost the last time. */
export function reasonOf({ client, id }: RemoteRegistration): string | undefined {
  const last = client.reports.findLast(
    (report) => report.id === id && report.kind === "state" && report.state === "recovering",
  );
  return last?.kind === "state" ? last.reason : undefined;
}

/** The current state, and since when. */
export function stateOf({ client, id }: RemoteRegistration): { state: string; at: number } {
  const last = client.reports.findLast((report) => report.id === id && report.kind === "state");
  return last?.kind === "state" ? last : { state: "none", at: 0 };
}

export function snapshotsOf({ client, id }: Watcher): (Report & { kind: "snapshot" })[] {
  return client.reports.filter(
    (report): report is Report & { kind: "snapshot" } => report.id === id && report.kind === "snapshot",
  );
}

/** Number of instances according to the reported changes, because snapshots are only compared periodically. */
export function instanceCountAt(watcher: Watcher, at: number): number {
  const keys = new Set<string>();
  for (const change of changesOf(watcher)) {
    if (change.at > at) break;
    if (change.type === "removed") keys.delete(change.key);
    else keys.add(change.key);
  }
  return keys.size;
}

/** Longest time that the watcher was stale. */
export function staleMs(watcher: Watcher): number {
  let longest = 0;
  let since: number | undefined;
  // Each watcher starts with an empty, stale snapshot.
  const all = snapshotsOf(watcher);
  for (const { isStale, at } of all.slice(all.findIndex((each) => !each.isStale))) {
    if (isStale) since ??= at;
    else if (since !== undefined) {
      longest = Math.max(longest, at - since);
      since = undefined;
    }
  }
  return longest;
}
