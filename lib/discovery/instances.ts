import { isUtf8 } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { prefixRange, type KeyRange, type KeyValue, type WatchEvent } from "../client";
import { isDeeperThan, tryParseKeepingDigits } from "../common/parse-json";
import { checkName, type Layout } from "./layouts";

/** Selects the services to discover: one by its name, or all with `{ all: true }`. */
export type ServiceQuery = string | { readonly all: true };

/** One running copy of a service, as registered in etcd. */
export interface ServiceInstance {
  readonly service: string;
  readonly instance: string;
  /** Address at which clients reach the service instance, in any format, e.g. `http://10.0.3.7:8080`. */
  readonly endpoint: string;
  /**
   * Custom data published with the service instance, or `{}`. Other programs can write any JSON here. A number that is
   * too large for JavaScript, such as a 64-bit ID, becomes a string with the same digits.
   */
  readonly metadata: Readonly<Record<string, unknown>>;
  readonly key: string;
  readonly createRevision: bigint;
  readonly modRevision: bigint;
  /** ID of the key's etcd lease, in decimal; `0` without a lease. */
  readonly leaseId: string;
}

/**
 * An etcd key under the service prefix that cannot be parsed as a service instance. If a valid key becomes invalid, its
 * service instance is reported as `removed`.
 */
export interface InvalidEntry {
  readonly key: string;
  /** Why the key or its value is not a valid service instance, e.g. `the value is not JSON`. */
  readonly reason: string;
  readonly modRevision: bigint;
}

/** The registered service instances and the unparsable keys at one etcd revision, each ordered by key. */
export interface Listing {
  readonly instances: readonly ServiceInstance[];
  readonly invalid: readonly InvalidEntry[];
  readonly revision: bigint;
}

/** The addition, change or removal of a service instance. Each is reported once, in the order of etcd's revisions. */
export interface Change {
  readonly type: "added" | "changed" | "removed";
  /** The service instance after the change; if it was removed, its last state. */
  readonly instance: ServiceInstance;
  /** The service instance before the change. Set only if `type` is `changed`. */
  readonly previous?: ServiceInstance | undefined;
  /** The etcd revision of the change. For a change found by rereading all keys, the revision of that read. */
  readonly revision: bigint;
  /**
   * Whether the change was found by reading all keys again, instead of by a watch event. This happens after a
   * compaction, a restore or a long interruption, and intermediate changes may have been missed.
   */
  readonly isFromList: boolean;
}

export type Finding = Change | InvalidEntry;

/** An in-memory cache of the service instances that are registered in etcd, for one service or for all services. */
export class InstanceTable {
  readonly range: KeyRange;
  /** The etcd revision that the cache reflects; 0 until it is first filled. */
  revision = 0n;
  private readonly service: string | undefined;
  /**
   * The cached service instances and invalid entries, by etcd key. Keys are hex-encoded, because they can be binary.
   */
  private readonly entries = new Map<string, { entry: ServiceInstance | InvalidEntry; source: string }>();
  private sorted: Omit<Listing, "revision"> | undefined;

  constructor(
    private readonly layout: Layout,
    query: ServiceQuery,
  ) {
    this.service = isDeepStrictEqual(query, { all: true }) ? undefined : checkName("service", query);
    this.range = prefixRange(this.service === undefined ? layout.prefix : `${layout.prefix}${this.service}/`);
  }

  get listing(): Listing {
    if (this.sorted === undefined) {
      const all = Array.from(this.entries.values(), ({ entry }) => entry);
      all.sort((a, b) => (a.key < b.key ? -1 : 1));
      const instances = all.filter((entry) => "endpoint" in entry);
      this.sorted = { instances, invalid: all.filter((entry) => "reason" in entry) };
    }
    return { ...this.sorted, revision: this.revision };
  }

  /** Applies an etcd watch event to the cache, and returns the resulting instance changes and invalid entries. */
  apply({ type, kv }: WatchEvent): Finding[] {
    this.revision = kv.modRevision;
    return this.set(kv.key.toString("hex"), type === "put" ? kv : undefined, false);
  }

  /**
   * Replaces the cached service instances with the etcd keys `kvs`, which were read at `revision`. Returns what has
   * changed. The first call reports every instance as `added`, oldest write first.
   */
  replace(kvs: readonly KeyValue[], revision: bigint): Finding[] {
    if (this.revision === 0n) {
      const writes = kvs.toSorted(byRevision).flatMap((kv) => this.apply({ type: "put", kv }));
      this.revision = revision;
      return writes;
    }
    this.revision = revision;
    const listed = new Map(kvs.map((kv) => [kv.key.toString("hex"), kv]));
    const ids = new Set([...listed.keys(), ...this.entries.keys()]);
    return [...ids].flatMap((id) => this.set(id, listed.get(id), true));
  }

  private set(id: string, kv: KeyValue | undefined, isFromList: boolean): Finding[] {
    // The revision is not enough: after a restore, the same revision can have a different value.
    const source = [kv?.modRevision, kv?.leaseId, kv?.value].join();
    const known = this.entries.get(id);
    const entry = kv && this.read(kv);
    const isUnchanged = entry === undefined ? known === undefined : known?.source === source;
    if (isUnchanged) return [];

    if (entry === undefined) this.entries.delete(id);
    else this.entries.set(id, { entry, source });
    this.sorted = undefined;

    const moment = { revision: this.revision, isFromList };
    const previous = known && "endpoint" in known.entry ? known.entry : undefined;
    if (entry && "endpoint" in entry) {
      return [{ type: previous ? "changed" : "added", instance: entry, previous, ...moment }];
    }
    const removed: Finding[] = previous ? [{ type: "removed", instance: previous, ...moment }] : [];
    return entry ? [...removed, entry] : removed;
  }

  /**
   * Parses a key and its value as a service instance.
   *
   * @returns `undefined` if the key belongs to a different service, e.g. to `shop/basket` when `shop` was requested
   */
  private read({ key: bytes, value, ...stored }: KeyValue): ServiceInstance | InvalidEntry | undefined {
    const { prefix, hasNestedInstances, endpointField, metadataField } = this.layout;
    const key = bytes.toString();
    const invalid = (reason: string): InvalidEntry => ({ key, reason, modRevision: stored.modRevision });

    const path = key.slice(prefix.length);
    const slash = hasNestedInstances && this.service ? this.service.length : path.lastIndexOf("/");
    const service = path.slice(0, slash);
    const instance = path.slice(slash + 1);
    if (this.service !== undefined && service !== this.service) return undefined;
    if (slash < 1 || instance === "" || !isUtf8(bytes) || /\p{Cc}/u.test(path)) {
      return invalid(`the key is not ${prefix}SERVICE/INSTANCE`);
    }

    const fields = tryParseKeepingDigits(value.toString()) as Record<string, unknown> | null | undefined;
    if (fields === undefined) return invalid("the value is not JSON");

    const endpoint = fields?.[endpointField];
    if (typeof endpoint !== "string" || endpoint === "") return invalid(`the value has no ${endpointField}`);

    // Go writes null for no metadata.
    const metadata = (fields?.[metadataField] ?? {}) as ServiceInstance["metadata"];
    if (isDeeperThan(MAX_LEVELS, metadata)) return invalid(`the metadata has more than ${MAX_LEVELS} levels`);
    return { service, instance, endpoint, metadata, key, ...stored };
  }
}

/**
 * Maximum nesting of metadata. JSON.parse accepts any depth, but JSON.stringify overflows the stack at a few thousand
 * levels.
 */
const MAX_LEVELS = 100;

export function byRevision(a: { modRevision: bigint }, b: { modRevision: bigint }): number {
  return Number(a.modRevision - b.modRevision);
}
