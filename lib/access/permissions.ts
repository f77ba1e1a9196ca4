/** Permissions on ranges of keys, and how users write them. */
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

export const ALL_KEYS: Permission = { ...prefixRange(""), canRead: true, canWrite: true };

export const hasAccess = ({ canRead, canWrite }: Access): boolean => canRead || canWrite;

/** Returns the part of `access` that `other` does not have. */
export const without = (access: Access, other: Access): Access => ({
  canRead: access.canRead && !other.canRead,
  canWrite: access.canWrite && !other.canWrite,
});

/** Returns etcd's name for read, write, or read and write access. */
export function permissionType({ canRead, canWrite }: Access): "Read" | "Write" | "Readwrite" {
  if (!canRead) return "Write";
  return canWrite ? "Readwrite" : "Read";
}

/** Returns the access that `permissions` grant on exactly this range. */
export function accessTo(permissions: readonly Permission[], range: KeyRange): Access {
  // Other tools can create several permissions for the same keys, which add up.
  const same = permissions.filter((permission) => isSameRange(permission, range));
  return {
    canRead: same.some(({ canRead }) => canRead),
    canWrite: same.some(({ canWrite }) => canWrite),
  };
}

/** Whether two permissions both allow reading, or both allow writing, at least one key. */
export function overlap(a: Permission, b: Permission): boolean {
  const isSameKind = (a.canRead && b.canRead) || (a.canWrite && b.canWrite);
  return isSameKind && (contains(a, b.key) || contains(b, a.key));
}

function contains({ key, range_end: end }: KeyRange, other: Buffer): boolean {
  if (end === undefined) return key.equals(other);
  return key.compare(other) <= 0 && (hasNoEnd(end) || other.compare(end) < 0);
}

/** Whether this `range_end` selects all later keys. */
export const hasNoEnd = (end: Buffer): boolean => end.equals(Buffer.of(0));

export const isSameRange = (a: KeyRange, b: KeyRange): boolean =>
  a.key.equals(b.key) && rangeEndOf(a).equals(rangeEndOf(b));

/** Returns the end of a range as etcd's requests need it, which is empty for a single key. */
export const rangeEndOf = ({ range_end }: KeyRange): Buffer => range_end ?? Buffer.alloc(0);

/**
 * Whether the key ranges of these etcd permissions together cover all keys that start with a printable ASCII character
 * (`!` to `~`). This counts as full access, because other keys are rare.
 */
export const coverAllKeys = (ranges: readonly KeyRange[]): boolean =>
  cover(ranges, { key: Buffer.from("!"), range_end: Buffer.from("~\0") });

/** Whether `ranges` together contain every key of `range`. etcd combines all permissions of a user in this way. */
function cover(ranges: readonly KeyRange[], range: KeyRange): boolean {
  const endOf = ({ key, range_end }: KeyRange): Buffer => range_end ?? Buffer.concat([key, Buffer.of(0)]);
  const wantedEnd = endOf(range);

  for (let next = range.key; ;) {
    const covering = ranges.find((candidate) => contains(candidate, next));
    if (covering === undefined) return false;

    next = endOf(covering);
    if (hasNoEnd(next) || (!hasNoEnd(wantedEnd) && next.compare(wantedEnd) >= 0)) return true;
  }
}

/** Returns those of `permissions` that allow more than `others` do, each with only the access that goes beyond. */
export function beyond(permissions: readonly Permission[], others: readonly Permission[]): Permission[] {
  const readable = others.filter(({ canRead }) => canRead);
  const writable = others.filter(({ canWrite }) => canWrite);

  return distinctRanges(permissions)
    .map((range) => {
      const covered = { canRead: cover(readable, range), canWrite: cover(writable, range) };
      return { ...range, ...without(accessTo(permissions, range), covered) };
    })
    .filter(hasAccess);
}

export const distinctRanges = (ranges: readonly Permission[]): Permission[] =>
  ranges.filter((range, index) => ranges.findIndex((other) => isSameRange(range, other)) === index);

/** Returns the prefix that selects a range, which is empty for all keys; undefined if no prefix does. */
export function prefixOf(range: KeyRange): Buffer | undefined {
  return [Buffer.alloc(0), range.key].find((prefix) => isSameRange(range, prefixRange(prefix)));
}
