/** Permissions on ranges of keys. */
import { prefixRange, type KeyRange } from "../client";

export interface Access {
  readonly canRead: boolean;
  readonly canWrite: boolean;
}

/** A role's permission on a range of keys. */
export interface Permission extends Access, KeyRange {}

export interface Role {
  readonly name: string;
  readonly permissions: readonly Permission[];
}

/**
 * Converts a key range to the equivalent prefix (empty for all keys). Returns undefined if it is not a prefix range.
 */
export function prefixOf(range: KeyRange): Buffer | undefined {
  return [Buffer.alloc(0), range.key].find((prefix) => isSameRange(range, prefixRange(prefix)));
}

const isSameRange = (a: KeyRange, b: KeyRange): boolean =>
  a.key.equals(b.key) && rangeEndOf(a).equals(rangeEndOf(b));
const rangeEndOf = ({ range_end }: KeyRange): Buffer => range_end ?? Buffer.alloc(0);

/** Returns etcd's name for read, write, or read and write access. */
export function permissionType({ canRead, canWrite }: Access): "Read" | "Write" | "Readwrite" {
  if (!canRead) return "Write";
  return canWrite ? "Readwrite" : "Read";
}

/** Returns the read and write access that `permissions` grant on exactly this key range. */
export function accessTo(permissions: readonly Permission[], range: Permission): Access {
  // Other tools can create several permissions for the same keys, which add up.
  const same = permissions.filter((permission) => isSameRange(permission, range));
  return {
    canRead: same.some(({ canRead }) => canRead),
    canWrite: same.some(({ canWrite }) => canWrite),
  };
}

/**
 * Whether the key ranges of these etcd permissions together cover all keys that start with a printable ASCII character
 * (`!` to `~`). This counts as full access, because other keys are rare.
 */
export function coverAllKeys(ranges: readonly KeyRange[]): boolean {
  // etcd combines all permissions of a user, so testing each range by itself would not be enough.
  let end: Buffer = Buffer.from("!");
  for (const { key, range_end = Buffer.alloc(0) } of ranges.toSorted((a, b) => a.key.compare(b.key))) {
    if (key.compare(end) > 0) return false;
    // A zero byte means no end. An empty end means only the key.
    if (range_end.equals(Buffer.of(0))) return true;
    if (range_end.compare(end) > 0) end = range_end;
  }
  return end.compare(Buffer.from("~")) > 0;
}
