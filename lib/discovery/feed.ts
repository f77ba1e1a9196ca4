import { keyValueOf, readRevision, settle, timedOut } from "../client";
import type { ClusterClient, EndpointProblem, MemberClient, RawWatch, WatchReply } from "../client";
import type { Finding, InstanceTable } from "./instances";

export const CHECK_EVERY_MS = 500;
/** Number of checks without events or a progress report after which a watch counts as hung. */
const SILENT_CHECKS = 2;
/**
 * Upper limit for the number of silent checks. The allowed number doubles with each hung watch in a row, because the
 * watch may only be slow to read the history.
 */
const MAX_SILENT_CHECKS = 32;
/**
 * Number of progress reports without an event, about 5 s, after which a watch may resume from the first of them. Early
 * 3.5 releases report progress before pending events, which they send every 100 ms
 * (https://github.com/etcd-io/etcd/issues/15220).
 */
const PROGRESS_REPORTS = 10;
/**
 * Most revisions that a new watch catches up on; beyond that, the latest keys are listed. With values of 1 kB, etcd
 * reads this much history in about 50 ms.
 */
const MAX_MISSED_REVISIONS = 10_000n;

interface FeedListener {
  found(findings: readonly Finding[]): void;
  /** Called when the table is known to have all changes up to the time `at`, by `performance.now()`. */
  confirmed(at: number): void;
}

/**
 * Keeps a table of instances up to date: lists its keys, watches them on one member, and checks this member and the
 * watch.
 */
export class Feed {
  private member: MemberClient | undefined;
  private watch: RawWatch | undefined;
  /** Why the watch has ended. */
  private problem: EndpointProblem | undefined;
  /** Revision and time of the oldest check that the watch has not caught up with. */
  private awaited: { readonly revision: bigint; readonly at: number } | undefined;
  private silentChecks = 0;
  private allowedSilentChecks = SILENT_CHECKS;
  /** Revisions of the latest progress reports since the table's last update, the oldest first. */
  private progress: bigint[] = [];

  constructor(
    private readonly client: ClusterClient,
    private readonly table: InstanceTable,
    private readonly listener: FeedListener,
  ) {}

  /** Starts the watch, moves it to a different member, or checks it. @throws EndpointProblem; the signal's reason */
  async check(signal: AbortSignal): Promise<void> {
    this.throwIfBroken();

    const at = performance.now();
    const known = this.reached;
    // The read needs a quorum, so a different member responds first if this one is frozen or cut off. It also renews
    // an expired token, which a watch cannot do.
    const read = (member: MemberClient): Promise<bigint> => readRevision(member, this.table.range.key);
    const { member, value: revision } = await this.client.hedged(read, { first: this.member, signal });

    const isRestored = revision < known;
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
    this.watch.create({ ...this.table.range, watchId: 1, startRevision: this.table.revision });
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

  /**
   * Where the next watch starts, or 0 for the latest revision. It must be recent: etcd reads the later history of all
   * keys, and blocks writes meanwhile (`syncWatchers` in etcd's server/storage/mvcc/watchable_store.go).
   */
  private resumeRevision(latest: bigint): bigint {
    if (latest - this.reached > MAX_MISSED_REVISIONS) return 0n;

    return this.progress.at(-PROGRESS_REPORTS) ?? this.table.revision;
  }

  /**
   * Closes the watch and throws if it has ended or hangs. The next check prefers a different member, even if reads
   * still work.
   */
  private throwIfBroken(): void {
    const isHung = this.silentChecks >= this.allowedSilentChecks;
    const problem = this.problem ?? (isHung ? timedOut(this.silentChecks * CHECK_EVERY_MS) : undefined);
    if (problem === undefined) return;

    if (isHung) this.allowedSilentChecks = Math.min(2 * this.allowedSilentChecks, MAX_SILENT_CHECKS);
    this.close();
    this.member?.markUnresponsive();
    this.member = this.client.ranked()[0];
    throw problem;
  }

  /**
   * Lists the keys at a revision, or at the latest one for 0. At a revision that the watch has reached, the list only
   * differs if events were still to come, or if the cluster was restored and has passed that revision again.
   */
  private async list(member: MemberClient, revision: bigint, signal: AbortSignal): Promise<void> {
    const request = { ...this.table.range, revision: String(revision) };
    const list = await settle(member.call((etcd, call) => etcd.kv.range(request, call)));
    signal.throwIfAborted();
    if (!list.ok && list.problem.kind === "compacted" && revision > 0n) return this.list(member, 0n, signal);
    if (!list.ok) throw list.problem;

    const { kvs, header } = list.value;
    this.progress = [];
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
