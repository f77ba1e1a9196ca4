import { EventEmitter } from "node:events";
import type { EndpointProblem } from "../../client";
import { ExternalError } from "../../common/errors";
import type { RegistryContext } from "../context";
import { emitSafely, needsAction } from "../failures";
import type { Metadata, ServiceInstance } from "../service-instance";
import { Waiters, type WaitOptions } from "../waiters";
import { Entry, type Written } from "./entry";
import type { EntryWriter } from "./entry-writer";
import {
  contentOf,
  type Content,
  type Plan,
  type RegistrationEvents,
  type RegistrationState,
  type Withdrawal,
} from "./registration-options";
import { withdrawOnSignals } from "./withdraw-on-signal";

/**
 * One running copy of a service, listed in etcd until it is closed. When the entry is lost (its lease expires or is
 * revoked, its key is deleted, members fail, the cluster has no quorum for long), it is written again as soon as a
 * majority of the members responds.
 *
 * It keeps the process alive until it is closed. A process that dies without closing it stays listed until
 * the lease expires.
 */
export class Registration<M extends object = Metadata> extends EventEmitter<RegistrationEvents<M>> {
  readonly service: string;
  readonly instance: string;
  /** The key in etcd. */
  readonly key: string;
  private readonly entry: Entry;
  private readonly waiters = new Waiters<{
    readonly instance: ServiceInstance<M>;
    readonly version: number;
  }>();
  private readonly stopListening: () => void;
  private lastState: RegistrationState = "registering";
  private instanceNow: ServiceInstance<M> | undefined;
  private latestVersion = 0;
  private writtenVersion = 0;
  private lastProblem: EndpointProblem | undefined;
  private closing: Promise<Withdrawal> | undefined;

  /**
   * For `ServiceRegistry.register()`.
   *
   * @param ended called at the end: when it is closed, or when it is replaced and its lease is revoked if no other
   * registration needs it
   */
  constructor(
    private readonly context: RegistryContext,
    writer: EntryWriter,
    plan: Plan,
    private readonly ended: () => void,
  ) {
    super();
    ({ service: this.service, instance: this.instance, key: this.key } = plan);
    this.entry = new Entry(context, writer, plan, {
      confirmed: () => this.confirmed(),
      written: (written, content) => this.written(written, content),
      lost: (reason) => {
        if (this.lastState === "registered") this.enter("recovering", reason);
      },
      replaced: () => this.replaced(),
      failed: (problem) => this.failed(problem),
    });
    this.stopListening = withdrawOnSignals(plan.withdrawOn, {
      withdraw: () => this.withdraw(),
      dismiss: () => this.dismiss(),
    });
  }

  get state(): RegistrationState {
    return this.lastState === "registered" && this.entry.lease.mayHaveExpired ? "recovering" : this.lastState;
  }

  /** The last written instance; `undefined` before the first write, and after it is replaced or withdrawn. */
  get current(): ServiceInstance<M> | undefined {
    return this.instanceNow;
  }

  /**
   * Waits until it is listed.
   *
   * If this fails, the registration continues to retry until `close()`.
   *
   * @param options.timeoutMs longest time to wait, in milliseconds. @default - as long as it takes
   * @throws EndpointProblem if the user, the permissions or the certificates have to be corrected
   * @throws ExternalError after `timeoutMs`, with the last problem; once it is replaced or closed
   * @throws the signal's reason
   */
  async ready(options: WaitOptions = {}): Promise<ServiceInstance<M>> {
    options.signal?.throwIfAborted();
    this.assertOpen();
    if (this.state === "registered" && this.instanceNow !== undefined) return this.instanceNow;
    const { instance } = await this.waiters.wait(
      () => true,
      options,
      (timeoutMs) => this.timedOut(timeoutMs),
    );
    return instance;
  }

  /**
   * Writes a new endpoint, new metadata (replacing all of it) or both. If several updates are pending, only the last
   * one may be written, and the others resolve with it. If the user lacks permission, this fails, but the entry is
   * written as soon as the permission is granted.
   *
   * @throws UsageError for what cannot be written
   * @throws EndpointProblem if the user or the permissions have to be corrected; an entry that is too large is given
   * up, and the one before stays
   * @throws ExternalError once it is replaced or closed
   */
  async update(change: {
    readonly endpoint?: string | undefined;
    readonly metadata?: M | undefined;
  }): Promise<ServiceInstance<M>> {
    this.assertOpen();
    const { endpoint = this.entry.content.endpoint, metadata = this.entry.content.metadata } = change;
    const version = this.latestVersion + 1;
    const content = contentOf(this.context.layout, this, { endpoint, metadata }, version);
    this.latestVersion = version;
    const written = this.waiters.wait((value) => value.version >= version);
    this.entry.update(content);
    return (await written).instance;
  }

  /**
   * Withdraws the entry. Takes at most the timeout of two calls. If no member has confirmed it by then,
   * the entry is removed later: when a member responds, or when the lease expires.
   */
  async close(): Promise<Withdrawal> {
    const withdrawal = await this.withdraw();
    this.dismiss();
    return withdrawal;
  }

  private withdraw(): Promise<Withdrawal> {
    this.closing ??= this.withdrawOnce();
    return this.closing;
  }

  private async withdrawOnce(): Promise<Withdrawal> {
    this.stopListening();
    const isConfirmed = await this.entry.close();
    this.instanceNow = undefined;
    this.enter(
      "withdrawn",
      isConfirmed ? undefined : "not confirmed by any member: the entry is removed when its lease expires",
    );
    this.ended();
    return { isConfirmed };
  }

  private dismiss(): void {
    this.waiters.rejectAll(this.endedError());
  }

  private confirmed(): void {
    this.enter("registered", undefined);
    if (this.instanceNow !== undefined)
      this.waiters.resolve({ instance: this.instanceNow, version: this.writtenVersion });
  }

  private written(written: Written, { endpoint, metadata, version }: Content): void {
    const { service, instance, key } = this;
    const current = { service, instance, key, endpoint, metadata: metadata as M, ...written };
    this.instanceNow = current;
    this.writtenVersion = version;
    emitSafely(() => this.emit("written", current));
  }

  private replaced(): void {
    this.stopListening();
    this.instanceNow = undefined;
    this.enter("replaced", "another process has registered under the same name");
    this.dismiss();
    void this.entry.close().then(this.ended);
  }

  private failed(problem: EndpointProblem): void {
    this.lastProblem = problem;
    if (needsAction(problem)) this.waiters.rejectAll(problem);
    emitSafely(() => this.emit("problem", problem));
  }

  private enter(state: RegistrationState, reason: string | undefined): void {
    const previous = this.lastState;
    if (previous === state) return;
    this.lastState = state;
    emitSafely(() => this.emit("state", { state, previous, reason }));
  }

  private assertOpen(): void {
    if (this.closing !== undefined || this.lastState === "replaced") throw this.endedError();
  }

  private endedError(): ExternalError {
    return this.lastState === "replaced"
      ? new ExternalError(`another process has registered ${this.key}`, {
          remedy: "Use another instance name, or set onReplaced to retake.",
        })
      : new ExternalError(`the registration of ${this.key} is closed`, { remedy: "Register again." });
  }

  private timedOut(timeoutMs: number): ExternalError {
    const { lastProblem } = this;
    const why = lastProblem === undefined ? "" : `: ${lastProblem.message}`;
    return new ExternalError(`${this.key} was not registered within ${timeoutMs} ms${why}`, {
      remedy: lastProblem?.remedy,
      cause: lastProblem,
    });
  }
}
