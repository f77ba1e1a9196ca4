import { setMaxListeners } from "node:events";
import { EndpointProblem, pause, type MemberClient } from "../../client";
import type { RegistryContext } from "../context";
import { needsAction, retryDelayMs } from "../failures";
import type { Plan } from "./registration-options";

/** What a lease reports to each of its entries. */
export interface LeasedEntry {
  readonly plan: Plan;
  /** The lease was renewed. */
  confirm(): void;
  /** The lease may have expired. */
  mayBeLost(reason: string): void;
  leaseLost(): void;
  leaseGranted(): void;
  /** @param isCertain whether a member has confirmed it */
  leaseRevoked(isCertain: boolean): void;
  failed(problem: EndpointProblem): void;
}

interface Lease {
  readonly id: string;
  /** etcd grants more than was requested if the cluster's elections take long. */
  readonly ttlMs: number;
}

/**
 * With authentication, etcd checks for each write whether the user may write every other key of the lease
 * (`checkLeasePuts` in server/etcdserver/apply/apply_auth.go). With 5000 keys, the cluster did not respond
 * for minutes.
 */
const MAX_ENTRIES = 1000;

/**
 * Between attempts to revoke a lease: long enough for another member to become the leader, short compared with a
 * call.
 */
const REVOKE_RETRY_MS = 100;

/**
 * A lease that registrations with the same TTL share, like `concurrency.Session` of etcd's Go client: granted for the
 * first of them, granted again when it is lost, and revoked after the last one.
 */
export class SharedLease {
  /** By key. Closed entries stay here until their keys are certainly gone. */
  private readonly entries = new Map<string, LeasedEntry>();
  private openEntries = 0;
  private readonly ending = new AbortController();
  private resting = new AbortController();
  private end: Promise<boolean> | undefined;

  private lease: Lease | undefined;
  /** IDs of all leases so far. A member that lags behind may report a lease as expired too early. */
  private readonly leaseIds = new Set<string>();
  private renewAt = 0;
  /** When the lease expires, as far as this process knows; by `performance.now()`. */
  private expiresAt = Infinity;
  private expiry: NodeJS.Timeout | undefined;
  private lastProblem: EndpointProblem | undefined;

  constructor(
    private readonly context: RegistryContext,
    private readonly ttlSeconds: number,
  ) {
    setMaxListeners(0, this.ending.signal);
    void this.keep();
  }

  /** `undefined` while there is none. */
  get id(): string | undefined {
    return this.lease?.id;
  }

  get hasEnded(): boolean {
    return this.end !== undefined;
  }

  /** Whether it may have expired. Correct even if the process was suspended and its timers are late. */
  get mayHaveExpired(): boolean {
    return performance.now() >= this.expiresAt;
  }

  /** Whether an entry belongs to this registry, although its lease may have been replaced. */
  owns(leaseId: string): boolean {
    return this.leaseIds.has(leaseId);
  }

  /** Two entries with the same key need different leases, because the lease identifies the owner of the key. */
  accepts({ key, ttlSeconds }: Plan): boolean {
    const hasRoom = this.entries.size < MAX_ENTRIES && !this.entries.has(key);
    return !this.hasEnded && ttlSeconds === this.ttlSeconds && hasRoom;
  }

  add(entry: LeasedEntry): void {
    this.entries.set(entry.plan.key, entry);
    this.openEntries += 1;
  }

  /**
   * Called when the entry is closed, or another process owns its key. After the last entry, the lease is revoked, which
   * deletes all of its keys at once.
   *
   * @returns whether a member has confirmed that; `undefined` if other entries need the lease
   */
  async leave(): Promise<boolean | undefined> {
    this.openEntries -= 1;
    // Waits for other entries that are closed at the same time.
    await Promise.resolve();
    if (this.openEntries > 0) return undefined;
    this.end ??= this.revokeAll();
    return this.end;
  }

  /** Called when the key of a closed entry is certainly gone. */
  forget(entry: LeasedEntry): void {
    this.entries.delete(entry.plan.key);
  }

  /** etcd does not know the lease any more: it has expired or was revoked. */
  lost(id: string): void {
    if (this.lease?.id !== id) return;
    this.lease = undefined;
    clearTimeout(this.expiry);
    for (const entry of this.entries.values()) entry.leaseLost();
    this.renewAt = 0;
    this.resting.abort();
  }

  private async keep(): Promise<void> {
    let failures = 0;
    while (!this.ending.signal.aborted) {
      this.resting = new AbortController();
      let restMs: number;
      try {
        if (this.lease === undefined) await this.grant();
        else await this.renew(this.lease);
        failures = 0;
        restMs = this.renewAt - performance.now();
      } catch (error) {
        this.failed(error);
        restMs = retryDelayMs(failures);
        failures += 1;
      }
      await pause(restMs, this.resting.signal);
    }
  }

  private async grant(): Promise<void> {
    const sentAt = performance.now();
    // If a second member is asked as well, its lease expires with nothing attached to it.
    const { ID, TTL } = await this.hedged((member) =>
      member.call(
        (etcd, options) => etcd.leaseClient.leaseGrant({ TTL: this.ttlSeconds }, options),
        this.call,
      ),
    );
    this.lease = { id: ID, ttlMs: Number(TTL) * 1000 };
    this.leaseIds.add(ID);
    this.renewed(this.lease, sentAt);
    for (const entry of this.entries.values()) entry.leaseGranted();
  }

  private async renew(lease: Lease): Promise<void> {
    const sentAt = performance.now();
    const ttlSeconds = await this.hedged((member) => member.keepAlive(lease.id, this.call));
    if (ttlSeconds > 0) this.renewed(lease, sentAt);
    else this.lost(lease.id);
  }

  private renewed({ ttlMs }: Lease, sentAt: number): void {
    // Randomized, so that processes that were started together do not renew at the same time.
    this.renewAt = sentAt + (ttlMs / 3) * (0.9 + Math.random() / 10);
    this.expiresAt = sentAt + ttlMs;
    clearTimeout(this.expiry);
    this.expiry = setTimeout(() => {
      const why = this.lastProblem?.message ?? "this process was suspended or too busy";
      const reason = `not confirmed for ${ttlMs / 1000} s: ${why}`;
      for (const entry of this.entries.values()) entry.mayBeLost(reason);
    }, this.expiresAt - performance.now());
    if (this.mayHaveExpired) return;
    this.lastProblem = undefined;
    for (const entry of this.entries.values()) entry.confirm();
  }

  private async revokeAll(): Promise<boolean> {
    this.ending.abort();
    this.resting.abort();
    clearTimeout(this.expiry);
    // The previous lease may still exist, if a member has reported it as expired too early.
    const leaseIds = [...this.leaseIds].slice(-2);
    const revoked = await Promise.all(leaseIds.map((id) => this.revoke(id)));
    const isCertain = revoked.every(Boolean);
    for (const entry of this.entries.values()) entry.leaseRevoked(isCertain);
    return isCertain;
  }

  /**
   * Takes the time of two calls at most: one may be lost to a change of the leader.
   * @returns whether a member has confirmed it
   */
  private async revoke(leaseId: string): Promise<boolean> {
    const revokeAt = (member: MemberClient): Promise<unknown> =>
      member.call((etcd, options) => etcd.leaseClient.leaseRevoke({ ID: leaseId }, options));
    const signal = AbortSignal.timeout(2 * this.context.timing.callTimeoutMs);
    do {
      try {
        await this.hedged(revokeAt, signal);
        return true;
      } catch (error) {
        if (signal.aborted) return false;
        if (!(error instanceof EndpointProblem)) throw error;
        if (error.kind === "lease-not-found") return true;
        if (needsAction(error)) return false;
      }
    } while (await pause(REVOKE_RETRY_MS, signal));
    return false;
  }

  private failed(error: unknown): void {
    if (this.ending.signal.aborted) return;
    if (!(error instanceof EndpointProblem)) throw error;
    this.lastProblem = error;
    for (const entry of this.entries.values()) entry.failed(error);
  }

  /** Several attempts have to fit into the time between a renewal and the expiry of the lease. */
  private get call(): { readonly callTimeoutMs: number } {
    return { callTimeoutMs: Math.min(this.context.timing.callTimeoutMs, (this.ttlSeconds * 1000) / 5) };
  }

  private async hedged<T>(
    ask: (member: MemberClient) => Promise<T>,
    signal = this.ending.signal,
  ): Promise<T> {
    const { client, timing } = this.context;
    return (await client.hedged(ask, { hedgeAfterMs: timing.hedgeAfterMs, signal })).value;
  }
}
