import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Returns the folder with this package's package.json, whether the code runs from the sources or from `dist`. */
export function packageRoot(): string {
  let folder = __dirname;
  while (!existsSync(join(folder, "package.json"))) folder = dirname(folder);
  return folder;
}

interface Manifest {
  readonly version: string;
  readonly peerDependencies: Readonly<Record<string, string>>;
}

export const packageManifest = (): Manifest =>
  JSON.parse(readFileSync(join(packageRoot(), "package.json"), "utf8")) as Manifest;

export const packageVersion = (): string => packageManifest().version;
