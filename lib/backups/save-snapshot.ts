import { createWriteStream, writeFileSync } from "node:fs";
import { pipeline } from "node:stream/promises";
import { EndpointProblem, openSnapshot, type MemberClient, type MemberRequest } from "../client";
import { quotedCommand } from "../common/advice";
import type { StepProgress } from "../common/heartbeat";
import { humanizeBytes } from "../common/messages";
import { WRITE_OPTIONS } from "./chunks";

/**
 * Snapshot size from which a download prints "receiving a snapshot". Smaller downloads need no message, because they
 * take only seconds, even through a tunnel.
 */
const ANNOUNCED_BYTES = 1_000_000;

/**
 * Streams a member's snapshot to `file`. Times out only if no data arrives for `idleTimeoutMs`. A failure can leave an
 * incomplete file.
 */
export async function saveSnapshotOf(
  member: MemberClient,
  file: string,
  { signal, onLine, onStep }: StepProgress,
  { idleTimeoutMs = 60_000, reportEveryMs = 10_000 } = {},
): Promise<void> {
  onStep?.(`waiting for the snapshot of ${member.endpoint.label}`);
  // `save` only appends. When it is repeated after a rejected token, earlier bytes may already be compressed.
  writeFileSync(file, "", { mode: WRITE_OPTIONS.mode });

  const save: MemberRequest<void> = async (etcd, options) => {
    const stream = await openSnapshot(etcd, options);

    const message = `the snapshot of ${member.endpoint.label} made no progress for ${idleTimeoutMs / 1000} s`;
    const advice = { detail: message, remedy: `to check the member, run ${quotedCommand("verify")}` };
    const idle = setTimeout(
      () => stream.destroy(new EndpointProblem("timed-out", message, advice)),
      idleTimeoutMs,
    );

    let bytes = 0;
    let totalBytes = 0;
    const report = setInterval(() => {
      if (bytes > 0) onLine(`received ${humanizeBytes(bytes)} of ${humanizeBytes(totalBytes)}`);
    }, reportEveryMs);

    async function* blobsOf(chunks: AsyncIterable<{ blob: Buffer; remaining_bytes: string }>) {
      for await (const { blob, remaining_bytes } of chunks) {
        idle.refresh();
        totalBytes ||= blob.length + Number(remaining_bytes);
        if (bytes === 0 && totalBytes >= ANNOUNCED_BYTES) {
          onLine(`receiving a snapshot of ${humanizeBytes(totalBytes)} from ${member.endpoint.label}`);
        }
        bytes += blob.length;
        yield blob;
      }
    }

    try {
      await pipeline(stream, blobsOf, createWriteStream(file, WRITE_OPTIONS), { signal });
    } finally {
      clearTimeout(idle);
      clearInterval(report);
      // The database grows while a snapshot of it is open. gRPC reports the cancellation as an error.
      stream.on("error", () => undefined).cancel();
    }
  };

  const client = member.forSnapshots();
  return client.call(save, { callTimeoutMs: Infinity, needsQuorum: false }).finally(() => client.close());
}
