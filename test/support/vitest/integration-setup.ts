import type { TestProject } from "vitest/node" with { "resolution-mode": "import" };
import { pythonWithMoto } from "../aws/python";
import { PROVIDER_VERSION, providerFolder } from "../aws-provider";
import { debianTool } from "../debian-tools";
import { defaultEtcd, etcdBinaries, olderEtcd } from "../etcd";
import { ensureHostPackages, labProblem } from "../lab/image/requirements";
import { rootFileSystem } from "../lab/image/root-file-system";
import { Reaper } from "../reaper";
import { areAllRun, isCi } from "../skip";
import { ruff } from "../ruff";
import { temporaryFolder } from "../temporary-folder";
import { terraformBinary } from "../terraform";
import { watchForLeftovers } from "./leftovers";

declare module "vitest" {
  interface ProvidedContext {
    /** Shared by all integration tests of a run, and deleted at the end. */
    runFolder: string;
  }
}

/**
 * Downloads everything that the integration tests need, so that a failed download fails the run. With CI set, the run
 * also fails if a test leaves processes, mounts or devices behind.
 */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  // Fails before the downloads if Terraform is not installed.
  terraformBinary();
  await Promise.all([
    etcdBinaries().then(defaultEtcd),
    pythonWithMoto(),
    ruff(),
    providerFolder(PROVIDER_VERSION),
    machineImage(),
    ...(["shellcheck", "cloud-init", "systemd-analyze", "prometheus"] as const).map(debianTool),
    ...(areAllRun ? [olderEtcd(), debianTool("prometheus-node-exporter")] : []),
  ]);
  // On a developer's machine, other processes start and end during the run.
  const isAlone = isCi && labProblem() === undefined;
  const expectNothingLeft = isAlone ? await watchForLeftovers() : () => Promise.resolve();
  const runFolder = temporaryFolder("run");
  project.provide("runFolder", runFolder);
  const reaper = new Reaper(runFolder);
  return async () => {
    await reaper.reap();
    await expectNothingLeft();
  };
}

async function machineImage(): Promise<void> {
  if (labProblem() !== undefined) return;
  await ensureHostPackages();
  await rootFileSystem();
}
