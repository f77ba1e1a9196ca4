/**
 * The largest database, in bytes in use, whose hashes are compared routinely. A member commits no writes while it
 * hashes: `hashByRev` in https://github.com/etcd-io/etcd/blob/release-3.6/server/storage/mvcc/kvstore.go. For 2 GB,
 * that takes seconds, or over a minute if the database is not in the page cache.
 */
export const MAX_HASHED_BYTES = 64 * 2 ** 20;
