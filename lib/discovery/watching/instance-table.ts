import { isDeepStrictEqual } from "node:util";
import type { KeyValue, WatchEvent } from "../../client";
import type { InstanceName, Layout } from "../layouts";
import type { Schema, ServiceInstance } from "../service-instance";
import type { Change, InvalidEntry } from "./changes";
import type { Scope } from "./selection";

/** Result of an update of the table. */
export interface Findings<M> {
  readonly changes: Change<M>[];
  /** Without those that were reported before. */
  readonly invalid: InvalidEntry[];
}

/** Revision of a change, as far as it is known. */
type Moment = Pick<Change, "revision" | "isFromList">;

/** All known instances. */
export class InstanceTable<M> {
  private readonly byKey = new Map<string, ServiceInstance<M>>();
  /** Ordered by key, when that is first needed after a change. */
  private sorted: readonly ServiceInstance<M>[] | undefined;
  /** Revisions of the entries that could not be read, by key. */
  private readonly unreadable = new Map<string, bigint>();

  constructor(
    private readonly layout: Layout,
    private readonly schema: Schema<M> | undefined,
  ) {}

  /** Ordered by key. The array is never modified. After a change, there is a new one. */
  get instances(): readonly ServiceInstance<M>[] {
    this.sorted ??= [...this.byKey.values()].sort((one, other) => (one.key < other.key ? -1 : 1));
    return this.sorted;
  }

  /** @param events in order, and newer than everything known of the scope */
  apply(scope: Scope, events: readonly WatchEvent[]): Findings<M> {
    const findings: Findings<M> = { changes: [], invalid: [] };
    for (const { type, kv } of events) {
      const moment = { revision: kv.modRevision, isFromList: false };
      if (scope.nameOf(kv.key) === undefined) continue;
      if (type === "delete") findings.changes.push(...this.drop(kv.key.toString(), moment));
      else this.put(kv, scope, moment, findings);
    }
    return findings;
  }

  /** Adds the first list of a scope, and reports each instance with its own revision. */
  fill(scope: Scope, kvs: readonly KeyValue[]): Findings<M> {
    return this.apply(
      scope,
      kvs.map((kv) => ({ type: "put", kv })),
    );
  }

  /** Replaces a scope by a later list, and reports the differences. */
  replace(scope: Scope, kvs: readonly KeyValue[], revision: bigint): Findings<M> {
    const findings: Findings<M> = { changes: [], invalid: [] };
    const moment = { revision, isFromList: true };
    const gone = this.keysOf(scope);
    for (const kv of kvs) {
      gone.delete(kv.key.toString());
      this.put(kv, scope, moment, findings);
    }
    for (const key of gone) findings.changes.push(...this.drop(key, moment));
    return findings;
  }

  private put(kv: KeyValue, scope: Scope, moment: Moment, { changes, invalid }: Findings<M>): void {
    const name = scope.nameOf(kv.key);
    if (name === undefined) return;
    let instance: ServiceInstance<M>;
    try {
      instance = this.read(kv, name);
    } catch (error) {
      const key = kv.key.toString();
      const { modRevision } = kv;
      const isNew = this.unreadable.get(key) !== modRevision;
      changes.push(...this.drop(key, moment));
      this.unreadable.set(key, modRevision);
      const reason = error instanceof Error ? error.message : String(error);
      if (isNew) invalid.push({ key, reason, modRevision });
      return;
    }
    this.unreadable.delete(instance.key);
    const previous = this.byKey.get(instance.key);
    // A cluster that was created again may have another entry at the same key and revision.
    if (isDeepStrictEqual(previous, instance)) return;
    this.byKey.set(instance.key, instance);
    this.sorted = undefined;
    changes.push({ ...moment, type: previous === undefined ? "added" : "changed", instance, previous });
  }

  /** @throws whatever the layout or the schema does for a value that is not an instance */
  private read(
    { key, value, createRevision, modRevision, leaseId }: KeyValue,
    { service, instance }: InstanceName,
  ): ServiceInstance<M> {
    const { endpoint, metadata: json } = this.layout.decode(value.toString());
    // Without a schema, the metadata is not checked.
    const metadata = this.schema === undefined ? (json as M) : this.schema.parse(json);
    const revisions = { createRevision, modRevision };
    return { service, instance, endpoint, metadata, key: key.toString(), ...revisions, leaseId };
  }

  private drop(key: string, moment: Moment): Change<M>[] {
    this.unreadable.delete(key);
    const instance = this.byKey.get(key);
    if (instance === undefined) return [];
    this.byKey.delete(key);
    this.sorted = undefined;
    return [{ ...moment, type: "removed", instance, previous: undefined }];
  }

  private keysOf(scope: Scope): Set<string> {
    const keys = [...this.byKey.keys(), ...this.unreadable.keys()];
    return new Set(
      keys.filter((key) => key.startsWith(scope.prefix) && scope.nameOf(Buffer.from(key)) !== undefined),
    );
  }
}
