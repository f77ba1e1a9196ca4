import { afterAll, beforeAll } from "vitest";
import { mkdtemp, realpath, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

/**
 * Runs the tests of a file in an empty folder, because stacks read certificates and process records from the working
 * directory.
 */
export function useProject(): void {
  let home: string;
  let project: string;
  beforeAll(async () => {
    home = process.cwd();
    project = await realpath(await mkdtemp(join(tmpdir(), "cdktf-etcd-project-")));
    process.chdir(project);
  });
  afterAll(async () => {
    process.chdir(home);
    await rm(project, { recursive: true });
  });
}
