import type { TestProject } from "vitest/node" with { "resolution-mode": "import" };
import { compareReleases } from "../../../lib/cluster/etcd-release";
import { ExternalError } from "../../../lib/common/errors";
import { defaultEtcd, etcdOfUp, linkPrograms, QUICK_ETCD_VARIABLE } from "../etcd";
import { Reaper } from "../reaper";
import { isCi } from "../skip";
import { temporaryFolder } from "../temporary-folder";

/** Finds etcd before the first test, so that a download does not count against a test's time limit. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const found = await etcdOfUp().catch(exitWithRemedy);
  // CI must not skip tests, so it builds the default release if `up` cannot download it.
  const isTooOld = isCi && compareReleases(found.release, "3.6.0") < 0;
  const chosen = isTooOld ? await defaultEtcd() : found;
  console.error(`testing with etcd ${chosen.release}: ${chosen.etcd}`);

  // Tests put this folder in PATH, so it must not contain other programs.
  const folder = temporaryFolder("programs");
  const reaper = new Reaper(folder);
  await linkPrograms(chosen, folder);
  project.config.env = { ...project.config.env, [QUICK_ETCD_VARIABLE]: folder };
  return () => reaper.reap();
}

/** vitest would print a stack trace, and omit the remedy. */
function exitWithRemedy(error: unknown): never {
  if (!(error instanceof ExternalError)) throw error;
  console.error(`error: cannot run the tests: ${error.message}\n  ${error.remedy ?? ""}`);
  return process.exit(1);
}
