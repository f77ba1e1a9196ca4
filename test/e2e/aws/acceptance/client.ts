/** The acceptance run's etcd client. Unlike the lab's write load, it reaches the members through Session Manager. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { parseEndpoints, prefixRange, type ClusterClient, type MemberClient } from "../../../../lib/client";
import { pause } from "../../../../lib/common/poll";
import { withMembers } from "../../../../lib/connection/connect";
import type { ClusterConnection } from "../../../../lib/verification/options";
import { memberMetrics } from "../../../../lib/verification/probes/metrics";
import type { Commands } from "./commands";

const VALUE_BYTES = 100_000;
const CALL_TIMEOUT_MS = 30_000;
const LOAD_PREFIX = "/load/";

export async function connected<T>(
  run: Commands,
  use: (client: ClusterClient, connection: ClusterConnection) => Promise<T>,
): Promise<T> {
  // Tunnels take their credentials from this process.
  process.env = await run.environment();
  const options = { cluster: run.place.file, target: "aws", via: "ssm", callTimeout: `${CALL_TIMEOUT_MS}ms` };
  return withMembers(options, run.signal, use);
}

const put = (member: MemberClient, key: string, value: Buffer) =>
  member.call(({ kv }, call) => kv.put({ key: Buffer.from(key), value }, call));

/** Writes random bytes, one small value at a time, so that no backlog builds up in the tunnel. */
export function writeData(run: Commands, megabytes: number): Promise<void> {
  return connected(run, async ({ all: [member] }) => {
    for (let bytes = 0; bytes < megabytes * 1e6; bytes += VALUE_BYTES) {
      run.signal.throwIfAborted();
      await put(member!, `/filler/${bytes}`, randomBytes(VALUE_BYTES));
    }
  });
}

/** When the etcd of a member has started, by the member's own clock. */
export async function startTimeSeconds(connection: ClusterConnection, member: string): Promise<number> {
  const endpoint = parseEndpoints(connection).find(({ label }) => label === member)!;
  const metrics = await memberMetrics(endpoint, { tls: connection.tls, callTimeoutMs: CALL_TIMEOUT_MS });
  return metrics.value("process_start_time_seconds") ?? assert.fail(`${member} reports no start time`);
}

/** Writes during an action, checks that each member has all acknowledged writes, and returns their number. */
export async function whileWriting(run: Commands, action: () => Promise<unknown>): Promise<number> {
  const acknowledged: string[] = [];
  const done = new AbortController();
  let lastError: unknown;
  const write = async (client: ClusterClient): Promise<void> => {
    while (await pause(500, done.signal)) {
      const key = `${LOAD_PREFIX}${acknowledged.length}`;
      await client.hedged((member) => put(member, key, Buffer.of()));
      acknowledged.push(key);
    }
  };
  // A tunnel leads to one instance, so the client connects again when all of its instances have been replaced.
  const writing = (async () => {
    do await connected(run, write).catch((error: unknown) => (lastError = error));
    while (await pause(1000, done.signal));
  })();
  try {
    await action();
  } finally {
    done.abort();
    await writing;
  }
  assert.ok(acknowledged.length > 0, `no write was acknowledged: ${String(lastError)}`);
  await connected(run, async ({ all }) => {
    for (const member of all) {
      const { kvs } = await member.call(({ kv }, call) => kv.range(prefixRange(LOAD_PREFIX), call));
      const stored = new Set(kvs.map(({ key }) => key.toString()));
      const lost = acknowledged.filter((key) => !stored.has(key));
      assert.ok(lost.length === 0, `lost write: ${lost.join(", ")}`);
    }
  });
  return acknowledged.length;
}
