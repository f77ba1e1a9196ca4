import type { Etcd3, ICallable, IDuplexStream, IResponseHeader, IWatchRequest, IWatchResponse } from "etcd3";
import { classify, endpointProblem } from "./classify";
import { keyValueOf, type KeyRange, type KeyValue } from "./key-value";
import type { EndpointProblem } from "./problem";

export interface WatchEvent {
  readonly type: "put" | "delete";
  /**
   * The changed key and its value. For a delete event, only `key` and `modRevision` (of the deletion) are meaningful.
   */
  readonly kv: KeyValue;
}

export interface WatchReply {
  /** ID of the watch; -1 for the reply to a progress request. */
  readonly watchId: number;
  /** The member's revision when it sent this reply. */
  readonly revision: bigint;
  readonly isCreated: boolean;
  /** Why the watch was canceled; `undefined` while it continues. */
  readonly problem: EndpointProblem | undefined;
  /** The events, oldest first. All events of a revision are in the same reply. */
  readonly events: readonly WatchEvent[];
}

export interface WatchListener {
  reply(reply: WatchReply): void;
  /** Called once, when the stream has ended. `problem` is the cause, or undefined if the caller closed the stream. */
  ended(problem: EndpointProblem | undefined): void;
}

interface WatchRequest extends KeyRange {
  /** First revision to report. @default - the revision after the current one */
  readonly startRevision?: bigint;
}

type Duplex = IDuplexStream<IWatchRequest, IWatchResponse>;

/** A gRPC watch stream to one member, for one watch. It does not reconnect. */
export class RawWatch {
  private isEnded = false;

  private constructor(
    private readonly stream: Duplex,
    private readonly listener: WatchListener,
  ) {
    stream.on("data", (reply) => {
      if (!this.isEnded) listener.reply(parse(reply));
    });
    // Needed after close(), too: gRPC then reports CANCELLED, and an error event without a listener would end the
    // process.
    stream.on("error", (error) => this.end(classify(error)));
    stream.on("end", () => this.end(endpointProblem("disconnected", "the stream for watches ended")));
  }

  /**
   * Opens a gRPC watch stream, without waiting for the member to respond.
   *
   * This replaces etcd3's watcher, which reconnects forever, never settles if a member is frozen
   * (https://github.com/microsoft/etcd3/issues/130), and does not report why a watch was canceled.
   */
  static async open(etcd: Etcd3, listener: WatchListener, requiresLeader: boolean): Promise<RawWatch> {
    // The part of etcd3 below its typed methods.
    const { client: pool } = etcd.watchClient as unknown as { client: ICallable<unknown> };
    const stream = await pool.withConnection("Watch", ({ client, metadata }) => {
      const headers = metadata.clone();
      // Without this, the stream to a partitioned member stays open: rpctypes/metadatafields.go in etcd.
      if (requiresLeader) headers.set("hasleader", "true");
      return (client as unknown as { watch(metadata: unknown): Duplex }).watch(headers);
    });
    return new RawWatch(stream, listener);
  }

  /** Sends etcd a request to watch a key or key range. Does not wait for the reply. */
  create({ key, range_end, startRevision }: WatchRequest): void {
    const create_request = {
      key,
      ...(range_end === undefined ? {} : { range_end }),
      watch_id: 1,
      ...(startRevision === undefined ? {} : { start_revision: String(startRevision) }),
    };
    // The member confirms or rejects the watch in a reply to the stream's listener.
    this.write({ create_request });
  }

  /** Asks the member for a watch progress notification, to check that the stream is alive. */
  requestProgress(): void {
    // The reply has the watch ID -1. In older etcd releases, it can overtake events of earlier revisions:
    // https://github.com/etcd-io/etcd/issues/15220
    this.write({ progress_request: {} });
  }

  /** Ends the stream immediately. */
  close(): void {
    this.stream.cancel();
    this.end(undefined);
  }

  private write(request: IWatchRequest): void {
    if (!this.isEnded) this.stream.write(request);
  }

  private end(problem: EndpointProblem | undefined): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.listener.ended(problem);
  }
}

function parse(reply: IWatchResponse): WatchReply {
  return {
    watchId: Number(reply.watch_id),
    revision: BigInt((reply.header as IResponseHeader | null)?.revision ?? 0),
    isCreated: reply.created,
    problem: reply.canceled ? cancellation(reply) : undefined,
    events: reply.events.map(({ type, kv }) => ({
      type: type === "Delete" ? "delete" : "put",
      kv: keyValueOf(kv),
    })),
  };
}

function cancellation({ compact_revision, cancel_reason }: IWatchResponse): EndpointProblem {
  return compact_revision === "0"
    ? classify(cancel_reason === "" ? "the member canceled the watch without a reason" : cancel_reason)
    : endpointProblem("compacted", `compacted at revision ${compact_revision}`);
}
