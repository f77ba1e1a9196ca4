import { existsSync } from "node:fs";
import { chmod, cp, mkdir, readdir, readFile, symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { extract } from "tar";
import { inject } from "vitest";
import { publishFolder } from "../../lib/binaries/cache";
import { runProgram } from "../../lib/common/run-program";
import { temporaryFolder } from "./temporary-folder";

/**
 * Writes a build of the package to a new folder. The package is built only once per test run. dist/ of the checkout is
 * not used, because it may be outdated.
 */
export async function writeBuild(dist: string): Promise<void> {
  const shared = join(inject("runFolder"), "dist");
  if (!existsSync(shared)) await publishFolder(shared, build);
  await cp(shared, dist, { recursive: true });
}

async function build(folder: string): Promise<void> {
  const { failure, stdout, stderr } = await runProgram(process.execPath, [
    resolve("node_modules/typescript/bin/tsc"),
    "--project",
    ".config/tsconfig.build.json",
    // The output is the same without the type check, which the tests leave to `npm run build`.
    "--noCheck",
    "--outDir",
    folder,
  ]);
  if (failure !== undefined) throw new Error(`the build failed: ${failure}\n${stdout}\n${stderr}`);
  await chmod(join(folder, "bin", "cdktf-etcd.js"), 0o755);
}

/**
 * Installs the tarball of `npm pack` in a project. Each package of this checkout is a link, so that tests can replace
 * single ones. `npx` finds `cdktf` and `cdktf-etcd`.
 */
export async function installPackage(project: string): Promise<void> {
  const modules = join(project, "node_modules");
  await mkdir(join(modules, ".bin"), { recursive: true });
  for (const name of await readdir("node_modules"))
    if (name !== ".bin") await symlink(resolve("node_modules", name), join(modules, name));
  await mkdir(join(modules, "cdktf-etcd"));
  await extract({ file: await pack(), cwd: join(modules, "cdktf-etcd"), strip: 1 });
  for (const name of ["cdktf-cli", "cdktf-etcd"]) {
    const { bin } = JSON.parse(await readFile(join(modules, name, "package.json"), "utf8")) as {
      bin: Record<string, string>;
    };
    for (const [command, file] of Object.entries(bin))
      await symlink(join("..", name, file), join(modules, ".bin", command));
  }
}

/** @returns the path of a new tarball */
export async function pack(): Promise<string> {
  const folder = temporaryFolder("package", inject("runFolder"));
  await writeBuild(join(folder, "dist"));
  const { files } = JSON.parse(await readFile("package.json", "utf8")) as { files: string[] };
  for (const file of ["package.json", "README.md", "LICENSE", ...files.filter((one) => one !== "dist")])
    await cp(file, join(folder, file), { recursive: true });
  // The folder has no sources to build, and npm 10 runs `prepare` despite --ignore-scripts.
  const { failure, stdout, stderr } = await runProgram("npm", ["pack", "--script-shell=true", "--json"], {
    cwd: folder,
  });
  if (failure !== undefined) throw new Error(`npm pack failed: ${failure}\n${stdout}\n${stderr}`);
  const [packed] = JSON.parse(stdout) as [{ filename: string }];
  return join(folder, packed.filename);
}
