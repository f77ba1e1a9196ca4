/** etcd 3.3.8, which only conda-forge still has. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext } from "vitest";
import { defaultCacheDir } from "../../lib/binaries/cache";
import { runProgram } from "../../lib/common/run-program";
import { skipWithout } from "./skip";

const RELEASE = "3.3.8";

/** Installs it in the cache, or skips the test without micromamba. @returns the folder with etcd and etcdctl */
export async function oldEtcdFolder(context: TestContext): Promise<string> {
  const prefix = join(defaultCacheDir(), "test", "tools", `etcd-${RELEASE}`);
  if (!existsSync(join(prefix, "bin", "etcd"))) {
    skipWithout(context, "micromamba");
    const create = ["create", "--yes", "--prefix", prefix, "--channel=conda-forge", `etcd=${RELEASE}`];
    const { exitCode, stderr } = await runProgram("micromamba", create);
    expect(exitCode, stderr).toBe(0);
  }
  return join(prefix, "bin");
}
