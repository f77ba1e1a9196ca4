/**
 * How many requests are under way at a time. etcd commits each one through Raft, so the last of a thousand would miss
 * its deadline on a busy member.
 */
const BATCH_SIZE = 100;

/** Calls `send` for each item, a batch at a time. After a failure, it waits for the rest of that batch. */
export async function inBatches<Item, Result>(
  items: readonly Item[],
  send: (item: Item) => Promise<Result>,
  size = BATCH_SIZE,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let start = 0; start < items.length; start += size) {
    const batch = items.slice(start, start + size).map(send);
    // A retry must not overlap with changes that are still under way.
    await Promise.allSettled(batch);
    results.push(...(await Promise.all(batch)));
  }
  return results;
}
