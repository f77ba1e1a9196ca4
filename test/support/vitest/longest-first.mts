import { relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/**
 * Slow test files, which are started first, so that they do not delay the end of the run. Files that mostly wait run
 * one after another, next to those that need the CPU. By default, vitest uses the times of the last run, which are not
 * available on a new machine.
 */
const LONGEST = [
  "test/e2e/aws/main-path",
  "test/e2e/aws/acceptance/steps",
  "test/e2e/aws/faults",
  "test/e2e/aws/scenarios",
  "test/e2e/aws/own-stack",
  "test/e2e/aws/client-keys",
  "test/e2e/aws/early-application",
  "test/e2e/aws/lost-zone",
  "test/e2e/aws/session-manager",
  "test/e2e/aws/upgrades",
  "test/e2e/aws/package-update",
  "test/e2e/aws/kernel",
  "test/tour/tour",
  "test/e2e/aws/cluster",
  "test/e2e/aws/existing-vpc",
  "test/e2e/aws/acceptance/safety",
  "test/e2e/ssh/",
  "test/verification/fault-matrix/",
  "test/monitoring/alerts",
  "test/e2e/applications/",
  "test/e2e/random/",
  "test/e2e/scenarios/",
  "test/e2e/local/",
  // After the booted machines, which leave too little processor time for leases of 5 s.
  "test/discovery/fault-matrix/",
  "test/rendering/join-program.integration.test.ts",
  "test/backups/",
  "test/operations/",
  "test/package/",
  "test/constructs/",
  "test/e2e/aws/",
  "test/cli/",
  "test/e2e/",
  "test/support/",
];

function rank({ moduleId, project }: TestSpecification): number {
  const file = relative(project.config.root, moduleId);
  const found = LONGEST.findIndex((start) => file.startsWith(start));
  return found < 0 ? LONGEST.length : found;
}

export default class LongestFirst extends BaseSequencer {
  /** Deals the sorted files out in turn, so that each job of `--shard` gets its share of the slow ones. */
  override shard(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { index, count } = this.ctx.config.shard!;
    // All jobs must agree on the order, so it cannot depend on the times of an earlier run.
    const sorted = files.toSorted((a, b) => rank(a) - rank(b) || a.moduleId.localeCompare(b.moduleId));
    return Promise.resolve(sorted.filter((_, position) => position % count === index - 1));
  }

  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    return sorted.toSorted((a, b) => rank(a) - rank(b));
  }
}
