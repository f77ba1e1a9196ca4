import { existsSync } from "node:fs";
import { join } from "node:path";
import { packageRoot } from "./package-root";

/** Arguments for Node to run a program of this package: from the sources in a checkout, otherwise from the build. */
export function programEntry(program: "app" | "cdktf-etcd"): readonly string[] {
  const source = join(packageRoot(), "bin", `${program}.ts`);
  return existsSync(source)
    ? [join(packageRoot(), "bin", "run.js"), source]
    : [join(packageRoot(), "dist", "bin", `${program}.js`)];
}
