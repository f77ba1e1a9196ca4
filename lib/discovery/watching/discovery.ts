import { EventEmitter } from "node:events";
import type { EndpointProblem, WatchEvent } from "../../client";
import { ExternalError } from "../../common/errors";
import { emitSafely, needsAction } from "../failures";
import type { Layout } from "../layouts";
import type { Metadata, ServiceInstance } from "../service-instance";
import { Waiters, type WaitOptions } from "../waiters";
import { ChangeQueue } from "./change-queue";
import type { Change, DiscoverOptions, InvalidEntry, Selection, Snapshot } from "./changes";
import { InstanceTable, type Findings } from "./instance-table";
import { scopesOf, type Scope } from "./selection";
import type { RangeList } from "./subscription";
import type { WatchHub } from "./watch-hub";

export interface DiscoveryEvents<M = Metadata> {
  /** Each change; the first ones are an `added` for each instance of the first list. */
  change: [Change<M>];
  /** No member with a quorum has confirmed the snapshot for about 3 s (two checks and a call). It stays as it is. */
  stale: [Snapshot<M>];
  /** The snapshot is up to date (again). All changes were reported before. */
  fresh: [Snapshot<M>];
  /** An entry cannot be read and is left out; once for each of its revisions. */
  invalid: [InvalidEntry];
  /** An attempt failed; the next one follows by itself. */
  problem: [EndpointProblem];
}

export type ReadyOptions = WaitOptions;

/**
 * The current instances of services, and their changes. Continues when members fail, and keeps the process alive
 * until it is closed.
 */
export class Discovery<M extends object = Metadata> extends EventEmitter<DiscoveryEvents<M>> {
  private readonly table: InstanceTable<M>;
  /** Not listed yet. */
  private readonly unlisted: Set<Scope>;
  private readonly queues = new Set<ChangeQueue<M>>();
  private readonly waiters = new Waiters<Snapshot<M>>();
  private readonly unfollow: () => void;
  private revision = 0n;
  private isStale = true;
  private confirmedAt: number | undefined;
  /** By `performance.now()`. */
  private staleFrom = -Infinity;
  private staleTimer: NodeJS.Timeout | undefined;
  private lastProblem: EndpointProblem | undefined;
  private current: Snapshot<M> | undefined;
  private isClosed = false;

  /** For `ServiceRegistry.discover()`. */
  constructor(hub: WatchHub, layout: Layout, selection: Selection, { schema }: DiscoverOptions<M>) {
    super();
    const scopes = scopesOf(selection, layout);
    this.table = new InstanceTable(layout, schema);
    this.unlisted = new Set(scopes);
    this.unfollow = hub.follow(scopes, {
      listed: (lists, revision) => this.listed(lists, revision),
      happened: (scope, events) => this.happened(scope, events),
      confirmed: (at, staleFrom) => this.confirmed(at, staleFrom),
      watchFailed: (problem) => this.watchFailed(problem),
      ended: () => this.end(),
    });
  }

  /**
   * The current instances; empty and stale until the first list. It is the same object until something changes or is
   * confirmed again, and the same array of instances until one of them changes.
   */
  get snapshot(): Snapshot<M> {
    // The process may have been suspended or busy, so that the timer for this is late.
    const isStale = this.isStale || performance.now() > this.staleFrom;
    if (this.current?.isStale !== isStale)
      this.current = {
        instances: this.table.instances,
        revision: this.revision,
        isStale,
        confirmedAt: this.confirmedAt,
      };
    return this.current;
  }

  /**
   * Waits until all services were listed once.
   *
   * @throws ExternalError after `timeoutMs`, or when it is closed
   * @throws EndpointProblem if the user, the permissions or the certificates have to be corrected
   */
  async ready(options: ReadyOptions = {}): Promise<Snapshot<M>> {
    if (this.unlisted.size === 0) return this.snapshot;
    if (this.isClosed) throw closed();
    return this.waiters.wait(
      () => true,
      options,
      (timeoutMs) => timedOut(timeoutMs, this.lastProblem),
    );
  }

  /**
   * Every change, in order; first an `added` for each current instance. Each call returns an independent reader,
   * which keeps all changes until they are read: leave the loop when they are not needed any more. Ends after
   * `close()`.
   */
  changes(): AsyncIterableIterator<Change<M>> {
    const queue = new ChangeQueue<M>((left) => this.queues.delete(left));
    for (const change of asAdded(this.table.instances)) queue.push(change);
    if (this.isClosed) queue.end();
    else this.queues.add(queue);
    return queue;
  }

  /** Ends all events and readers; `snapshot` stays as it was, and is stale. */
  close(): Promise<void> {
    this.unfollow();
    this.end();
    return Promise.resolve();
  }

  private listed(lists: readonly RangeList<Scope>[], revision: bigint): void {
    if (this.isClosed) return;
    const first: Change<M>[] = [];
    const later: Change<M>[] = [];
    const invalid: InvalidEntry[] = [];
    for (const { range: scope, kvs } of lists) {
      const isFirst = this.unlisted.delete(scope);
      const findings = isFirst ? this.table.fill(scope, kvs) : this.table.replace(scope, kvs, revision);
      (isFirst ? first : later).push(...findings.changes);
      invalid.push(...findings.invalid);
    }
    this.revision = revision;
    this.report({ changes: [...first.sort(byRevision), ...later], invalid });
    if (this.unlisted.size > 0) return;
    this.waiters.resolve(this.snapshot);
  }

  private happened(scope: Scope, events: readonly WatchEvent[]): void {
    if (this.isClosed) return;
    const findings = this.table.apply(scope, events);
    const { modRevision } = events.at(-1)!.kv;
    if (modRevision > this.revision) this.revision = modRevision;
    this.report(findings);
  }

  private report({ changes, invalid }: Findings<M>): void {
    this.current = undefined;
    // Readers come before listeners: a listener may start another reader, which already includes the change.
    for (const queue of this.queues) for (const change of changes) queue.push(change);
    for (const change of changes) this.emitIfOpen(() => this.emit("change", change));
    for (const entry of invalid) this.emitIfOpen(() => this.emit("invalid", entry));
  }

  private confirmed(at: number, staleFrom: number): void {
    const now = performance.now();
    if (this.isClosed || staleFrom <= Math.max(this.staleFrom, now)) return;
    this.confirmedAt = Date.now() - (now - at);
    this.staleFrom = staleFrom;
    this.current = undefined;
    clearTimeout(this.staleTimer);
    this.staleTimer = setTimeout(() => this.outdated(), staleFrom - now);
    if (!this.isStale) return;
    this.isStale = false;
    this.emitIfOpen(() => this.emit("fresh", this.snapshot));
  }

  private outdated(): void {
    this.isStale = true;
    this.emitIfOpen(() => this.emit("stale", this.snapshot));
  }

  private watchFailed(problem: EndpointProblem): void {
    this.lastProblem = problem;
    if (needsAction(problem)) this.waiters.rejectAll(problem);
    this.emitIfOpen(() => this.emit("problem", problem));
  }

  /** Not after `close()`, which a listener may have called. */
  private emitIfOpen(emit: () => void): void {
    if (!this.isClosed) emitSafely(emit);
  }

  private end(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.isStale = true;
    clearTimeout(this.staleTimer);
    this.current = undefined;
    for (const queue of this.queues) queue.end();
    this.queues.clear();
    this.waiters.rejectAll(closed());
  }
}

function asAdded<M>(instances: readonly ServiceInstance<M>[]): Change<M>[] {
  return instances
    .map((instance) => ({
      type: "added" as const,
      instance,
      previous: undefined,
      revision: instance.modRevision,
      isFromList: false,
    }))
    .sort(byRevision);
}

const byRevision = (one: Change<unknown>, other: Change<unknown>): number =>
  one.revision < other.revision ? -1 : one.revision > other.revision ? 1 : 0;

function timedOut(timeoutMs: number, last: EndpointProblem | undefined): ExternalError {
  const why = last === undefined ? "no member has responded" : last.message;
  return new ExternalError(`services were not listed within ${timeoutMs} ms: ${why}`, {
    remedy: last?.remedy ?? "Check the endpoints.",
    cause: last,
  });
}

function closed(): ExternalError {
  return new ExternalError("the discovery was closed before its services were listed", {
    remedy: "Wait for ready() before you close it or its registry.",
  });
}
