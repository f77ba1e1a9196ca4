import { randomBytes } from "node:crypto";
import type { MemberClient } from "../../lib/client";
import { MAX_HASHED_BYTES } from "../../lib/cluster/etcd-release";

/** Size of a snapshot with its checksum, of which `verify` reads only the end. */
export const LARGE_SNAPSHOT_BYTES = 2 * 2 ** 20 + 32;

/** Shell commands for a member's machine, after which the database is too large for routine hashes. */
export const FILL_ABOVE_LIMIT = `for key in $(seq ${Math.ceil(MAX_HASHED_BYTES / 1e6) + 2}); do
  put() { head -c 750000 /dev/urandom | base64 | etcdctl --command-timeout=60s put /filler/$key; }
  put || put || put
done`;

/** Shell commands for a member's machine that undo {@link FILL_ABOVE_LIMIT}, and shrink the database files. */
export const REMOVE_FILLER = `export ETCDCTL_COMMAND_TIMEOUT=60s
revision=$(etcdctl del /filler/ --prefix --write-out=fields | sed -n 's/^"Revision" : //p')
etcdctl compact "$revision" --physical
etcdctl defrag --cluster`;

/** Below etcd's limit of 128 operations in a transaction. */
const BATCH = 100;
const WRITERS = 10;

/** Writes keys with random values, which compress to about half their size. */
export async function fill(member: MemberClient, keys: number, valueBytes: number): Promise<void> {
  let written = 0;
  const put = () => ({
    request_put: {
      key: Buffer.from(`/filler/${written++}`),
      value: Buffer.from(randomBytes(valueBytes / 2).toString("hex")),
    },
  });
  const write = async (): Promise<void> => {
    while (written < keys) {
      const success = Array.from({ length: Math.min(BATCH, keys - written) }, put);
      await member.call(({ kv }, call) => kv.txn({ success }, call));
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}
