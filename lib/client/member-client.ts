import type { Etcd3 } from "etcd3";
import { classify, endpointProblem, timedOut, type FailedCall } from "./classify";
import { withDeadline } from "./deadline";
import type { Endpoint } from "./endpoint";
import { Login, type UserCredentials } from "./login";
import { openEtcd3, type Etcd3Options } from "./open-etcd3";
import { EndpointProblem } from "./problem";
import { RawWatch, type WatchListener } from "./watch";

export interface MemberClientOptions extends Etcd3Options {
  /** Credentials for clusters with authentication. @default - none */
  readonly user?: UserCredentials | undefined;
}

export interface CallOptions {
  /** Timeout of this call; `Infinity` for no limit. @default - the client's timeout */
  readonly callTimeoutMs?: number;
  /**
   * Whether the call needs a quorum. If so, a timeout is reported as `no-quorum` instead of `timed-out`.
   * @default true
   */
  readonly needsQuorum?: boolean;
  /**
   * Whether to send the call without logging in, even if the client has a user name and password.
   * @default false
   */
  readonly isAnonymous?: boolean;
}

/** A callback that sends one request to a member with the given etcd3 client and gRPC deadline. */
export type MemberRequest<T> = (etcd: Etcd3, options: { deadline: number }) => Promise<T>;

/** An etcd3 client with a count of the calls and watches that use it, so that closing it can wait for them. */
interface Connection {
  readonly etcd: Etcd3;
  readonly login: Login | undefined;
  uses: number;
  isAbandoned: boolean;
}

/** Multiplier for a call's timeout if the client uses a password, to leave time for a login before the call. */
const TIMEOUTS_WITH_LOGIN = 2;

/**
 * A client for a single etcd member, whose calls have a deadline and report failures as `EndpointProblem`. It opens a
 * new connection after a connection error, because gRPC would keep a dead connection or repeat the old error
 * (https://github.com/grpc/grpc-node/pull/2602).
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

  /**
   * When this member last failed, as a `performance.now()` time. It is -Infinity at first and after a successful call.
   */
  get failingSince(): number {
    return this.failedAt > this.succeededAt ? this.failedAt : -Infinity;
  }

  /**
   * Creates the underlying etcd3 client without connecting, so that invalid certificates are found before any call.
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
    const { callTimeoutMs = this.options.callTimeoutMs, needsQuorum = true, isAnonymous = false } = options;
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
   * Renews a lease once, and returns its TTL in seconds. Each renewal opens its own gRPC stream, because a long-lived
   * stream would not reveal a frozen member or an expired auth token.
   *
   * @throws EndpointProblem
   */
  keepAlive(leaseId: string, options: CallOptions = {}): Promise<number> {
    return this.call((etcd, { deadline }) => keepAliveOnce(etcd, leaseId, deadline), options);
  }

  /**
   * Opens a watch stream to this member, without waiting for a response. Call `create` on the result to start a watch.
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
      const call = { callTimeoutMs: this.options.callTimeoutMs, needsQuorum: false };
      const open = (): Promise<RawWatch> =>
        RawWatch.open(connection.etcd, { ...listener, ended }, requiresLeader);
      const watch = await attempt(open, call, connection.login);
      // `ended` releases the connection.
      connection.uses += 1;
      return watch;
    });
  }

  /**
   * Returns a new client for this member that is tuned for downloading snapshots over high-latency links. It sends no
   * keepalive pings, so the caller must time out a stalled download. The caller must also close the client.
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
    const { user, callTimeoutMs } = this.options;
    const connect = (): Etcd3 => openEtcd3(this.endpoint, this.options);
    const etcd = connect();
    const login = user === undefined ? undefined : new Login(etcd, connect(), user, callTimeoutMs);
    return { etcd, login, uses: 0, isAbandoned: false };
  }

  private noteFailure(problem: EndpointProblem, connection: Connection): void {
    if (problem.kind === "refused") this.endpoint.onRefused?.();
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
 * Returns the cluster's current revision, from a linearizable read of `key`. This is the cheapest request that needs a
 * quorum, so it also shows that the member is neither frozen nor partitioned.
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

/** Whether the error means that the member cannot serve requests: no leader, no quorum, a learner, or corrupt data. */
const isUnhealthy = ({ kind }: EndpointProblem): boolean =>
  kind === "no-leader" || kind === "no-quorum" || kind === "learner" || kind === "corrupt";

function closeAll({ etcd, login }: Connection): void {
  etcd.close();
  login?.anonymous.close();
}

/** Runs the request `ask`, and retries it once if the member rejects the auth token. Throws an `EndpointProblem`. */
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
