import { mkdtempSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/**
 * Creates an empty folder with mode 0700, which the caller must delete. Benchmarks use it outside of vitest.
 *
 * @param name keep it short if the folder will contain sockets, whose paths are limited to about 100 bytes
 * @returns the path without symbolic links, as processes report their working directory
 */
export function temporaryFolder(name: string, parent = tmpdir()): string {
  return realpathSync(mkdtempSync(join(parent, `cdktf-etcd-${name}-`)));
}
