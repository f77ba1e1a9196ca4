import { EventEmitter } from "node:events";
import { Readable } from "node:stream";
import type { EndpointProblem } from "../client";
import { ExternalError } from "../common/errors";
import type { RegistryContext } from "./context";
import { CHECK_EVERY_MS, Feed } from "./feed";
import { byRevision } from "./instances";
import type { Change, Finding, InstanceTable, InvalidEntry, Listing } from "./instances";
import { emitSafely, Loop, type ReadyOptions } from "./loop";

/** The last known entries. Before the first list, it is empty and stale. */
export interface Snapshot extends Listing {
  /** Whether no member with a quorum has confirmed it within the call timeout plus 1 s. */
  readonly isStale: boolean;
  /** `Date.now()` of the last confirmation; `undefined` before the first. */
  readonly confirmedAt: number | undefined;
}

/** Events of a discovery. */
export interface DiscoveryEvents {
  /**
   * An instance was added, changed or removed. The first changes are an `added` for each instance of the first list.
   */
  change: [Change];
  /** An entry cannot be read. Each of its revisions is reported once. */
  invalid: [InvalidEntry];
  stale: [Snapshot];
  /** The snapshot is up to date, for the first time or again. */
  fresh: [Snapshot];
  /** An attempt failed. It is retried automatically. */
  problem: [EndpointProblem];
}

/** The current instances of a query, and their changes. It continues when members fail. */
export class Discovery extends EventEmitter<DiscoveryEvents> {
  private readonly loop = new Loop();
  private readonly feed: Feed;
  private readonly readers = new Set<Readable>();
  private confirmedAt: number | undefined;
  /**
   * When the snapshot becomes stale, by `performance.now()`; 0 after the event `stale`. The timer alone would be late
   * if the process was suspended.
   */
  private freshUntil = 0;
  private staleTimer: NodeJS.Timeout | undefined;

  /** Starts to follow the instances. @internal Applications use `ServiceRegistry`. */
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

  /** The last known entries. The arrays are never modified. They stay the same objects until an entry changes. */
  get snapshot(): Snapshot {
    const isStale = performance.now() >= this.freshUntil;
    return { ...this.table.listing, isStale, confirmedAt: this.confirmedAt };
  }

  /**
   * Waits for the first list.
   *
   * @throws EndpointProblem if the user, the permissions or the certificates have to be corrected
   * @throws ExternalError after `timeoutMs`, or once the discovery is closed
   */
  async ready(options?: ReadyOptions): Promise<Snapshot> {
    await this.loop.until(() => this.table.revision > 0n, options);
    return this.snapshot;
  }

  /** Yields an `added` for each current instance, then every change until `close()`. Unread changes stay in memory. */
  changes(): AsyncIterableIterator<Change> {
    const reader = new Readable({ objectMode: true, read: () => undefined });
    for (const instance of this.snapshot.instances.toSorted(byRevision)) {
      reader.push({ type: "added", instance, revision: instance.modRevision, isFromList: false });
    }
    if (this.loop.signal.aborted) reader.push(null);
    this.readers.add(reader.once("close", () => this.readers.delete(reader)));
    return reader[Symbol.asyncIterator]() as AsyncIterableIterator<Change>;
  }

  /** Ends the events, and the iterators of `changes()`. The snapshot keeps its entries, and is stale. */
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
