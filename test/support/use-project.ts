import { afterAll, beforeAll } from "vitest";
import { rm } from "node:fs/promises";
import { temporaryFolder } from "./temporary-folder";

/**
 * Runs the tests of a file in an empty folder, because stacks read certificates and process records from the working
 * directory.
 */
export function useProject(): void {
  let home: string;
  let project: string;
  beforeAll(() => {
    home = process.cwd();
    project = temporaryFolder("project");
    process.chdir(project);
  });
  afterAll(async () => {
    process.chdir(home);
    await rm(project, { recursive: true });
  });
}
