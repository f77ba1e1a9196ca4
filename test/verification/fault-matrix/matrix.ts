import { afterAll, beforeAll, describe, test, vi } from "vitest";
import { areAllRun } from "../../support/skip";
import { etcdBinaries } from "../../support/etcd";
import type { Fault } from "./fault";
import { families } from "./faults";
import { FaultSetup } from "./setup";
import { expectFindings } from "./findings";
import { FaultRecord, isPageWritten } from "./record";
import { filterProblem } from "./support/packet-filter";

/** The index of etcd 3.6, which most tests use. */
const DEFAULT_RELEASE = 1;

/**
 * Injects faults into a cluster with TLS and one without, in parallel. After each fault, the clusters must recover.
 * Releases other than 3.6 are tested with one fault of each kind, except for docs/verification-faults.md. CI tests
 * a fault that does not depend on TLS with both clusters only if it is the first of its kind.
 */
export function describeMatrix(title: string, releaseIndex: number): void {
  const record = new FaultRecord(title);
  const setups: FaultSetup[] = [];
  let passed = 0;

  const selected = Object.entries(families)
    .map(([family, faults]) => {
      const possible = faults.filter(({ releases }) => releases?.includes(releaseIndex) ?? true);
      const areAllTested = isPageWritten || releaseIndex === DEFAULT_RELEASE;
      return [family, areAllTested ? possible : possible.slice(0, 1)] as const;
    })
    .filter(([, faults]) => faults.length > 0);

  beforeAll(async () => {
    // Skipping these tests would go unnoticed.
    if (filterProblem !== undefined) throw new Error(filterProblem);
    const binaries = (await etcdBinaries())[releaseIndex]!;
    record.release = binaries.release;
    setups.push(await FaultSetup.prepare("plain text", binaries), await FaultSetup.prepare("mTLS", binaries));
    await Promise.all(setups.map((setup) => setup.recover()));
  });
  afterAll(async () => {
    await Promise.all(setups.map((setup) => setup.remove()));
    const total = selected.reduce((sum, [, faults]) => sum + faults.length, 0);
    // Only write complete tables.
    if (isPageWritten && passed === total) await record.write();
  });

  describe.each(selected)(`verify on ${title}: %s faults`, (_family, faults) => {
    test.each(faults)("$title", async (fault) => {
      const transport = fault.transport ?? (areAllRun || fault === faults[0] ? undefined : "mTLS");
      const used = setups.filter(({ isTls }) => transport === undefined || (transport === "mTLS") === isTls);
      const results = await Promise.allSettled(used.map((setup) => testFault(fault, setup, record)));
      const failures = results.flatMap((result, index) =>
        result.status === "rejected" ? [`${used[index]?.transport}: ${String(result.reason)}`] : [],
      );
      if (failures.length > 0) throw new Error(failures.join("\n\n"));
      passed += 1;
    });
  });
}

/**
 * Unexpected findings or skipped checks because a response came too late, as on a busy machine. If that happens to the
 * probe of an endpoint, the finding only has the client's error, such as `speaks-plain-text`.
 */
const LATE =
  /^skipped:[^]*?(timed out|took longer|no time left|not respond|no response|speaks-plain-text)[^]*?^all:/m;

/** @param attempts for faults that must happen during a verification, which a busy machine can miss */
async function testFault(fault: Fault, setup: FaultSetup, record: FaultRecord, attempts = 3): Promise<void> {
  const injected = await fault.inject(setup);
  const verify = async (): Promise<ReturnType<typeof expectFindings>> => {
    const [report] = await Promise.all([setup.verify(injected.options), injected.duringVerify?.()]);
    return expectFindings(report, injected, setup.alwaysAllowed);
  };
  let found: ReturnType<typeof expectFindings> | undefined;
  try {
    found = await verify().catch((error: unknown) => {
      if (injected.duringVerify !== undefined && attempts > 1) return undefined;
      if (injected.duringVerify !== undefined || !LATE.test(String(error))) throw error;
      return vi.waitFor(verify, { timeout: 20_000 });
    });
  } finally {
    await injected.undo?.();
    if (injected.undo !== undefined) await setup.recover();
  }
  if (found === undefined) return testFault(fault, setup, record, attempts - 1);
  record.add(fault.title, setup.transport, found);
}
