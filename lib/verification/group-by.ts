/** A list with at least one item. */
export type Group<T> = [T, ...T[]];

/** Groups items by a key, like `Map.groupBy`, which Node 20 does not have. */
export function groupBy<T, K>(items: readonly T[], keyOf: (item: T) => K): Map<K, Group<T>> {
  const groups = new Map<K, Group<T>>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}

/**
 * Returns the largest group of items with the same key. Items whose key is `undefined` belong to no group. In a tie,
 * the group of the earlier item wins.
 */
export function largestGroup<T>(items: readonly T[], key: (item: T) => unknown): T[] {
  const keyed = items.filter((item) => key(item) !== undefined);
  const groups = keyed.map((item) => keyed.filter((other) => key(other) === key(item)));
  return groups.sort((a, b) => b.length - a.length)[0] ?? [];
}
