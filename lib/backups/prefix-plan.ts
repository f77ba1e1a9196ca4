/** Compares keys of a backup with those of the running cluster. Only one batch of values is in memory at a time. */
import { keyValueOf, type KeyValue } from "../client";
import {
  BATCH_BYTES,
  batchAt,
  findMaxBytes,
  findMaxOperations,
  requestBytes,
  transact,
  type BatchLimits,
  type Session,
} from "./prefix-session";
import { readValues, type StoredKey } from "./stored-keys";

/** How a key of the backup compares with the cluster. `leased` means that it has a lease, in the backup or now. */
export type KeyState = "missing" | "different" | "equal" | "leased";

export interface ComparedKey extends StoredKey {
  readonly state: KeyState;
  /** Revision of the key's last change in the cluster; 0 if it is missing. */
  readonly modRevision: number;
  /** Revision at which the cluster's key was created; 0 if it is missing. */
  readonly createRevision: number;
}

export interface PrefixPlan {
  readonly keys: Readonly<Record<KeyState, readonly ComparedKey[]>>;
  /** The keys to create or replace. */
  readonly writes: readonly ComparedKey[];
  /** The keys that should be written too, but that the cluster would refuse. */
  readonly tooLarge: readonly ComparedKey[];
  readonly limits: BatchLimits;
}

/** Decides which keys of the database `file` are written. It changes nothing. */
export async function planPrefix(
  session: Session,
  file: string,
  stored: readonly StoredKey[],
  overwrite: boolean,
): Promise<PrefixPlan> {
  const maxOperations = await findMaxOperations(session);
  const compared = await compareKeys(session, file, stored, maxOperations);
  const keys: Record<KeyState, ComparedKey[]> = { missing: [], different: [], equal: [], leased: [] };
  for (const key of compared) keys[key.state].push(key);

  const wanted = compared.filter(({ state }) => state === "missing" || (overwrite && state === "different"));
  const sizes = wanted.map(requestBytes);
  const totalBytes = sizes.reduce((sum, bytes) => sum + bytes, 0);
  const maxBytes = await findMaxBytes(session, [...sizes, Math.min(totalBytes, BATCH_BYTES)]);

  return {
    keys,
    writes: wanted.filter((key) => requestBytes(key) <= maxBytes),
    tooLarge: wanted.filter((key) => requestBytes(key) > maxBytes),
    // A nested transaction only gets the operations that the outer one leaves: `checkTxnRequest` in
    // https://github.com/etcd-io/etcd/blob/main/server/etcdserver/api/v3rpc/key.go
    limits: { keys: Math.max(maxOperations - 1, 1), bytes: Math.min(maxBytes, BATCH_BYTES) },
  };
}

/**
 * Reads each key from the cluster, and compares it with the database `file`. A read of the whole prefix would also
 * return the keys that only the cluster has.
 */
export async function compareKeys(
  session: Session,
  file: string,
  keys: readonly StoredKey[],
  maxOperations: number,
): Promise<ComparedKey[]> {
  const compared: ComparedKey[] = [];
  // The sizes of the present values are unknown, so each response decides how many keys the next request has.
  let window = 1;

  while (compared.length < keys.length) {
    const { batch, responses } = await session.send(async (member) => {
      const batch = batchAt(keys, compared.length, { keys: window, bytes: BATCH_BYTES });
      // A retry reads a single key, in case the response was too large for the timeout.
      window = 1;
      const success = batch.map(({ key }) => ({ request_range: { key } }));
      return { batch, ...(await transact(member, { success })) };
    });

    const found = batch.map((_, index) => responses[index]?.response_range.kvs.map(keyValueOf)[0]);
    // Missing keys are the usual case, and their values are not needed yet.
    const values = found.some((present) => present !== undefined) ? readValues(file, batch) : [];
    compared.push(...batch.map((stored, index) => compareKey(stored, values[index], found[index])));

    const receivedBytes = found.reduce((sum, present) => sum + (present?.value.length ?? 0), 1);
    const fittingKeys = Math.ceil((batch.length * BATCH_BYTES) / receivedBytes);
    window = Math.min(2 * batch.length, fittingKeys, maxOperations);
  }
  return compared;
}

function compareKey(
  stored: StoredKey,
  value: Buffer | undefined,
  present: KeyValue | undefined,
): ComparedKey {
  // An object from a spread would take more memory, which counts with many keys.
  const { key, hasLease, valueStart, valueBytes } = stored;
  return {
    key,
    hasLease,
    valueStart,
    valueBytes,
    state: stateOf(stored, value, present),
    modRevision: Number(present?.modRevision ?? 0),
    createRevision: Number(present?.createRevision ?? 0),
  };
}

function stateOf(
  { hasLease }: StoredKey,
  value: Buffer | undefined,
  present: KeyValue | undefined,
): KeyState {
  if (hasLease) return "leased";
  if (present === undefined) return "missing";
  if (present.leaseId !== "0") return "leased";
  return value?.equals(present.value) === true ? "equal" : "different";
}
