/** Kubernetes, PostgreSQL and Patroni. They are installed once per machine, and kept in the cache. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { defaultCacheDir, publishFolder } from "../../lib/binaries/cache";
import { findOnPath, runProgram } from "../../lib/common/run-program";

export const KUBERNETES_RELEASE = "1.34.3";
const POSTGRESQL_RELEASE = "18.6";
const PATRONI_RELEASE = "4.1.5";
const PSYCOPG_RELEASE = "3.3.11";

const toolFolder = (name: string): string => join(defaultCacheDir(), "test", "tools", name);

/** The folder with kube-apiserver and kubeadm. */
export const kubernetesFolder = (): Promise<string> =>
  fromCondaForge("kubernetes-server", KUBERNETES_RELEASE, "kube-apiserver");

/** The folder with postgres and psql. */
export const postgresqlFolder = (): Promise<string> =>
  fromCondaForge("postgresql", POSTGRESQL_RELEASE, "postgres");

/** A Python that has Patroni's modules. Its scripts do not work, because the folder was renamed. */
export async function pythonWithPatroni(): Promise<string> {
  const folder = toolFolder(`patroni-${PATRONI_RELEASE}-psycopg-${PSYCOPG_RELEASE}`);
  if (!existsSync(folder)) {
    const packages = [`patroni[etcd3]==${PATRONI_RELEASE}`, `psycopg[binary]==${PSYCOPG_RELEASE}`];
    await publishFolder(folder, async (into) => {
      await install("Patroni", "python3", ["-m", "venv", into]);
      await install("Patroni", join(into, "bin", "python3"), [
        "-m",
        "pip",
        "install",
        "--quiet",
        ...packages,
      ]);
    });
  }
  return join(folder, "bin", "python3");
}

/** @returns the folder with the program */
export async function fromCondaForge(name: string, release: string, program: string): Promise<string> {
  const prefix = toolFolder(`${name}-${release}`);
  if (!existsSync(join(prefix, "bin", program))) {
    const channel = ["--override-channels", "--channel=conda-forge"];
    await install(name, "micromamba", [
      "create",
      "--yes",
      "--prefix",
      prefix,
      ...channel,
      `${name}=${release}`,
    ]);
  }
  return join(prefix, "bin");
}

async function install(name: string, installer: string, args: readonly string[]): Promise<void> {
  if (findOnPath(installer).length === 0)
    throw new Error(`${installer} not found in PATH: this drill needs it to install ${name}`);
  const { failure, stderr } = await runProgram(installer, args);
  if (failure !== undefined)
    throw new Error(`cannot install ${name} with ${installer}: ${failure}\n${stderr}`);
}
