import { withDeadline, type EndpointProblem, type KeyValue, type WatchEvent } from "../../client";
import type { RegistryContext } from "../context";
import { retryDelayMs } from "../failures";
import type { Follower, RangeList } from "../watching/subscription";
import { lastingBuffer, type Content, type Plan } from "./registration-options";
import type { LeasedEntry, SharedLease } from "./shared-lease";

/** Receives events of an entry. */
export interface EntryListener {
  /** It is listed, and its lease was renewed in time. */
  confirmed(): void;
  written(written: Written, content: Content): void;
  /** It may be gone, and is written again. */
  lost(reason: string): void;
  /** Another process has registered under the same name, and `onReplaced` leaves the key to it. */
  replaced(): void;
  /** An attempt failed; the next one follows. */
  failed(problem: EndpointProblem): void;
}

/** Connects entries to etcd. */
export interface Writer {
  leaseFor(plan: Plan): SharedLease;
  /** Reports all events of the entry's key after `revision`. @returns a function that stops this */
  follow(entry: Entry, revision: bigint): () => void;
  /** Writes an entry soon, or deletes it if it is closed. */
  write(entry: Entry): void;
}

/** What etcd has at a key, without the value. */
export type Written = Pick<KeyValue, "createRevision" | "modRevision" | "leaseId">;

/** Time without a refusal or a conflict after which the next retry is quick again. */
const CALM_MS = 10_000;

/**
 * The key of one registration. Compares its state in etcd, from responses and a watch, with the registration, and
 * writes it again if they differ.
 */
export class Entry implements Follower, LeasedEntry {
  readonly key: Buffer;
  readonly lease: SharedLease;
  /** Number of writes without a response, which a member may still apply. */
  unanswered = 0;
  private wanted: Content;
  /** The content that etcd has; `undefined` if it has none of this registration. */
  private written: Content | undefined;
  private hasBeenWritten = false;
  private wasDeleted = false;

  private isClosed = false;
  /** Resolves to whether it is certain that the entry is gone. */
  private closing: Promise<boolean> | undefined;
  private resolveDeletion: (isCertain: boolean) => void = () => undefined;

  /** State of the key at `revision`. */
  private found: Written | undefined;
  private revision = -1n;
  private endWatch: (() => void) | undefined;

  private retries = 0;
  private retriedAt = -Infinity;

  constructor(
    private readonly context: RegistryContext,
    private readonly writer: Writer,
    readonly plan: Plan,
    private readonly listener: EntryListener,
  ) {
    this.key = lastingBuffer(plan.key);
    this.wanted = plan.content;
    this.lease = writer.leaseFor(plan);
    this.lease.add(this);
    writer.write(this);
  }

  get content(): Content {
    return this.wanted;
  }

  /** `undefined`: the key is to be deleted. */
  get value(): Buffer | undefined {
    return this.isClosed ? undefined : this.wanted.value;
  }

  /** The key may only be written if this is still its last revision; 0: if it does not exist. */
  get expectedRevision(): bigint {
    return this.found?.modRevision ?? 0n;
  }

  get isDue(): boolean {
    return !this.lease.hasEnded && (this.isClosed || this.written !== this.wanted);
  }

  update(content: Content): void {
    this.wanted = content;
    this.writer.write(this);
  }

  /** Takes the time of two calls at most. @returns whether it is certain that the entry is gone */
  close(): Promise<boolean> {
    this.isClosed = true;
    this.closing ??= this.remove();
    return this.closing;
  }

  private async remove(): Promise<boolean> {
    const isRevoked = await this.lease.leave();
    if (isRevoked !== undefined) return isRevoked;
    const deleted = new Promise<boolean>((resolve) => (this.resolveDeletion = resolve));
    this.writer.write(this);
    const timeoutMs = 2 * this.context.timing.callTimeoutMs;
    return withDeadline(deleted, timeoutMs, () => new Error("timed out")).catch(() => false);
  }

  /** Takes note of a successful write. */
  wrote(value: Buffer, leaseId: string, revision: bigint): void {
    const createRevision = this.found?.createRevision ?? revision;
    this.observe({ value, leaseId, createRevision, modRevision: revision }, revision);
  }

  /** @param found state of the key at `revision`; `undefined` if it does not exist */
  observe(found: (Written & Pick<KeyValue, "value">) | undefined, revision: bigint): void {
    if (revision < this.revision || this.lease.hasEnded) return;
    const isNews = found?.modRevision !== this.found?.modRevision;
    this.revision = revision;
    this.found = found && {
      createRevision: found.createRevision,
      modRevision: found.modRevision,
      leaseId: found.leaseId,
    };
    this.endWatch ??= this.writer.follow(this, revision);
    const isOwn = found !== undefined && this.lease.owns(found.leaseId);
    const isRight = found?.leaseId === this.lease.id && found?.value.equals(this.wanted.value) === true;
    if (this.isClosed) {
      if (isOwn) this.writer.write(this);
      else this.gone();
    } else if (found !== undefined && !isOwn && this.hasBeenWritten && isNews) this.taken();
    else if (found !== undefined && isRight) {
      if (isNews || this.isDue) this.markWritten(found);
    } else {
      if (found === undefined && this.written !== undefined) this.wasDeleted = true;
      this.written = undefined;
      this.writer.write(this);
    }
  }

  listed([list]: readonly RangeList[], revision: bigint): void {
    // The list is right even if its revision is lower: the cluster was restored from a snapshot.
    this.revision = revision;
    this.observe(list?.kvs[0], revision);
  }

  happened(_range: unknown, events: readonly WatchEvent[]): void {
    const { type, kv } = events.at(-1)!;
    // Already known from a response.
    if (kv.modRevision <= this.revision) return;
    this.observe(type === "delete" ? undefined : kv, kv.modRevision);
  }

  confirm(): void {
    if (!this.isClosed && this.written !== undefined) this.listener.confirmed();
  }

  mayBeLost(reason: string): void {
    if (!this.isClosed) this.listener.lost(reason);
  }

  leaseLost(): void {
    this.written = this.found = undefined;
    this.revision = -1n;
    this.wasDeleted = false;
    this.mayBeLost("its lease had expired or was revoked");
  }

  leaseGranted(): void {
    this.writer.write(this);
  }

  leaseRevoked(isCertain: boolean): void {
    this.endWatch?.();
    this.resolveDeletion(isCertain);
  }

  failed(problem: EndpointProblem): void {
    if (!this.isClosed) this.listener.failed(problem);
  }

  /** This entry was the reason for a failure, not the cluster. */
  refused(problem: EndpointProblem, value: Buffer | undefined): void {
    if (this.isClosed && !this.hasBeenWritten) {
      this.gone();
      return;
    }
    // The new content is too large, so the old one is kept.
    if (problem.kind === "too-large" && this.written !== undefined && value === this.wanted.value)
      this.wanted = this.written;
    else this.writeLater();
    this.failed(problem);
  }

  private writeLater(): void {
    const now = performance.now();
    if (now - this.retriedAt > CALM_MS) this.retries = 0;
    this.retriedAt = now;
    setTimeout(() => this.writer.write(this), retryDelayMs(this.retries)).unref();
    this.retries += 1;
  }

  private markWritten({ createRevision, modRevision, leaseId }: Written): void {
    if (this.wasDeleted) this.listener.lost("its key was deleted");
    this.wasDeleted = false;
    this.written = this.wanted;
    this.hasBeenWritten = true;
    this.listener.written({ createRevision, modRevision, leaseId }, this.wanted);
    if (!this.lease.mayHaveExpired) this.listener.confirmed();
  }

  private taken(): void {
    this.written = undefined;
    if (this.plan.onReplaced === "yield") {
      this.isClosed = true;
      this.endWatch?.();
      this.lease.forget(this);
      this.closing = this.lease.leave().then((isRevoked) => isRevoked ?? true);
      this.listener.replaced();
      return;
    }
    this.listener.lost("another process registered under the same name");
    this.writeLater();
  }

  /** The key of the closed entry is deleted, or another process has taken it. */
  private gone(): void {
    this.resolveDeletion(true);
    // A member may still write it. Then the watch reports it, and it is deleted again.
    if (this.unanswered > 0) return;
    this.endWatch?.();
    this.lease.forget(this);
  }
}
