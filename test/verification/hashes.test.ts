import { expect, onTestFinished, test, vi } from "vitest";
import type { CallOptions, MemberClient } from "../../lib/client";
import { endpointProblem } from "../../lib/client/classify";
import type { MemberStatus } from "../../lib/client/member-status";
import { MAX_HASHED_BYTES } from "../../lib/cluster/etcd-release";
import { hashRound } from "../../lib/verification/probes/hashes";

/** Compares two members, and records their requests and the progress. */
async function compare(dbSizeBytes: number, hash: () => Promise<unknown>) {
  const requests: string[] = [];
  const limitsMs = new Set<number | undefined>();
  const lines: string[] = [];
  const members = ["a", "b"].map((name, index) => {
    const exec = () => {
      requests.push(`HashKV ${name}`);
      return Promise.resolve({ hash: 1, compact_revision: "-1", header: null });
    };
    const maintenance = { client: { exec }, hash: () => (requests.push(`Hash ${name}`), hash()) };
    const call = (request: (etcd: object) => unknown, { callTimeoutMs }: CallOptions) => {
      limitsMs.add(callTimeoutMs);
      return request({ maintenance });
    };
    const client = { endpoint: { label: "a URL" }, call } as unknown as MemberClient;
    return { name, client, status: { dbSizeBytes, revision: BigInt(index) } as MemberStatus };
  });

  const hashed = await hashRound(members, 0n, { callTimeoutMs: 1000, onNotice: (line) => lines.push(line) });
  return { requests, limitsMs, lines, hashes: hashed.map((member) => member.hash) };
}

test("hashes: a small database gets only HashKV", async () => {
  expect(await compare(MAX_HASHED_BYTES, () => Promise.resolve())).toMatchObject({
    requests: ["HashKV a", "HashKV b"],
    lines: [],
  });
});

test("hashes: a large database gets Hash first, with the same time limit, and its errors are ignored", async () => {
  const fail = () => Promise.reject(endpointProblem("timed-out", "no response"));

  const { requests, limitsMs, hashes } = await compare(2 * MAX_HASHED_BYTES, fail);

  expect(requests).toEqual(["Hash a", "HashKV a", "Hash b", "HashKV b"]);
  expect([...limitsMs]).toEqual([1000 + (2 * MAX_HASHED_BYTES) / 4096]);
  expect(hashes).toEqual([1, 1]);
});

test("hashes: a slow read shows the member and its progress", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());

  const { lines } = await compare(2 * MAX_HASHED_BYTES, () => vi.advanceTimersByTimeAsync(12_000));

  expect(lines.slice(0, 3)).toEqual([
    "a: reading its data (member 1 of 2)",
    "still reading the data of a (11 s)",
    "a: comparing its data; requests may pause",
  ]);
});
