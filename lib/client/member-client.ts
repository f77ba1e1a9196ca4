import type { Etcd3 } from "etcd3";
import { classify, endpointProblem, timedOut, type FailedCall } from "./classify";
import { withDeadline } from "./deadline";
import type { Endpoint } from "./endpoint";
import { Login, type UserCredentials } from "./login";
import { openEtcd3 } from "./open-etcd3";
import { EndpointProblem } from "./problem";
import type { TlsOptions } from "./tls";
import { RawWatch, type WatchListener } from "./watch";

export interface MemberClientOptions {
  readonly tls?: TlsOptions | undefined;
  readonly user?: UserCredentials | undefined;
  /** Timeout for a call that begins now. */
  readonly callTimeoutMs: () => number;
  /** Whether the connection is tuned for snapshots; see {@link MemberClient.forSnapshots}. @default false */
  readonly isForSnapshots?: boolean | undefined;
}

export interface CallOptions {
  /** Timeout of this call; `Infinity` for no limit. @default - the client's timeout */
  readonly callTimeoutMs?: number;
  /**
   * Whether the call needs a quorum.
   * @default true
   */
  readonly needsQuorum?: boolean;
  /**
   * Whether to send the call without the user.
   * @default false
   */
  readonly isAnonymous?: boolean;
}

/** Sends a request with the given client and options. */
export type MemberRequest<T> = (etcd: Etcd3, options: { deadline: number }) => Promise<T>;

/** A client of etcd3. It is closed when it is abandoned and no call uses it. */
interface Connection {
  readonly etcd: Etcd3;
  readonly login: Login | undefined;
  uses: number;
  isAbandoned: boolean;
}

/** Factor by which the time limit grows for a call that may have to log in first. */
const TIMEOUTS_WITH_LOGIN = 2;

/**
 * The client for one member. Each call is one attempt with a deadline, and fails with an `EndpointProblem`. After a
 * connection problem, the next call opens a new connection. Otherwise gRPC would report the last error again ("sticky
 * TF mode", https://github.com/grpc/grpc-node/pull/2602), or keep a dead connection.
 */
export class MemberClient {
  private connection: Connection | undefined;
  private isClosed = false;
  private succeededAt = -Infinity;
  private failedAt = -Infinity;

  constructor(
    readonly endpoint: Endpoint,
    private readonly options: MemberClientOptions,
  ) {}

  /** Time of the last failure by `performance.now()`; -Infinity if the last call succeeded. */
  get failingSince(): number {
    return this.failedAt > this.succeededAt ? this.failedAt : -Infinity;
  }

  /**
   * Creates the client without connecting.
   *
   * @throws UsageError if the certificates given cannot be used
   */
  prepare(): void {
    if (!this.isClosed) this.connection ??= this.open();
  }

  /**
   * Sends a request to this member, with a deadline.
   *
   * @throws EndpointProblem
   */
  async call<T>(ask: MemberRequest<T>, options: CallOptions = {}): Promise<T> {
    const { callTimeoutMs = this.options.callTimeoutMs(), needsQuorum = true, isAnonymous = false } = options;
    const call = { callTimeoutMs: callTimeoutMs === Infinity ? 0 : callTimeoutMs, needsQuorum };
    return this.using(async (connection) => {
      const login = isAnonymous ? undefined : connection.login;
      const etcd = (isAnonymous ? connection.login?.anonymous : undefined) ?? connection.etcd;
      const deadline = Date.now() + callTimeoutMs;
      return withDeadline(
        attempt(() => ask(etcd, { deadline }), call, login),
        // This timeout also covers the time before the call. The deadline of the call comes first, as its error is more
        // precise.
        callTimeoutMs * (login === undefined ? 1 : TIMEOUTS_WITH_LOGIN) + 50,
        () => timedOut(callTimeoutMs, call),
      );
    });
  }

  /**
   * Renews a lease on a new stream, and returns its TTL in seconds. On an open stream, a frozen member or an expired
   * token would not be noticed.
   *
   * @throws EndpointProblem
   */
  keepAlive(leaseId: string, options: CallOptions = {}): Promise<number> {
    return this.call((etcd, { deadline }) => keepAliveOnce(etcd, leaseId, deadline), options);
  }

  /**
   * Opens a stream for watches, without waiting for the member: its first response is the reply to `create`.
   *
   * @param options.requiresLeader whether the stream ends when the member loses its leader
   */
  async watch(listener: WatchListener, { requiresLeader = true } = {}): Promise<RawWatch> {
    return this.using(async (connection) => {
      const ended = (problem: EndpointProblem | undefined): void => {
        if (problem !== undefined) this.noteFailure(problem, connection);
        this.release(connection);
        listener.ended(problem);
      };
      const call = { callTimeoutMs: this.options.callTimeoutMs(), needsQuorum: false };
      const open = (): Promise<RawWatch> =>
        RawWatch.open(connection.etcd, { ...listener, ended }, requiresLeader);
      const watch = await attempt(open, call, connection.login);
      // `ended` releases the connection.
      connection.uses += 1;
      return watch;
    });
  }

  /**
   * Returns a new client for this member, which is fast over long distances but does not notice a dead connection. The
   * caller must limit the time without data, and close the client.
   */
  forSnapshots(): MemberClient {
    return new MemberClient(this.endpoint, { ...this.options, isForSnapshots: true });
  }

  /** Records that the member does not respond, so that the next call opens a new connection. */
  markUnresponsive(): void {
    this.failedAt = performance.now();
    this.abandon(this.connection);
  }

  close(): void {
    this.isClosed = true;
    this.abandon(this.connection);
  }

  private async using<T>(use: (connection: Connection) => Promise<T>): Promise<T> {
    if (this.isClosed) throw endpointProblem("disconnected", "the client is closed");
    const connection = (this.connection ??= this.open());
    connection.uses += 1;
    try {
      const value = await use(connection);
      this.succeededAt = performance.now();
      return value;
    } catch (error) {
      if (error instanceof EndpointProblem) this.noteFailure(error, connection);
      throw error;
    } finally {
      this.release(connection);
    }
  }

  private open(): Connection {
    const { tls, user, callTimeoutMs, isForSnapshots } = this.options;
    const connect = (): Etcd3 => openEtcd3(this.endpoint, { tls, leftMs: callTimeoutMs, isForSnapshots });
    const etcd = connect();
    const login = user === undefined ? undefined : new Login(etcd, connect(), user, callTimeoutMs);
    return { etcd, login, uses: 0, isAbandoned: false };
  }

  private noteFailure(problem: EndpointProblem, connection: Connection): void {
    const isBroken = !isFromMember(problem);
    if (isBroken || isUnhealthy(problem)) this.failedAt = performance.now();
    if (isBroken) this.abandon(connection);
  }

  private abandon(connection: Connection | undefined): void {
    if (connection === undefined || connection.isAbandoned) return;
    connection.isAbandoned = true;
    if (this.connection === connection) this.connection = undefined;
    if (connection.uses === 0) closeAll(connection);
  }

  private release(connection: Connection): void {
    connection.uses -= 1;
    if (connection.isAbandoned && connection.uses === 0) closeAll(connection);
  }
}

/**
 * Returns the revision of the cluster by reading a single key. This is the cheapest request that needs a quorum, so
 * members that are frozen or partitioned do not respond.
 *
 * @throws EndpointProblem
 */
export async function readRevision(member: MemberClient, key: Buffer): Promise<bigint> {
  const { header } = await member.call((etcd, options) => etcd.kv.range({ key, keys_only: true }, options));
  return BigInt(header.revision);
}

/** Whether the member itself rejected the request, which means that the connection works. */
const isFromMember = ({ kind, detail }: EndpointProblem): boolean =>
  kind === "invalid-token" || /etcdserver: |auth: |lease/.test(detail);

/** Whether the member rejected the request because of its own state. */
const isUnhealthy = ({ kind }: EndpointProblem): boolean =>
  kind === "no-leader" || kind === "no-quorum" || kind === "learner" || kind === "corrupt";

function closeAll({ etcd, login }: Connection): void {
  etcd.close();
  login?.anonymous.close();
}

/** Sends a call, and repeats it with a new token if the member rejected the token. */
async function attempt<T>(ask: () => Promise<T>, call: FailedCall, login: Login | undefined): Promise<T> {
  const token = login?.current;
  try {
    return await ask();
  } catch (error) {
    const problem = classify(error, call);
    if (login?.discardRejected(problem, token) !== true) throw problem;
  }
  try {
    return await ask();
  } catch (error) {
    throw classify(error, call);
  }
}

async function keepAliveOnce(etcd: Etcd3, leaseId: string, deadline: number): Promise<number> {
  const stream = await etcd.leaseClient.leaseKeepAlive({ deadline });
  try {
    return await new Promise<number>((resolve, reject) => {
      stream.on("data", ({ TTL }) => resolve(Number(TTL)));
      // Needed after cancel(), too: gRPC then reports CANCELLED, and an error event without a listener would end the
      // process.
      stream.on("error", reject);
      stream.on("end", () => reject(endpointProblem("disconnected", "the stream ended without a response")));
      stream.write({ ID: leaseId });
    });
  } finally {
    stream.cancel();
  }
}
