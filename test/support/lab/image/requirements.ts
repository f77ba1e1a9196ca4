import { accessSync, constants, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { defaultCacheDir } from "../../../../lib/binaries/cache";
import { runProgram, type ProgramResult } from "../../../../lib/common/run-program";
import { withFileLock } from "./file-lock";
import HOST_PACKAGES from "./host-packages.json";

/** Debian packages, with the programs that the lab uses. */
type Packages = Readonly<Record<string, readonly string[]>>;

const INSTALL_ENVIRONMENT = {
  DEBIAN_FRONTEND: "noninteractive",
  // Prevents systemctl from starting services: https://systemd.io/ENVIRONMENT/
  SYSTEMD_OFFLINE: "1",
  // On Ubuntu, needrestart would restart services of this machine.
  NEEDRESTART_SUSPEND: "1",
} as const;

/** Capability number 21 of capabilities(7): mounts and namespaces need it. */
const CAP_SYS_ADMIN = 1n << 21n;

/** Why the test machines cannot run here, and what to do; undefined if they can. */
export function labProblem(): string | undefined {
  if (process.platform !== "linux")
    return `the test machines are Linux containers, and this is ${process.platform}: use a Linux machine or VM`;
  const uid = process.getuid?.();
  if (uid !== 0)
    return `the test machines need root (mounts, network namespaces, loop devices), and this is user ${String(uid)}: run this with sudo`;
  if ((effectiveCapabilities() & CAP_SYS_ADMIN) === 0n)
    return "the test machines need CAP_SYS_ADMIN for mounts and namespaces: start this container with --privileged";
  return undefined;
}

function effectiveCapabilities(): bigint {
  // https://man7.org/linux/man-pages/man5/proc_pid_status.5.html
  const digits = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1];
  return BigInt(`0x${digits ?? "0"}`);
}

/** Packages whose programs are missing. */
function missingPackages(packages: Packages): Map<string, readonly string[]> {
  const missing = new Map<string, readonly string[]>();
  for (const [name, programs] of Object.entries(packages)) {
    const absent = programs.filter((program) => !isOnPath(program));
    if (absent.length > 0) missing.set(name, absent);
  }
  return missing;
}

/**
 * Installs missing packages, without starting their services. Needs root. Does nothing, and needs no network,
 * if all are installed.
 * @throws Error with the missing programs if the machine has no apt, or apt fails
 */
export async function ensureHostPackages(packages: Packages = HOST_PACKAGES): Promise<void> {
  if (missingPackages(packages).size === 0) return;
  if (!isOnPath("apt-get")) throw new Error(missingText(packages));
  // apt does not wait for the lock of the package lists, so only one process can run it.
  await withFileLock(join(defaultCacheDir(), "test", "machines", "host-packages.lock"), async () => {
    const names = [...missingPackages(packages).keys()];
    if (names.length === 0) return;
    process.stderr.write(`installing packages for the test machines: ${names.join(" ")}\n`);
    // Errors are ignored, because an unrelated mirror may be down. If packages are missing, the installation fails.
    const update = await aptGet(["-qq", "update"]);
    const install = await aptGet(installWords(names));
    if (install.failure !== undefined)
      throw new Error(
        [missingText(packages), `apt-get: ${install.failure}`, update.stderr, install.stderr]
          .join("\n")
          .trim(),
      );
  });
  if (missingPackages(packages).size > 0) throw new Error(missingText(packages));
}

function missingText(packages: Packages): string {
  const missing = missingPackages(packages);
  const programs = [...missing.values()].flat().join(", ");
  return (
    `programs for the test machines not found in PATH: ${programs}. ` +
    `On Debian: apt-get install --no-install-recommends ${[...missing.keys()].join(" ")}`
  );
}

function installWords(names: readonly string[]): readonly string[] {
  // Waits for other apt processes, and does not upgrade installed packages.
  const options = ["-o", "DPkg::Lock::Timeout=300", "--no-upgrade", "--no-install-recommends"];
  return ["-qq", "--yes", ...options, "install", ...names];
}

function aptGet(words: readonly string[]): Promise<ProgramResult> {
  return runProgram("apt-get", words, { env: { ...process.env, ...INSTALL_ENVIRONMENT } });
}

function isOnPath(program: string): boolean {
  return (process.env["PATH"] ?? "")
    .split(delimiter)
    .some((folder) => folder !== "" && isExecutable(join(folder, program)));
}

function isExecutable(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
