import { hostname } from "node:os";
import { pause, settle, type Answer, type ClusterClient } from "../client";
import { ExternalError } from "../errors";
import { ask } from "./membership";

const KEY = Buffer.from("/cdktf-etcd/lock");
/** How long the lock of a killed run blocks the next one. */
const TTL_SECONDS = 20;
const RENEW_MS = 4000;
const POLL_MS = 500;

interface LockOptions {
  /** Connects to the members as they are now. */
  readonly withClient: <T>(use: (client: ClusterClient) => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
  readonly onLine: (line: string) => void;
}

interface Holder {
  readonly name: string;
  /** Changes with each renewal. */
  readonly revision: string;
}

/** Identifies this run for the user of another one. */
export function runName(): string {
  return `${process.env["USER"] ?? "a user"} on ${hostname()} (pid ${process.pid}, since ${new Date().toISOString()})`;
}

/**
 * Lets one run at a time change a cluster, from any computer. The lock is a key with a lease in the cluster itself.
 *
 * A cluster without a quorum or with a full database cannot store the key. Runs then go on without it, because they may
 * be the repair.
 */
export class ChangeLock {
  private readonly name = runName();
  private readonly released = new AbortController();
  private hasWarned = false;
  private renewing: Promise<void> | undefined;

  constructor(private readonly options: LockOptions) {}

  /**
   * Takes the lock, or checks that this run still has it: a laptop that slept may have lost it.
   *
   * @throws {ExternalError} if another run has it
   */
  async hold(): Promise<void> {
    const { signal, onLine } = this.options;
    let first: Holder | undefined;
    for (;;) {
      const answer = await this.renew();
      if (!answer.ok && first === undefined && !this.hasWarned)
        onLine(`warning: cannot lock the cluster: ${answer.problem.message}`);
      this.hasWarned = !answer.ok;
      const other = answer.ok ? answer.value : first;
      if (other === undefined) break;
      if (first === undefined)
        onLine(`the cluster is locked by ${other.name}; checking whether that run has ended`);
      first ??= other;
      if (!answer.ok || other.revision !== first.revision)
        throw new ExternalError(`the cluster is being changed by ${other.name}`, {
          remedy: "wait until that run has finished, then run the same command again",
        });
      await pause(POLL_MS, signal);
      signal.throwIfAborted();
    }
    this.renewing ??= this.keepRenewing();
  }

  /** If the members do not respond, the lock expires. */
  async release(): Promise<void> {
    this.released.abort();
    if (this.renewing === undefined) return;
    await this.renewing;
    const request = {
      compare: [{ key: KEY, target: "Value", result: "Equal", value: Buffer.from(this.name) } as const],
      success: [{ request_delete_range: { key: KEY } }],
    };
    await settle(this.options.withClient((client) => ask(client, ({ kv }, call) => kv.txn(request, call))));
  }

  private async keepRenewing(): Promise<void> {
    while (await pause(RENEW_MS, this.released.signal)) await this.renew();
  }

  /**
   * Writes the key with a new lease, unless another run has it.
   *
   * @returns the other run
   */
  private renew(): Promise<Answer<Holder | undefined>> {
    return settle(
      this.options.withClient(async (client) => {
        for (;;) {
          const [found] = (await ask(client, ({ kv }, call) => kv.range({ key: KEY }, call))).kvs;
          const revision = found?.mod_revision ?? "0";
          // A copy of the key without its lease, e.g. by `etcdctl make-mirror`, would never expire.
          if (found !== undefined && found.lease !== "0" && found.value.toString() !== this.name)
            return { name: found.value.toString(), revision };
          const { ID } = await ask(client, ({ leaseClient }, call) =>
            leaseClient.leaseGrant({ TTL: TTL_SECONDS }, call),
          );
          const request = {
            compare: [{ key: KEY, target: "Mod", result: "Equal", mod_revision: revision } as const],
            success: [{ request_put: { key: KEY, value: Buffer.from(this.name), lease: ID } }],
          };
          if ((await ask(client, ({ kv }, call) => kv.txn(request, call))).succeeded) return undefined;
        }
      }),
    );
  }
}
