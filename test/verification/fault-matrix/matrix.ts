import { afterAll, beforeAll, describe, test, vi } from "vitest";
import { DEFAULT_RELEASE, minorVersion } from "../../../lib/cluster/etcd-release";
import { etcdOfRelease } from "../../support/etcd";
import { filterProblem } from "../../support/network/packet-filter";
import { isPageWritten } from "../../support/report-table";
import { areAllRun } from "../../support/skip";
import type { Fault } from "./fault";
import { families } from "./faults";
import { expectFindings } from "./support/findings";
import { FaultRecord } from "./support/record";
import { ALLOWED_WHEN_HEALTHY, callTimeoutMs, FaultSetup } from "./support/setup";

/**
 * Injects faults into a cluster with TLS and one without, in parallel. After each fault, the clusters must recover.
 * The drills test every fault with the default release. CI and the other releases get one fault of each kind, except
 * for README.md.
 */
export function describeMatrix(release: string): void {
  const line = minorVersion(release);
  const record = new FaultRecord(`etcd ${line}`);
  const setups: FaultSetup[] = [];
  let passed = 0;

  const isComplete = isPageWritten || (areAllRun && release === DEFAULT_RELEASE);
  const selected = Object.entries(families)
    .map(([family, faults]) => {
      const possible = faults.filter(({ lines }) => lines?.includes(line) ?? true);
      return [family, isComplete ? possible : possible.slice(0, 1)] as const;
    })
    .filter(([, faults]) => faults.length > 0);

  beforeAll(async () => {
    // Skipping these tests would go unnoticed.
    if (filterProblem !== undefined) throw new Error(filterProblem);
    const binaries = await etcdOfRelease(release);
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

  describe.each(selected)(`verify on etcd ${release}: %s faults`, (_family, faults) => {
    test.each(faults)("$title", async (fault) => {
      const { transport } = fault;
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

async function testFault(fault: Fault, setup: FaultSetup, record: FaultRecord): Promise<void> {
  const injected = await fault.inject(setup);
  const verify = async (): Promise<ReturnType<typeof expectFindings>> => {
    const report = await setup.verify(injected.options);
    return expectFindings(report, injected, ALLOWED_WHEN_HEALTHY);
  };
  let found: ReturnType<typeof expectFindings>;
  const began = performance.now();
  try {
    found = await verify().catch((error: unknown) => {
      // On a busy machine, a healthy member can miss a timeout. A verification that took less time is final.
      const mayBeLate = performance.now() - began >= (injected.options?.callTimeoutMs ?? callTimeoutMs);
      if (!mayBeLate) throw error;
      return vi.waitFor(verify, { timeout: 20_000 });
    });
  } finally {
    await injected.undo?.();
    if (injected.undo !== undefined) await setup.recover();
  }
  record.add(fault.title, setup.transport, found);
}
