import { keyValueOf, readRevision, settle, timedOut } from "../client";
import type { ClusterClient, EndpointProblem, MemberClient, RawWatch, WatchReply } from "../client";
import type { Finding, InstanceTable } from "./instances";

export const CHECK_EVERY_MS = 500;
/** Initial number of unanswered progress requests after which an etcd watch counts as hung. */
const SILENT_CHECKS = 2;
/** Maximum number of unanswered progress requests before an etcd watch counts as hung. */
const MAX_SILENT_CHECKS = 32;
/**
 * Number of recent progress notifications to keep (about 5 s). An interrupted watch resumes from the oldest, because
 * early etcd 3.5 releases can report progress before they have sent all events.
 *
 * @see https://github.com/etcd-io/etcd/issues/15220
 */
const PROGRESS_REPORTS = 10;
/**
 * Maximum number of missed revisions that a resumed watch replays, which takes etcd about 50 ms with 1 kB values. If
 * more were missed, the current keys are read instead.
 */
const MAX_MISSED_REVISIONS = 10_000n;

interface FeedListener {
  found(findings: readonly Finding[]): void;
  /** Called when the cached service instances are confirmed to be current as of `at`, a `performance.now()` time. */
  confirmed(at: number): void;
}

/**
 * Keeps a cache of service instances in sync with etcd. Reads their keys, then watches them on one member, and switches
 * to a different member if that member or the watch stops responding.
 */
export class Feed {
  private member: MemberClient | undefined;
  private watch: RawWatch | undefined;
  /** The error that ended the etcd watch, if any. */
  private problem: EndpointProblem | undefined;
  /** The revision that the watch must reach to count as up to date. `at` is when it was read from the cluster. */
  private awaited: { readonly revision: bigint; readonly at: number } | undefined;
  private silentChecks = 0;
  private allowedSilentChecks = SILENT_CHECKS;
  // Cleared whenever the cache is updated.
  /** Revisions from etcd's latest watch progress notifications, oldest first. Used to resume a broken watch. */
  private progress: bigint[] = [];

  constructor(
    private readonly client: ClusterClient,
    private readonly table: InstanceTable,
    private readonly listener: FeedListener,
  ) {}

  /**
   * Checks once that the etcd watch on a service's keys still works, and starts a new watch if needed.
   *
   * @throws EndpointProblem if a request fails, or the watch has ended or hangs
   * @throws the signal's reason if it is aborted
   */
  async check(signal: AbortSignal): Promise<void> {
    this.throwIfBroken();

    const at = performance.now();
    const known = this.reached;
    // The read needs a quorum, so a different member responds first if this one is frozen or cut off. It also renews
    // an expired token, which a watch cannot do.
    const read = (member: MemberClient): Promise<bigint> => readRevision(member, this.table.range.key);
    const { member, value: revision } = await this.client.hedged(read, { first: this.member, signal });

    const isRestored = revision < known;
    // The watch is kept unless a different member responded, or the cluster was restored from a backup.
    if (this.watch !== undefined && member === this.member && !isRestored) {
      // A watch that hangs looks like one without events, so it has to report that it has reached this revision.
      this.awaited ??= { revision, at };
      this.silentChecks += 1;
      this.watch.requestProgress();
      return;
    }

    this.close();
    this.member = member;
    await this.list(member, isRestored ? 0n : this.resumeRevision(revision), signal);
    if (this.table.revision >= revision) this.listener.confirmed(at);

    this.watch = await member.watch({
      reply: (reply) => this.receive(reply),
      ended: (problem) => (this.problem ??= problem),
    });
    // The watch starts one revision early, because a member reports no progress while a watch waits for its first
    // revision (`progressIfSync` in etcd's server/storage/mvcc/watchable_store.go).
    this.watch.create({ ...this.table.range, startRevision: this.table.revision });
    if (signal.aborted) this.close();
  }

  close(): void {
    this.watch?.close();
    this.watch = this.problem = this.awaited = undefined;
    this.silentChecks = 0;
  }

  private get reached(): bigint {
    return this.progress.at(-1) ?? this.table.revision;
  }

  /** Returns the revision from which to resume the watch, or 0 (meaning latest) if the watch is too far behind. */
  private resumeRevision(latest: bigint): bigint {
    // A long replay is harmful, because etcd blocks writes while it reads the history of all keys (`syncWatchers` in
    // etcd's server/storage/mvcc/watchable_store.go).
    if (latest - this.reached > MAX_MISSED_REVISIONS) return 0n;

    // The latest progress notification can be ahead of pending events, which etcd sends every 100 ms.
    return this.progress.at(-PROGRESS_REPORTS) ?? this.table.revision;
  }

  /** If the etcd watch has ended or hangs, closes it and throws the reason. */
  private throwIfBroken(): void {
    const isHung = this.silentChecks >= this.allowedSilentChecks;
    const problem = this.problem ?? (isHung ? timedOut(this.silentChecks * CHECK_EVERY_MS) : undefined);
    if (problem === undefined) return;

    // The next watch gets more time, because this one may only have been slow to catch up on old revisions.
    if (isHung) this.allowedSilentChecks = Math.min(2 * this.allowedSilentChecks, MAX_SILENT_CHECKS);
    this.close();
    // Even if reads still work on this member, the next watch should prefer a different one.
    this.member?.markUnresponsive();
    this.member = this.client.ranked()[0];
    throw problem;
  }

  /**
   * Reloads the cached service instances from etcd, and reports the differences to the listener.
   *
   * @param revision the revision to read. If it is 0 or compacted, the latest one is read.
   */
  private async list(member: MemberClient, revision: bigint, signal: AbortSignal): Promise<void> {
    const request = { ...this.table.range, revision: String(revision) };
    const list = await settle(member.call((etcd, call) => etcd.kv.range(request, call)));
    signal.throwIfAborted();
    if (!list.ok && list.problem.kind === "compacted" && revision > 0n) return this.list(member, 0n, signal);
    if (!list.ok) throw list.problem;

    const { kvs, header } = list.value;
    this.progress = [];
    // At a revision that the watch has reached, the keys only differ from the cache if events were still pending, or if
    // the cluster was restored and has passed that revision again.
    this.listener.found(this.table.replace(kvs.map(keyValueOf), revision || BigInt(header.revision)));
  }

  private receive({ watchId, revision, events, problem }: WatchReply): void {
    this.problem ??= problem;
    if (events.length > 0) this.silentChecks = 0;
    const unseen = events.filter(({ kv }) => kv.modRevision > this.table.revision);
    if (unseen.length > 0) this.progress = [];
    this.listener.found(unseen.flatMap((event) => this.table.apply(event)));

    const isProgress = watchId === -1 && this.problem === undefined;
    if (!isProgress || this.awaited === undefined || revision < this.awaited.revision) return;

    // Events can also overtake a report. Resuming from it would repeat them.
    if (revision >= this.reached) this.progress = [...this.progress, revision].slice(-PROGRESS_REPORTS);
    this.allowedSilentChecks = SILENT_CHECKS;
    this.listener.confirmed(this.awaited.at);
    this.awaited = undefined;
    this.silentChecks = 0;
  }
}
