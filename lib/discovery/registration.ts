import { EventEmitter } from "node:events";
import { EndpointProblem, keyValueOf } from "../client";
import type { CallOptions, KeyValue, MemberClient, MemberRequest } from "../client";
import { ExternalError } from "../common/errors";
import { pause } from "../common/poll";
import type { RegistryContext } from "./context";
import { emitSafely, Loop, type ReadyOptions } from "./loop";
import { checkOptions, type RegisterOptions } from "./register-options";

/**
 * The state of a service instance's registration in etcd:
 * - `registering`: the key is not written yet
 * - `registered`: the key exists, and etcd has confirmed it within the lease's TTL
 * - `recovering`: the key is lost or no longer confirmed, and is being registered again
 * - `replaced`: ended, because another process has registered under the same name
 * - `withdrawn`: ended by `close()`
 */
export type RegistrationState = "registering" | "registered" | "recovering" | "replaced" | "withdrawn";

/** Events that a {@link Registration} emits while it keeps a service instance registered in etcd. */
export interface RegistrationEvents {
  /**
   * The registration's state has changed. For the state `recovering`, `reason` says why, e.g. `its key was deleted`.
   */
  state: [{ readonly state: RegistrationState; readonly reason: string | undefined }];
  /** A request to register the service instance or to renew its lease failed. It is retried automatically. */
  problem: [EndpointProblem];
}

/** The validated options for registering a service instance in etcd, with a `version` that each update increments. */
type Entry = ReturnType<typeof checkOptions> & { readonly version: number };

/**
 * Keeps one service instance registered in etcd, as a key with its own lease. Renews the lease, and creates the key and
 * the lease again if they are lost.
 */
export class Registration extends EventEmitter<RegistrationEvents> {
  /** The service instance's key in etcd, e.g. `/micro/shop/web-1`. */
  readonly key: string;
  private readonly loop = new Loop();
  private readonly everyMs: number;
  private currentState: RegistrationState = "registering";
  private wanted: Entry;
  private written: (Entry & { readonly modRevision: bigint }) | undefined;
  /**
   * IDs of all leases that this registration was granted, newest first. Old IDs are kept because the key can still be
   * attached to an old lease, if a member reported that lease as expired too early.
   */
  private readonly leaseIds: string[] = [];
  /** The etcd member that answered the previous request. The next request tries it first. */
  private member: MemberClient | undefined;
  private expiry: NodeJS.Timeout | undefined;
  private revoking: Promise<boolean> | undefined;

  /** Starts to register the service instance in etcd. @internal Applications use `ServiceRegistry`. */
  constructor(
    private readonly context: RegistryContext,
    options: RegisterOptions,
  ) {
    super();
    this.wanted = { ...checkOptions(options, context.layout), version: 0 };
    this.key = `${context.layout.prefix}${this.wanted.service}/${this.wanted.instance}`;
    // With the time of the step itself, a lost key is back within a third of the TTL.
    this.everyMs = (this.wanted.ttlSeconds * 1000) / 4;
    context.open.add(this);
    void this.loop.run(this.everyMs, this.step.bind(this), (problem) => this.emit("problem", problem));
  }

  get state(): RegistrationState {
    return this.currentState;
  }

  /**
   * Waits until the service instance is registered in etcd.
   *
   * @throws EndpointProblem if the user, the permissions or the certificates have to be corrected
   * @throws ExternalError after `timeoutMs`, or once the registration is replaced or closed
   */
  ready(options?: ReadyOptions): Promise<void> {
    return this.loop.until(() => this.state === "registered", options);
  }

  /**
   * Changes the service instance's endpoint, metadata or both. Waits until etcd has stored this update or a newer one.
   * A failed write is retried, unless etcd rejects it as too large.
   *
   * @throws UsageError for invalid values, and the same errors as `ready()`
   */
  async update(change: Partial<Pick<RegisterOptions, "endpoint" | "metadata">>): Promise<void> {
    const { endpoint = this.wanted.endpoint, metadata = this.wanted.metadata } = change;
    const version = this.wanted.version + 1;
    this.wanted = { ...checkOptions({ ...this.wanted, endpoint, metadata }, this.context.layout), version };
    this.loop.wake();
    await this.loop.until(() => (this.written?.version ?? 0) >= version);
  }

  /**
   * Deregisters the service instance. If etcd does not confirm that within twice `callTimeoutMs`, `isConfirmed` is
   * false, and the key expires with its lease.
   */
  async close(): Promise<{ readonly isConfirmed: boolean }> {
    const isConfirmed = await this.end(new ExternalError(`the registration of ${this.key} is closed`));
    this.enter("withdrawn");
    return { isConfirmed };
  }

  /** Renews the lease, and writes the service instance's key to etcd if it is missing or out of date. */
  private async step(): Promise<void> {
    const entry = this.wanted;
    const expiresAt = performance.now() + entry.ttlSeconds * 1000;
    const leaseId = await this.renewLease();

    // The read includes the value. Without it, etcd 3.7 would also omit the lease.
    const { kvs } = await this.call((etcd, call) => etcd.kv.range({ key: Buffer.from(this.key) }, call));
    const [found] = kvs.map(keyValueOf);
    if (found === undefined) this.lost("its key was deleted");
    else if (this.isSuccessor(found)) {
      void this.end(new ExternalError(`another process has registered ${this.key}`));
      this.enter("replaced");
      return;
    }

    const modRevision = await this.write(entry, leaseId, found).catch((error: unknown) => {
      // An update that can never be written would keep a lost key from coming back.
      if (error instanceof EndpointProblem && error.kind === "too-large" && this.wanted === entry) {
        this.wanted = this.written ?? entry;
      }
      throw error;
    });
    this.loop.signal.throwIfAborted();
    if (modRevision === undefined) {
      this.loop.wake();
      return;
    }

    this.written = { ...entry, modRevision };
    this.confirm(Math.max(0, expiresAt - performance.now()));
  }

  /** Renews the lease, or grants a new lease if there is none, and returns its ID. */
  private async renewLease(): Promise<string> {
    const [id] = this.leaseIds;
    if (id !== undefined && (await this.ask((member, limit) => member.keepAlive(id, limit))) > 0) return id;

    this.lost("its lease had expired or was revoked");
    // If a second member grants a lease too, or the response comes after close(), that lease expires without a key.
    const request = { TTL: this.wanted.ttlSeconds };
    const { ID } = await this.call((etcd, call) => etcd.leaseClient.leaseGrant(request, call));
    this.leaseIds.unshift(ID);
    return ID;
  }

  /** Whether a different process has overwritten this registration's etcd key, using its own lease. */
  private isSuccessor({ leaseId, modRevision }: KeyValue): boolean {
    const isForeign = leaseId !== "0" && !this.leaseIds.includes(leaseId);
    // An older key does not count, because restoring a backup can bring back the key of a previous process.
    return isForeign && this.written !== undefined && modRevision > this.written.modRevision;
  }

  /**
   * Writes the service instance's key to etcd with compare-and-swap, unless it already has this value and lease.
   *
   * @param found the key as it was last read; `undefined` if it did not exist
   * @returns the key's mod revision; `undefined` if the key has changed since that read
   */
  private async write(entry: Entry, lease: string, found: KeyValue | undefined): Promise<bigint | undefined> {
    const { fixedFields, endpointField, metadataField } = this.context.layout;
    const fields = { ...fixedFields, [endpointField]: entry.endpoint, [metadataField]: entry.metadata };
    const key = Buffer.from(this.key);
    const value = Buffer.from(JSON.stringify(fields));
    if (found?.leaseId === lease && found.value.equals(value)) return found.modRevision;

    // A member that hangs may apply the write much later. The comparison keeps it from replacing a newer value.
    const mod_revision = String(found?.modRevision ?? 0);
    const compare = [{ key, target: "Mod", result: "Equal", mod_revision } as const];
    const success = [{ request_put: { key, value, lease } }];
    const { succeeded, header } = await this.call((etcd, call) => etcd.kv.txn({ compare, success }, call));
    return succeeded ? BigInt(header.revision) : undefined;
  }

  /**
   * Deregisters the service instance: stops renewing its lease, and revokes it. Returns whether etcd confirmed that.
   */
  private end(reason: Error): Promise<boolean> {
    this.loop.stop(reason);
    clearTimeout(this.expiry);
    // Revoking deletes the key unless a different process has taken it over. It also makes pending writes fail.
    this.revoking ??= Promise.all(this.leaseIds.slice(0, 2).map((id) => this.revoke(id)))
      .then((results) => results.every(Boolean))
      .finally(() => this.context.open.delete(this));
    return this.revoking;
  }

  /**
   * Revokes a lease, and returns whether it is gone. Retries for up to twice `callTimeoutMs`, because a request can get
   * lost during a leader election.
   */
  private async revoke(ID: string): Promise<boolean> {
    const signal = AbortSignal.timeout(2 * this.context.callTimeoutMs);
    do {
      try {
        await this.call((etcd, call) => etcd.leaseClient.leaseRevoke({ ID }, call), signal);
        return true;
      } catch (error) {
        if (error instanceof EndpointProblem && error.kind === "lease-not-found") return true;
      }
    } while (await pause(100, signal));
    return false;
  }

  private call<T>(request: MemberRequest<T>, signal?: AbortSignal): Promise<T> {
    return this.ask((member, limit) => member.call(request, limit), signal);
  }

  private async ask<T>(
    send: (to: MemberClient, limit: CallOptions) => Promise<T>,
    signal = this.loop.signal,
  ) {
    // Several attempts have to fit into one TTL.
    const limit = { callTimeoutMs: Math.min(this.context.callTimeoutMs, this.everyMs) };
    const answer = await this.context.client.hedged((to) => send(to, limit), { first: this.member, signal });
    this.member = answer.member;
    return answer.value;
  }

  private confirm(validForMs: number): void {
    clearTimeout(this.expiry);
    this.expiry = setTimeout(() => {
      const reason = this.loop.problem?.message ?? "this process was suspended or too busy";
      this.lost(`not confirmed for ${this.wanted.ttlSeconds} s: ${reason}`);
    }, validForMs);
    this.enter("registered");
  }

  private lost(reason: string): void {
    if (this.state === "registered") this.enter("recovering", reason);
  }

  private enter(state: RegistrationState, reason?: string): void {
    if (state === this.state) return;
    this.currentState = state;
    emitSafely(() => this.emit("state", { state, reason }));
  }
}
