import { expect } from "vitest";
import { isPageWritten } from "../../../support/report-table";

/** Checks a time limit, but only for the page in docs, because other tests slow down normal runs. */
export function expectWithin(limitMs: number, tookMs: number, what: string): void {
  if (isPageWritten) expect(tookMs, what).toBeLessThanOrEqual(limitMs);
}
