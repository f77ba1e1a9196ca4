import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Reporter, SerializedError, TestModule, TestRunEndReason } from "vitest/node";
import { areAllRun, isCi } from "../skip.js";

/** CI systems keep only the end of a long log, and one error with a log of etcd can fill it. */
const MAX_ERROR_LENGTH = 1500;

/** Is set in the second run of a file, which must pass all its tests, and must not start a third run. */
const SECOND_RUN = "CDKTF_ETCD_TEST_SECOND_RUN";
const isSecondRun = process.env[SECOND_RUN] !== undefined;

/**
 * Errors that report a lost write or a lost quorum, in the words of the tests and of the commands. These bugs are often
 * races, which a second run would hide.
 */
const LOSS =
  /\blost (\w+ ){0,2}(write|quorum)|(writes?|quorum) (is|are|was|were) lost|(has|have) no quorum|no quorum(:| responds)|no reachable member has a quorum/i;

interface Failure {
  /** The file, followed by the name of the test if a test failed. */
  readonly title: string;
  readonly error: SerializedError;
}

/**
 * Runs each failed file of the project `integration` once more, alone. Then prints the skipped tests, the failures, the
 * flaky files, and `N passed, N failed, N skipped`. Fails the run if no test ran, or if a test was skipped in CI or
 * in the drills.
 */
export default class SummaryReporter implements Reporter {
  async onTestRunEnd(
    modules: readonly TestModule[],
    unhandled: readonly SerializedError[],
    reason: TestRunEndReason,
  ): Promise<void> {
    const failures: Failure[] = unhandled
      .filter((error) => !modules.some((module) => isFrom(module, error)))
      .map((error) => ({ title: "unhandled error", error }));
    const flaky: Failure[] = [];
    const skipped: string[] = [];
    const counts = { passed: 0, failed: failures.length, skipped: 0 };

    for (const module of modules) {
      const own = failuresOf(module, unhandled);
      const isFlaky = reason !== "interrupted" && mayRepeat(module, own) && (await passesAlone(module));
      if (isFlaky) flaky.push(...own.slice(0, 1));
      else failures.push(...own);

      const tests = [...module.children.allTests()].filter(({ fullName }) => isSelected(module, fullName));
      for (const test of tests) {
        const result = test.result();
        counts[isFlaky ? "passed" : result.state === "pending" ? "skipped" : result.state] += 1;
        if (result.state === "skipped" && own.length === 0)
          skipped.push(
            `${module.relativeModuleId} > ${test.fullName}${result.note ? `\n  ${result.note}` : ""}`,
          );
      }
      // An import or a hook has failed.
      if (!isFlaky && own.length > 0 && tests.every((test) => test.ok())) counts.failed += 1;
    }

    const isSkipForbidden = counts.skipped > 0 && (isCi || areAllRun || isSecondRun);
    for (const test of skipped) console.log(`SKIPPED ${test}`);
    if (isSkipForbidden && skipped.length > 0)
      console.log("\nerror: tests must not be skipped in CI or in the drills");
    for (const failure of failures) print("FAILED", failure);
    for (const failure of flaky) print("FLAKY (passed in a second run)", failure);
    console.log(`\n${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);

    if (counts.failed > 0 || counts.passed === 0 || isSkipForbidden) process.exitCode = 1;
    else if (flaky.length > 0) process.exitCode = 0;
  }
}

/** The errors of a file: first those of its tests, then those of imports, hooks and background work. */
function failuresOf(module: TestModule, unhandled: readonly SerializedError[]): Failure[] {
  const file = module.relativeModuleId;
  const ofTests = [...module.children.allTests("failed")].flatMap((test) =>
    (test.result().errors ?? []).map((error) => ({ title: `${file} > ${test.fullName}`, error })),
  );
  const others = [
    ...[module, ...module.children.allSuites()].flatMap((suite) => suite.errors()),
    ...unhandled.filter((error) => isFrom(module, error)),
  ];
  return [...ofTests, ...others.map((error) => ({ title: file, error }))];
}

function isFrom({ moduleId }: TestModule, unhandled: SerializedError): boolean {
  return unhandled["VITEST_TEST_PATH"] === moduleId;
}

/** Whether the option --testNamePattern selects the test. vitest joins the names of suites with spaces. */
function isSelected({ project }: TestModule, fullName: string): boolean {
  return project.globalConfig.testNamePattern?.test(fullName.replaceAll(" > ", " ")) ?? true;
}

function mayRepeat({ project }: TestModule, failures: readonly Failure[]): boolean {
  if (failures.length === 0 || project.name !== "integration" || isSecondRun) return false;
  return !failures.some(({ error }) => reportsLoss(error));
}

function reportsLoss({ message, actual, cause }: SerializedError): boolean {
  // The message of an assertion has only the start of the actual value.
  return LOSS.test(`${message}\n${String(actual)}`) || (!!cause && reportsLoss(cause));
}

/** Uses another process, because vitest cannot start a run before this one has ended. */
async function passesAlone({ project, moduleId, relativeModuleId }: TestModule): Promise<boolean> {
  console.log(`\nrunning ${relativeModuleId} once more, alone`);
  const { testNamePattern } = project.globalConfig;
  const args = [
    ...["run", moduleId, `--config=${project.vitest.vite.config.configFile}`, `--project=${project.name}`],
    ...(testNamePattern === undefined ? [] : [`--testNamePattern=${testNamePattern.source}`]),
  ];
  const env = { ...process.env, [SECOND_RUN]: "1" };
  const vitest = spawn(process.execPath, [process.argv[1]!, ...args], { env, stdio: "inherit" });
  const stop = (): boolean => vitest.kill();
  process.once("exit", stop);
  const [code] = (await once(vitest, "exit")) as [number | null];
  process.off("exit", stop);
  return code === 0;
}

function print(label: string, { title, error }: Failure): void {
  console.log(`\n${label} ${title}\n${error.message.slice(0, MAX_ERROR_LENGTH)}`);
}
