import { existsSync } from "node:fs";
import { join } from "node:path";
import { packageRoot } from "./package-root";

/**
 * Returns the `node` arguments that run this package's CDKTF app or its CLI. They point to the TypeScript source in a
 * Git checkout, and otherwise to the build in `dist`.
 */
export function programEntry(program: "app" | "cdktf-etcd"): readonly string[] {
  const source = join(packageRoot(), "bin", `${program}.ts`);
  return existsSync(source)
    ? [join(packageRoot(), "bin", "run.js"), source]
    : [join(packageRoot(), "dist", "bin", `${program}.js`)];
}
