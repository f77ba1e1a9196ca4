import type { TestProject } from "vitest/node" with { "resolution-mode": "import" };
import { existsSync } from "node:fs";
import { symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { resolveEtcd, resolveProgram } from "../../../lib/binaries/resolve-etcd";
import { compareReleases, minorVersion } from "../../../lib/cluster/etcd-release";
import { ExternalError } from "../../../lib/common/errors";
import { defaultEtcd, QUICK_ETCD_VARIABLE, type TestEtcd } from "../etcd";
import { Reaper } from "../reaper";
import { isCi } from "../skip";
import { temporaryFolder } from "../temporary-folder";

/** Finds etcd before the first test, so that a download does not count against a test's time limit. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const found = await etcdOfUp();
  // CI must not skip tests, so it builds etcd 3.6 if `up` cannot download it.
  const isTooOld = isCi && compareReleases(found.release, "3.6.0") < 0;
  const { release, ...programs } = isTooOld ? await defaultEtcd() : found;
  console.error(`testing with etcd ${release}: ${programs.etcd}`);

  // Tests put this folder in PATH, so it must not contain other programs.
  const folder = temporaryFolder("programs");
  const reaper = new Reaper(folder);
  for (const [name, file] of Object.entries(programs))
    if (file !== undefined) await symlink(file, join(folder, name));
  project.config.env = { ...project.config.env, [QUICK_ETCD_VARIABLE]: folder };
  return () => reaper.reap();
}

/** Searches PATH, the cache, etcd's releases and the distribution's packages, as for a new local cluster. */
async function etcdOfUp(): Promise<TestEtcd> {
  try {
    const onProgress = (line: string): void => console.error(line);
    const { etcd, release } = await resolveEtcd({ hasDefinition: false, onProgress });
    const members = { release: minorVersion(release), etcd };
    const etcdctl = await resolveProgram("etcdctl", { members, hasDefinition: false, onProgress });
    const etcdutl = join(dirname(etcd), "etcdutl");
    return { release, etcd, etcdctl: etcdctl.file, etcdutl: existsSync(etcdutl) ? etcdutl : undefined };
  } catch (error) {
    if (!(error instanceof ExternalError)) throw error;
    // vitest would print a stack trace, and omit the remedy.
    console.error(`error: cannot run the tests: ${error.message}\n  ${error.remedy ?? ""}`);
    return process.exit(1);
  }
}
