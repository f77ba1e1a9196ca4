/**
 * The property that allows us to read keys from a database file: `keysBelow` and `readValues` find what a range read of
 * real etcd returns. To try other cases, set `STORED_KEYS_SEED`.
 */
import { createHash } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Etcd3, IRequestOp } from "etcd3";
import fc from "fast-check";
import { expect } from "vitest";
import { readBucket } from "../../../lib/backups/database-format";
import { createDataDir, temporaryFile, type Workspace } from "../../../lib/backups/snapshot-file";
import { keysBelow, readValues } from "../../../lib/backups/stored-keys";
import type { TestEtcd } from "../../support/etcd";
import { connect } from "../../support/load/etcd-connection";
import { RawCluster } from "../../support/raw-cluster";
import { TEST_MS } from "../../support/timeouts";
import { saveSnapshot, withWorkspace } from "./replace-users";

/** Fixed, so that CI does not fail by chance. */
const SEED = Number(process.env["STORED_KEYS_SEED"] ?? 135);
/** All keys and prefixes are Latin-1, so that a character is a byte. */
const PREFIXES = ["", "/a", "/a/", "/a/\0", "/b/", "\xff", "/none/"];
/** One lease has an ID of a single byte, and one the largest ID. */
const LEASES = ["1", "9223372036854775807"];
/** Below etcd's limit of 128 operations in a transaction. */
const BATCH = 100;
/** Number of records that an unfinished compaction has processed. */
const COMPACTED_RECORDS = 150;

interface Put {
  readonly key: string;
  readonly valueBytes: number;
  /** An index in `LEASES`. */
  readonly lease?: number;
}

type Step =
  /** A deletion gives way to a put of the same key, because etcd rejects both in one transaction. */
  | { readonly kind: "transaction"; readonly puts: readonly Put[]; readonly deletions: readonly string[] }
  | { readonly kind: "fill"; readonly prefix: string; readonly keys: number; readonly valueBytes: number }
  | { readonly kind: "delete range"; readonly range: readonly [string, string] }
  | { readonly kind: "revoke"; readonly lease: number }
  | { readonly kind: "compact"; readonly keptRevisions: number }
  | { readonly kind: "defragment" }
  | { readonly kind: "compare" };

/** The life of one etcd process. The next one starts from its snapshot, with a bumped revision. */
interface Run {
  readonly steps: readonly Step[];
  /** Whether the first compaction stops after `COMPACTED_RECORDS`. After a restore, that is the one of the bump. */
  readonly stallsCompaction: boolean;
}

const anyKey = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.constantFrom("/a", "/a/", "/a/\0", "/a/1", "/a/\xff", "/a0", "/b/1", "\xff\xff"),
  },
  {
    weight: 4,
    arbitrary: fc
      .tuple(fc.constantFrom(...PREFIXES), fc.uint8Array({ minLength: 1 }))
      .map(([prefix, rest]) => prefix + Buffer.from(rest).toString("latin1")),
  },
  { weight: 1, arbitrary: fc.constant("/a/".padEnd(5000, "k")) },
);
const anyLease = fc.nat(LEASES.length - 1);

function anyPut(valueBytes: fc.Arbitrary<number>): fc.Arbitrary<Put> {
  return fc.record({ key: anyKey, valueBytes, lease: anyLease }, { requiredKeys: ["key", "valueBytes"] });
}

const anyTransaction: fc.Arbitrary<Step> = fc.record({
  kind: fc.constant("transaction"),
  puts: fc.oneof(
    {
      weight: 9,
      // The length of a value takes one more byte from 128 and from 16,384 on.
      arbitrary: fc.uniqueArray(anyPut(fc.oneof(fc.constantFrom(0, 127, 128, 16_384), fc.nat(5000))), {
        selector: ({ key }) => key,
        maxLength: 5,
      }),
    },
    { weight: 1, arbitrary: fc.tuple(anyPut(fc.integer({ min: 100_000, max: 1_400_000 }))) },
  ),
  deletions: fc.array(anyKey, { maxLength: 3 }),
});

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 10, arbitrary: anyTransaction },
  fc.record({
    kind: fc.constant("fill"),
    prefix: fc.constantFrom("/a/", "/b/"),
    keys: fc.nat(600),
    valueBytes: fc.constantFrom(0, 50, 1500),
  }),
  fc.record({
    kind: fc.constant("delete range"),
    range: fc.constantFrom(["/a/", "/a0"], ["/a/1", "/a/4"], ["/a/3", "/b/3"], ["\0", "\0"]),
  }),
  fc.record({ kind: fc.constant("revoke"), lease: anyLease }),
  fc.record({ kind: fc.constant("compact"), keptRevisions: fc.oneof(fc.constant(0), fc.nat(10)) }),
  fc.constant<Step>({ kind: "defragment" }),
  fc.constant<Step>({ kind: "compare" }),
);

const anyRun: fc.Arbitrary<Run> = fc.record({
  steps: fc.array(anyStep, { maxLength: 50, size: "max" }),
  stallsCompaction: fc.boolean(),
});

const put = (...puts: Put[]): Step => ({ kind: "transaction", puts, deletions: [] });

/** A case with some of everything. */
const FULL_CASE: Run[] = [
  {
    stallsCompaction: true,
    steps: [
      { kind: "compare" },
      { kind: "fill", prefix: "/a/", keys: 100, valueBytes: 50 },
      // The compaction stops among these tombstones.
      { kind: "delete range", range: ["/a/", "/a0"] },
      { kind: "fill", prefix: "/b/", keys: 800, valueBytes: 1500 },
      { kind: "delete range", range: ["/b/3", "/b/5"] },
      put({ key: "/a/1", valueBytes: 0 }, { key: "/a/\0\xff", valueBytes: 1_400_000, lease: 1 }),
      put({ key: "/a/2", valueBytes: 1, lease: 0 }, { key: "/a0", valueBytes: 1, lease: 0 }),
      put({ key: "/a/2", valueBytes: 2 }),
      { kind: "revoke", lease: 0 },
      { kind: "compact", keptRevisions: 0 },
    ],
  },
  {
    stallsCompaction: false,
    steps: [
      { kind: "transaction", puts: [{ key: "/a/3", valueBytes: 3 }], deletions: ["/a/1", "/b/1"] },
      { kind: "compact", keptRevisions: 0 },
      { kind: "compare" },
      { kind: "defragment" },
    ],
  },
];

/** Checks a fixed case and `randomCases` others. */
export async function checkStoredKeys(binaries: TestEtcd, randomCases: number): Promise<void> {
  const seen = new Set<string>();
  const property = fc.asyncProperty(fc.array(anyRun, { minLength: 1, maxLength: 2 }), (runs) =>
    withWorkspace(binaries, (workspace) => check(runs, { binaries, workspace, seen })),
  );
  await fc.assert(property, {
    // Each release gets different cases.
    seed: SEED + Number(binaries.release.split(".")[1]),
    examples: [[FULL_CASE]],
    numRuns: 1 + randomCases,
    unbiased: true,
    // A case takes up to a second, so shrinking would take very long.
    endOnFailure: true,
    includeErrorInReport: true,
  });

  expect([...seen].sort()).toEqual(["empty record", "tombstone", "unfinished compaction"]);
}

interface Context {
  readonly binaries: TestEtcd;
  readonly workspace: Workspace;
  /** The rare states that the compared files really had. */
  readonly seen: Set<string>;
}

interface ShownKey {
  readonly key: string;
  readonly hasLease: boolean;
  /** A hash keeps the report of a failure short. */
  readonly valueHash: string;
}

async function check(runs: readonly Run[], context: Context): Promise<void> {
  const { workspace } = context;
  let dataDir = temporaryFile(workspace);

  for (const run of runs) {
    const { file, shown } = await runEtcd(run, dataDir, context);
    dataDir = temporaryFile(workspace);
    const bump = ["--bump-revision=1000", "--mark-compacted"];
    await createDataDir("the snapshot", [file, `--data-dir=${dataDir}`, ...bump], workspace);
    await expectFileToHave(join(dataDir, "member/snap/db"), shown, context);
  }
}

/** Returns the last snapshot, and the keys that etcd had at that time. */
async function runEtcd(
  run: Run,
  dataDir: string,
  context: Context,
): Promise<{ file: string; shown: ShownKey[] }> {
  const { binaries, workspace } = context;
  const flags = [`--data-dir=${dataDir}`, "--heartbeat-interval=10", "--election-timeout=50"];
  if (run.stallsCompaction) {
    const start = binaries.release.startsWith("3.5.") ? "--experimental-compaction" : "--compaction";
    flags.push(`${start}-batch-limit=${COMPACTED_RECORDS}`, `${start}-sleep-interval=1h`);
  }

  const cluster = await RawCluster.start({ binaries, size: 1, flags });
  const etcd = connect(cluster.endpoints[0]!, undefined, TEST_MS);
  const compare = async (): Promise<{ file: string; shown: ShownKey[] }> => {
    const [file, shown] = [await saveSnapshot(cluster, workspace), await readKeys(etcd)];
    await expectFileToHave(file, shown, context);
    return { file, shown };
  };

  try {
    const existing = (await etcd.leaseClient.leaseLeases()).leases.map(({ ID }) => ID);
    for (const ID of LEASES)
      if (!existing.includes(ID)) await etcd.leaseClient.leaseGrant({ ID, TTL: 86_400 });

    for (const [index, step] of run.steps.entries()) {
      if (step.kind === "compare") rmSync((await compare()).file);
      else await apply(etcd, step, { index, waitsForCompaction: !run.stallsCompaction });
    }
    return await compare();
  } finally {
    etcd.close();
    await cluster.stop();
  }
}

const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");

async function apply(
  { kv, leaseClient, maintenance }: Etcd3,
  step: Exclude<Step, { kind: "compare" }>,
  { index, waitsForCompaction }: { readonly index: number; readonly waitsForCompaction: boolean },
): Promise<void> {
  const requestOf = ({ key, valueBytes, lease }: Put): IRequestOp => ({
    request_put: {
      key: bytesOf(key),
      // Each version of each key has different bytes.
      value: createHash("shake128", { outputLength: valueBytes }).update(`${index} ${key}`).digest(),
      lease: lease === undefined ? 0 : LEASES[lease]!,
    },
  });

  switch (step.kind) {
    case "transaction": {
      const deletions = step.deletions
        .filter((key) => !step.puts.some((one) => one.key === key))
        .map((key) => ({ request_delete_range: { key: bytesOf(key) } }));
      await kv.txn({ success: [...deletions, ...step.puts.map(requestOf)] });
      return;
    }
    case "fill": {
      const { prefix, keys, valueBytes } = step;
      const puts = Array.from({ length: keys }, (_, number) =>
        requestOf({ key: `${prefix}${number}`, valueBytes }),
      );
      while (puts.length > 0) await kv.txn({ success: puts.splice(0, BATCH) });
      return;
    }
    case "delete range":
      await kv.deleteRange({ key: bytesOf(step.range[0]), range_end: bytesOf(step.range[1]) });
      return;
    case "revoke":
      await leaseClient.leaseRevoke({ ID: LEASES[step.lease]! });
      await leaseClient.leaseGrant({ ID: LEASES[step.lease]!, TTL: 86_400 });
      return;
    case "compact": {
      const { header } = await kv.range({ key: Buffer.of(0) });
      const revision = Math.max(Number(header.revision) - step.keptRevisions, 1);
      await kv.compact({ revision, physical: waitsForCompaction }).catch((error: unknown) => {
        if (!String(error).includes("has been compacted")) throw error;
      });
      return;
    }
    case "defragment":
      await maintenance.defragment();
  }
}

const show = (key: Buffer, hasLease: boolean, value: Buffer): ShownKey => ({
  key: key.toString("latin1"),
  hasLease,
  valueHash: createHash("sha256").update(value).digest("base64"),
});

async function readKeys({ kv }: Etcd3): Promise<ShownKey[]> {
  const { kvs } = await kv.range({ key: Buffer.of(0), range_end: Buffer.of(0) });
  return kvs.map(({ key, lease, value }) => show(key, lease !== "0", value));
}

async function expectFileToHave(
  file: string,
  shown: readonly ShownKey[],
  { workspace, seen }: Context,
): Promise<void> {
  for (const prefix of PREFIXES) {
    const keys = await keysBelow(file, bytesOf(prefix), workspace.signal);
    const values = readValues(file, keys);
    const found = keys.map(({ key, hasLease }, index) => show(key, hasLease, values[index]!));
    expect(found, `below ${JSON.stringify(prefix)}`).toEqual(
      shown.filter(({ key }) => key.startsWith(prefix)),
    );
  }

  const [records, meta] = [await readBucket(file, "key"), await readBucket(file, "meta")];
  const isBumped = [...records.values()].some(({ length }) => length === 0);
  if (isBumped) seen.add("empty record");
  if ([...records.keys()].some(({ length }) => length === 18)) seen.add("tombstone");

  const [scheduled, finished] = ["scheduledCompactRev", "finishedCompactRev"].map((name) =>
    meta.get(name)?.toString("hex"),
  );
  if (!isBumped && scheduled !== finished) seen.add("unfinished compaction");
}
