import { syncBuiltinESMExports } from "node:module";
import { onTestFinished, vi } from "vitest";

/** Sets `process.platform` until the end of the test. */
export function stubPlatform(platform: NodeJS.Platform): void {
  const spy = vi.spyOn(process, "platform", "get").mockReturnValue(platform);
  onTestFinished(() => spy.mockRestore());
}

/** Replaces a function of one of Node's modules until the end of the test, including its named imports. */
export function stubBuiltin<T, K extends keyof T>(module: T, name: K, stub: T[K]): void {
  const use = (value: T[K]): void => {
    module[name] = value;
    syncBuiltinESMExports();
  };
  const real = module[name];
  use(stub);
  onTestFinished(() => use(real));
}
