import { EventEmitter } from "node:events";
import { Readable } from "node:stream";
import type { EndpointProblem } from "../client";
import { ExternalError } from "../common/errors";
import type { RegistryContext } from "./context";
import { CHECK_EVERY_MS, Feed } from "./feed";
import { byRevision } from "./instances";
import type { Change, Finding, InstanceTable, InvalidEntry, Listing } from "./instances";
import { emitSafely, Loop, type ReadyOptions } from "./loop";

/** The locally cached service instances, and whether they are up to date. Empty and stale until etcd is first read. */
export interface Snapshot extends Listing {
  /**
   * Whether the cached service instances may be out of date. They become stale `callTimeoutMs` + 1 s after an etcd
   * member with a quorum last confirmed them.
   */
  readonly isStale: boolean;
  /** When etcd last confirmed the cached service instances, in Unix milliseconds; `undefined` if it never has. */
  readonly confirmedAt: number | undefined;
}

/** Events that a {@link Discovery} emits while it watches service instances. */
export interface DiscoveryEvents {
  /** A service instance was added, changed or removed. At the start, each existing instance is reported as `added`. */
  change: [Change];
  /** A key in etcd cannot be parsed as a service instance. Emitted once for each revision of that key. */
  invalid: [InvalidEntry];
  stale: [Snapshot];
  /** The cached service instances have become up to date, either at the start or after they were stale. */
  fresh: [Snapshot];
  /** Reading or watching the service instances in etcd failed. It is retried automatically. */
  problem: [EndpointProblem];
}

/**
 * Watches the instances of one service, or of all services, in etcd. Caches them, emits their changes, and switches to
 * a different etcd member if one fails.
 */
export class Discovery extends EventEmitter<DiscoveryEvents> {
  private readonly loop = new Loop();
  private readonly feed: Feed;
  private readonly readers = new Set<Readable>();
  private confirmedAt: number | undefined;
  /** The `performance.now()` time at which the cached service instances become stale; 0 if they are marked stale. */
  private freshUntil = 0;
  private staleTimer: NodeJS.Timeout | undefined;

  /** Starts to watch the service instances in etcd. @internal Applications use `ServiceRegistry`. */
  constructor(
    private readonly context: RegistryContext,
    private readonly table: InstanceTable,
  ) {
    super();
    const listener = { found: this.report.bind(this), confirmed: this.confirm.bind(this) };
    this.feed = new Feed(context.client, table, listener);
    context.open.add(this);
    const step = (): Promise<void> => this.feed.check(this.loop.signal);
    void this.loop.run(CHECK_EVERY_MS, step, (problem) => this.emit("problem", problem));
  }

  /**
   * The cached service instances, and whether they are stale. `snapshot.instances` stays the same array until a key
   * changes, so `===` detects changes. The arrays of a snapshot are never modified.
   */
  get snapshot(): Snapshot {
    // The timer alone would not be enough, because it fires late if the process was suspended.
    const isStale = performance.now() >= this.freshUntil;
    return { ...this.table.listing, isStale, confirmedAt: this.confirmedAt };
  }

  /**
   * Waits until the service instances have been read from etcd for the first time, and returns them.
   *
   * @throws EndpointProblem if the user, the permissions or the certificates have to be corrected
   * @throws ExternalError after `timeoutMs`, or once the discovery is closed
   */
  async ready(options?: ReadyOptions): Promise<Snapshot> {
    await this.loop.until(() => this.table.revision > 0n, options);
    return this.snapshot;
  }

  /**
   * Yields an `added` change for each current service instance, then every further change until `close()`. Changes are
   * buffered without a limit until they are read.
   */
  changes(): AsyncIterableIterator<Change> {
    const reader = new Readable({ objectMode: true, read: () => undefined });
    for (const instance of this.snapshot.instances.toSorted(byRevision)) {
      reader.push({ type: "added", instance, revision: instance.modRevision, isFromList: false });
    }
    if (this.loop.signal.aborted) reader.push(null);
    this.readers.add(reader.once("close", () => this.readers.delete(reader)));
    return reader[Symbol.asyncIterator]() as AsyncIterableIterator<Change>;
  }

  /** Stops watching etcd, and ends the iterators of `changes()`. `snapshot` keeps its instances, but becomes stale. */
  close(): void {
    this.loop.stop(new ExternalError("the discovery is closed"));
    this.feed.close();
    clearTimeout(this.staleTimer);
    this.freshUntil = 0;
    for (const reader of this.readers) reader.push(null);
    this.context.open.delete(this);
  }

  private report(findings: readonly Finding[]): void {
    // Readers come first: a listener may start another reader, which already includes these changes.
    for (const reader of this.readers) {
      for (const finding of findings) if ("type" in finding) reader.push(finding);
    }

    for (const finding of findings) {
      if (this.loop.signal.aborted) return;
      emitSafely(() => ("type" in finding ? this.emit("change", finding) : this.emit("invalid", finding)));
    }
  }

  private confirm(at: number): void {
    const now = performance.now();
    // This leaves time for two checks, one of which may take as long as a call.
    const freshUntil = at + 2 * CHECK_EVERY_MS + this.context.callTimeoutMs;
    if (this.loop.signal.aborted || freshUntil <= now) return;

    const wasStale = this.freshUntil === 0;
    this.freshUntil = freshUntil;
    this.confirmedAt = Date.now() - (now - at);

    clearTimeout(this.staleTimer);
    this.staleTimer = setTimeout(() => {
      this.freshUntil = 0;
      this.emit("stale", this.snapshot);
    }, freshUntil - now);

    if (wasStale) emitSafely(() => this.emit("fresh", this.snapshot));
  }
}
