import type { Reporter, TestModule } from "vitest/node";

/** CI systems keep only the end of a long log, and one error with a log of etcd can fill it. */
const MAX_ERROR_LENGTH = 1500;

/**
 * Prints a list of failures and `N passed, N failed, N skipped` at the end of a run. Fails the run if no test ran,
 * or if a test was skipped unexpectedly.
 */
export default class SummaryReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly { message: string }[]): void {
    printFailure("unhandled error", unhandled);
    const counts = { passed: 0, failed: 0, skipped: 0 };
    for (const module of modules) {
      for (const test of module.children.allTests()) {
        const { state, errors = [] } = test.result();
        if (state === "failed") printFailure(`${module.relativeModuleId} > ${test.fullName}`, errors);
        counts[state === "pending" ? "skipped" : state] += 1;
      }
      for (const suite of [module, ...module.children.allSuites()])
        printFailure(module.relativeModuleId, suite.errors());
      if (module.state() === "failed" && module.errors().length > 0) counts.failed += 1;
    }
    process.stdout.write(`\n${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped\n`);
    if (counts.passed === 0 || (counts.skipped > 0 && !maySkip())) process.exitCode = 1;
  }
}

function printFailure(title: string, [error]: readonly { message: string }[]): void {
  if (error) process.stdout.write(`\nFAILED ${title}\n${error.message.slice(0, MAX_ERROR_LENGTH)}\n`);
}

/** Skipped tests are expected without root, and if tests were selected by name. */
function maySkip(): boolean {
  const isRoot = process.getuid?.() === 0;
  const isFiltered = process.argv.some(
    (argument) => argument === "-t" || argument.startsWith("--testNamePattern"),
  );
  return isFiltered || (!isRoot && process.env["CI"] === undefined);
}
