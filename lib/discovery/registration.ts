import { EventEmitter } from "node:events";
import { EndpointProblem, keyValueOf, pause } from "../client";
import type { CallOptions, KeyValue, MemberClient, MemberRequest } from "../client";
import { ExternalError } from "../common/errors";
import type { RegistryContext } from "./context";
import { emitSafely, Loop, type ReadyOptions } from "./loop";
import { checkOptions, type RegisterOptions } from "./register-options";

/**
 * The state of a registration:
 * - `registering`: not listed yet
 * - `registered`: listed, and confirmed by a quorum within the TTL
 * - `recovering`: lost or no longer confirmed, and being registered again
 * - `replaced`: ended, because another process has registered under the same name
 * - `withdrawn`: closed
 */
export type RegistrationState = "registering" | "registered" | "recovering" | "replaced" | "withdrawn";

/** Events of a registration. */
export interface RegistrationEvents {
  /** The state has changed. `recovering` has a reason, e.g. `its key was deleted`. */
  state: [{ readonly state: RegistrationState; readonly reason: string | undefined }];
  /** An attempt failed. It is retried automatically. */
  problem: [EndpointProblem];
}

/** The validated options of a registration. `version` counts the calls of `update()`. */
type Entry = ReturnType<typeof checkOptions> & { readonly version: number };

/** One instance of a service: a key with a lease of its own. Both are created again if they are lost. */
export class Registration extends EventEmitter<RegistrationEvents> {
  /** The key in etcd. */
  readonly key: string;
  private readonly loop = new Loop();
  private readonly everyMs: number;
  private currentState: RegistrationState = "registering";
  private wanted: Entry;
  private written: (Entry & { readonly modRevision: bigint }) | undefined;
  /**
   * IDs of the granted leases, the latest first. The key can still have an earlier one, if a member reported its end
   * too early.
   */
  private readonly leaseIds: string[] = [];
  /** The member that responded last. */
  private member: MemberClient | undefined;
  private expiry: NodeJS.Timeout | undefined;
  private revoking: Promise<boolean> | undefined;

  /** Starts to register the instance. @internal Applications use `ServiceRegistry`. */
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
   * Waits until the instance is listed.
   *
   * @throws EndpointProblem if the user, the permissions or the certificates have to be corrected
   * @throws ExternalError after `timeoutMs`, or once the registration is replaced or closed
   */
  ready(options?: ReadyOptions): Promise<void> {
    return this.loop.until(() => this.state === "registered", options);
  }

  /**
   * Replaces the endpoint, the metadata or both, and waits until this update or a later one is written.
   *
   * @throws UsageError for invalid values; the errors of `ready()`. The write is retried unless it is `too-large`.
   */
  async update(change: Partial<Pick<RegisterOptions, "endpoint" | "metadata">>): Promise<void> {
    const { endpoint = this.wanted.endpoint, metadata = this.wanted.metadata } = change;
    const version = this.wanted.version + 1;
    this.wanted = { ...checkOptions({ ...this.wanted, endpoint, metadata }, this.context.layout), version };
    this.loop.wake();
    await this.loop.until(() => (this.written?.version ?? 0) >= version);
  }

  /** Removes the entry. If no member confirms that within two call timeouts, the entry expires with its lease. */
  async close(): Promise<{ readonly isConfirmed: boolean }> {
    const isConfirmed = await this.end(new ExternalError(`the registration of ${this.key} is closed`));
    this.enter("withdrawn");
    return { isConfirmed };
  }

  /** Renews the lease, reads the key, and writes it if it is missing or different. */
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

  /** Whether another process has registered since the last write. A restore can bring back a predecessor's entry. */
  private isSuccessor({ leaseId, modRevision }: KeyValue): boolean {
    const isForeign = leaseId !== "0" && !this.leaseIds.includes(leaseId);
    return isForeign && this.written !== undefined && modRevision > this.written.modRevision;
  }

  /**
   * Writes the entry, unless the key already has this value and lease.
   *
   * @returns the revision of the entry; `undefined` if the key has changed since it was `found`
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
   * Stops renewing and revokes the lease, and returns whether that was confirmed. Revoking the lease deletes the key,
   * unless another process has taken it, and makes every late write fail.
   */
  private end(reason: Error): Promise<boolean> {
    this.loop.stop(reason);
    clearTimeout(this.expiry);
    this.revoking ??= Promise.all(this.leaseIds.slice(0, 2).map((id) => this.revoke(id)))
      .then((results) => results.every(Boolean))
      .finally(() => this.context.open.delete(this));
    return this.revoking;
  }

  /**
   * Revokes a lease, and returns whether it is gone. It retries for two call timeouts, because a call may be lost in an
   * election.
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
