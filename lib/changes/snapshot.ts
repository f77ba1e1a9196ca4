import { createWriteStream, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { pipeline } from "node:stream/promises";
import { openSnapshot, type ClusterClient, type MemberClient } from "../client";
import { makePrivateFolder } from "../private-folder";
import { compareData } from "./corruption";

/** For the largest databases. */
const TIMEOUT_MS = 3_600_000;

/**
 * Saves a snapshot of the cluster's data, like `etcdctl snapshot save`. This does not need a quorum. If members are
 * corrupt, it uses a sound one.
 *
 * @throws {EndpointProblem} if no member sends it
 */
export async function saveSnapshot(client: ClusterClient, file: string, signal: AbortSignal): Promise<void> {
  makePrivateFolder(dirname(file));
  const part = `${file}.part`;
  try {
    const { members, sound } = await compareData(client.all, { evenIfLarge: true });
    const save = (member: MemberClient): Promise<void> => saveSnapshotOf(member, part, signal);
    if (sound[0] !== undefined && sound.length < members.length) await save(sound[0].client);
    else await client.hedged(save, { hedgeAfterMs: TIMEOUT_MS, signal });
    renameSync(part, file);
  } finally {
    rmSync(part, { force: true });
  }
}

/** Saves the snapshot of one member. After a failure, the file is incomplete. */
export function saveSnapshotOf(member: MemberClient, file: string, signal: AbortSignal): Promise<void> {
  return member.call(
    async (etcd, options) => {
      const chunks = await openSnapshot(etcd, options);
      await pipeline(chunks, blobsOf, createWriteStream(file, { mode: 0o600 }), { signal });
    },
    { callTimeoutMs: TIMEOUT_MS, needsQuorum: false },
  );
}

async function* blobsOf(chunks: AsyncIterable<{ readonly blob: Buffer }>): AsyncIterable<Buffer> {
  for await (const { blob } of chunks) yield blob;
}
