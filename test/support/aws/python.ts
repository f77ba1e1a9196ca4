/** Finds a Python with the tests' packages, or creates a virtual environment in the test cache. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { defaultCacheDir, publishFolder } from "../../../lib/binaries/cache";
import { runProgram } from "../../../lib/common/run-program";

/** The release that `emulator/` patches. Change `python-locks/moto.in` with it. */
const MOTO_RELEASE = "5.2.1";

const IMPORTS = "import boto3, flask, moto; print(moto.__version__)";

/** Returns the path or name of the Python program. */
export async function pythonWithMoto(): Promise<string> {
  if (await hasMoto("python3")) return "python3";
  const python = await pythonWithLocked("moto");
  if (!(await hasMoto(python))) throw new Error(`${python} is broken: remove its environment and try again`);
  return python;
}

/**
 * Returns the Python program of a virtual environment with the packages in `python-locks/NAME.txt`. To update that
 * file, run the command at its top in its folder, with `--upgrade`.
 */
export function pythonWithLocked(name: string): Promise<string> {
  const lock = join(__dirname, "..", "python-locks", `${name}.txt`);
  const digest = createHash("sha256").update(readFileSync(lock)).digest("hex").slice(0, 12);
  // A build from source would download and run build tools that are not in the lock.
  return pythonWith(`${name}-${digest}`, ["--require-hashes", "--only-binary=:all:", "--requirement", lock]);
}

/**
 * Returns the Python program of a virtual environment in the test cache.
 *
 * @param packages arguments for `pip install`
 */
export async function pythonWith(name: string, packages: readonly string[]): Promise<string> {
  const folder = join(defaultCacheDir(), "test", name);
  const python = join(folder, "bin", "python3");
  if (!existsSync(python)) await publishFolder(folder, (temporary) => install(temporary, packages));
  return python;
}

async function hasMoto(python: string): Promise<boolean> {
  const { exitCode, stdout } = await runProgram(python, ["-c", IMPORTS]);
  return exitCode === 0 && stdout.trim() === MOTO_RELEASE;
}

async function install(folder: string, packages: readonly string[]): Promise<void> {
  const steps = [
    ["python3", "-m", "venv", folder],
    [join(folder, "bin", "python3"), "-m", "pip", "install", "--quiet", ...packages],
  ] as const;
  for (const [program, ...args] of steps) {
    const { failure, stderr } = await runProgram(program, args);
    if (failure !== undefined)
      throw new Error(`"${[program, ...args].join(" ")}" failed: ${failure}\n${stderr}`);
  }
}
