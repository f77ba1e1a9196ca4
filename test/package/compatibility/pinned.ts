import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The lines of a list in this folder. The lists are not snapshots, so that `--update` cannot rewrite them. */
export function pinned(file: string): string[] {
  return readFileSync(join(__dirname, file), "utf8").trim().split("\n").sort();
}

export const adviceFor = (file: string): string =>
  `Add new names to test/package/compatibility/${file}. Removing or renaming one breaks users: keep the old name, ` +
  "or describe the change in docs/CHANGELOG.md for the next minor version";
