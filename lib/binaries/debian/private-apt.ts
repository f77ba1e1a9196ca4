import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ExternalError } from "../../common/errors";
import { runProgram } from "../../common/run-program";
import { formatSources, type AptSource } from "./apt-sources";

// For slow mirrors. If a host does not respond, apt fails after the 5 s that are configured below.
const APT_TIMEOUT_MS = 300_000;

/**
 * Runs apt with its own lists, cache and locks in a folder. This works without root, and even if the machine's package
 * lists are outdated or missing. Keys and proxy settings are those of the machine.
 */
export class PrivateApt {
  private constructor(
    private readonly folder: string,
    private readonly signal: AbortSignal | undefined,
  ) {}

  /**
   * Sets up apt's configuration and state in a folder.
   *
   * @param folder an empty folder, which the caller deletes afterwards
   */
  static async create(
    folder: string,
    sources: readonly AptSource[],
    options: { dpkgStatus?: string; signal?: AbortSignal | undefined } = {},
  ): Promise<PrivateApt> {
    await mkdir(join(folder, "lists", "partial"), { recursive: true });
    await mkdir(join(folder, "archives", "partial"), { recursive: true });
    await mkdir(join(folder, "sources"), { recursive: true });

    await writeFile(join(folder, "status"), "");
    await writeFile(join(folder, "sources", "private.sources"), formatSources(sources));
    await writeFile(join(folder, "apt.conf"), aptConfig(folder, options.dpkgStatus));
    return new PrivateApt(folder, options.signal);
  }

  /**
   * Downloads the package lists.
   *
   * @throws ExternalError if a package list cannot be downloaded. The others can still be used.
   */
  async update(): Promise<void> {
    await this.run(["update", "-qq"]);
  }

  /** Returns the newest available version of a package, without downloading the package. */
  async newestVersion(name: string): Promise<string> {
    const output = await this.run(["download", "--print-uris", "-qq", name]);
    // 'http://.../name_version_arch.deb' name_version_arch.deb size hash. A ":" in the version is encoded as %3a.
    const version = /^'\S+' [^_\s]+_([^_\s]+)_/m.exec(output)?.[1];
    if (version === undefined) throw new ExternalError(`apt-get download: ${name} not found`);
    return decodeURIComponent(version);
  }

  /** Downloads the latest version of each package and verifies it. Returns the paths of the .deb files. */
  async download(packages: readonly string[], into: string): Promise<string[]> {
    await mkdir(into, { recursive: true });
    await this.run(["download", "-qq", ...packages], into);
    return (await readdir(into)).filter((name) => name.endsWith(".deb")).map((name) => join(into, name));
  }

  /** Extracts the files of a package to `root`, without running its scripts. */
  async unpack(debFile: string, root: string): Promise<void> {
    const result = await runProgram("dpkg-deb", ["-x", debFile, root], this.options());
    if (result.failure !== undefined) throw new ExternalError(`cannot unpack ${debFile}: ${result.failure}`);
  }

  /** Runs apt-get, and returns its output. */
  async run(args: readonly string[], cwd = this.folder): Promise<string> {
    const result = await runProgram("apt-get", ["-c", join(this.folder, "apt.conf"), ...args], {
      ...this.options(),
      cwd,
    });
    if (result.failure !== undefined) {
      const errors = [...result.stderr.matchAll(/^E: (.*)$/gm)].map((match) => match[1]!);
      throw new ExternalError(`apt-get ${args[0]}: ${errors[0] ?? result.failure}`);
    }
    return result.stdout;
  }

  private options() {
    // Without an answer from the name servers, apt would otherwise wait for 40 s: resolv.conf(5).
    const env = { RES_OPTIONS: "timeout:3 attempts:1", ...proxyVariables(), ...process.env };
    return { env, timeoutMs: APT_TIMEOUT_MS, signal: this.signal };
  }
}

function aptConfig(folder: string, dpkgStatus = `${folder}/status`): string {
  return [
    `Dir::State "${folder}";`,
    `Dir::State::lists "${folder}/lists";`,
    `Dir::State::status "${dpkgStatus}";`,
    `Dir::Cache "${folder}";`,
    `Dir::Cache::archives "${folder}/archives";`,
    `Dir::Etc::sourcelist "/dev/null";`,
    `Dir::Etc::sourceparts "${folder}/sources";`,
    `Dir::Etc::preferencesparts "/dev/null";`,
    `Dir::Etc::preferences "/dev/null";`,
    // If apt runs as root, it downloads as the user _apt, which cannot write to home directories.
    `APT::Sandbox::User "root";`,
    // Otherwise, update exits with 0 even if a list could not be downloaded.
    `APT::Update::Error-Mode "any";`,
    `Acquire::Retries "1";`,
    `Acquire::http::Timeout "5";`,
    `Acquire::https::Timeout "5";`,
    // The machine's hooks are only for its own lists.
    "#clear APT::Update::Pre-Invoke;",
    "#clear APT::Update::Post-Invoke;",
    "#clear APT::Update::Post-Invoke-Success;",
    "",
  ].join("\n");
}

/** Returns HTTP_PROXY, HTTPS_PROXY and NO_PROXY under their lowercase names, which are the ones that apt reads. */
function proxyVariables(): NodeJS.ProcessEnv {
  const names = ["http_proxy", "https_proxy", "no_proxy"];
  return Object.fromEntries(names.map((name) => [name, process.env[name.toUpperCase()]]));
}
