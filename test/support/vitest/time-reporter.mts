import type { Reporter, TestModule } from "vitest/node";

const SHOWN_FILES = 15;

/** Prints where the time of a run went: the setup, and the slowest files with their imports and hooks. */
export default class TimeReporter implements Reporter {
  private startedAt = 0;
  private firstFileAt: number | undefined;

  onTestRunStart(): void {
    this.startedAt = Date.now();
    this.firstFileAt = undefined;
  }

  onTestModuleQueued(): void {
    this.firstFileAt ??= Date.now();
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    if (this.firstFileAt === undefined) return;
    const files = modules.map((module) => {
      const { collectDuration, duration } = module.diagnostic();
      return { name: module.relativeModuleId, ms: collectDuration + duration, cpuMs: module.meta().cpuMs };
    });
    console.log("   time     CPU  slowest files");
    for (const { name, ms, cpuMs } of files.toSorted((a, b) => b.ms - a.ms).slice(0, SHOWN_FILES))
      console.log(`${seconds(ms).padStart(7)} ${seconds(cpuMs).padStart(7)}  ${name}`);
    const [setup, tests] = [this.firstFileAt - this.startedAt, Date.now() - this.firstFileAt];
    console.log(`setup ${seconds(setup)}, tests ${seconds(tests)}\n`);
  }
}

function seconds(ms: number | undefined): string {
  return ms === undefined ? "-" : `${Math.round(ms / 1000)} s`;
}
