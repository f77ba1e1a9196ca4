import { afterAll, beforeAll, describe, test } from "vitest";
import { etcdBinaries } from "../../support/etcd";
import { filterProblem } from "../../support/network/packet-filter";
import { isPageWritten } from "../../support/report-table";
import type { Measurement } from "./scenario";
import { scenarios } from "./scenarios";
import { writeMeasurements } from "./support/record";
import { Testbed, type Transport } from "./support/testbed";

interface Matrix {
  readonly title: string;
  /** Index in `etcdBinaries()`; 0 is the oldest release. */
  readonly releaseIndex: number;
  readonly transport: Transport;
  /** Whether to run all scenarios, or one of each kind. `npm run faults` always runs all. */
  readonly isFull: boolean;
}

const MATRICES: readonly Matrix[] = [
  { title: "etcd 3.5", releaseIndex: 0, transport: "plain text", isFull: false },
  { title: "etcd 3.6", releaseIndex: 1, transport: "mTLS", isFull: false },
  { title: "etcd 3.7", releaseIndex: 2, transport: "mTLS", isFull: true },
];

const timeoutMs = 120_000;

describe.each(MATRICES)("$title", describeMatrix);

/** Runs scenarios in one cluster, and repairs it after each. */
function describeMatrix({ title, releaseIndex, transport, isFull }: Matrix): void {
  const selected =
    isFull || isPageWritten ? Object.values(scenarios).flat() : Object.values(scenarios).map(([one]) => one!);
  const rows: Measurement[] = [];
  let testbed: Testbed | undefined;
  let release = "";
  let passed = 0;

  beforeAll(async () => {
    // A skipped test would not be noticed.
    if (filterProblem !== undefined) throw new Error(filterProblem);
    const binaries = (await etcdBinaries())[releaseIndex]!;
    release = binaries.release;
    testbed = await Testbed.prepare(transport, binaries);
  });
  afterAll(async () => {
    await testbed?.remove();
    // A missing row would not be noticed on the page.
    if (isPageWritten && passed === selected.length)
      await writeMeasurements(title, `etcd ${release}, ${transport}`, rows);
  });

  describe("discovery", () => {
    test.each(selected)("$title", { timeout: timeoutMs }, async ({ run }) => {
      if (testbed === undefined) throw new Error("the cluster did not start");
      try {
        rows.push(...(await run(testbed)));
        passed += 1;
      } catch (error) {
        throw new Error(`${String(error)}\n${testbed.log()}`, { cause: error });
      } finally {
        await testbed.repair();
      }
    });
  });
}
