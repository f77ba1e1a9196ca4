/** Runs the CLI inside the test process. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { onTestFinished, vi } from "vitest";
import { runCli } from "../../lib/cli/main";
import type { Target } from "../../lib/cluster/cluster";
import { stateDirOf } from "../../lib/project/folders";
import { outputsFile } from "../../lib/project/local-record";
import { temporaryFolder } from "./temporary-folder";

export interface InProcessResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command in the current folder and captures its output. */
export const cli = (...argv: string[]): Promise<InProcessResult> => runInProcess(argv);

export async function runInProcess(
  argv: readonly string[],
  options: {
    /** @default utf8 */
    readonly encoding?: BufferEncoding;
    /** Interrupts the command when this returns true for its output. @default - the command runs until it exits */
    readonly until?: (stdout: string) => boolean;
  } = {},
): Promise<InProcessResult> {
  const printed = { stdout: "", stderr: "" };
  const interruption = new AbortController();
  const spies = (["stdout", "stderr"] as const).map((name) =>
    vi.spyOn(process[name], "write").mockImplementation((chunk) => {
      printed[name] += Buffer.from(chunk as string).toString(options.encoding);
      if (options.until?.(printed.stdout) === true) interruption.abort();
      return true;
    }),
  );
  try {
    const code = await runCli(argv, interruption.signal);
    return { code, ...printed };
  } finally {
    spies.forEach((spy) => spy.mockRestore());
  }
}

/** Variables that the CLI reads, and that a developer's shell may have set. */
const VARIABLES = [
  ...["CDKTF_ETCD_CLUSTER", "CDKTF_ETCD_OUTPUTS"],
  ...["http_proxy", "https_proxy", "all_proxy", "no_proxy"].flatMap((name) => [name, name.toUpperCase()]),
  ...["ENDPOINTS", "DISCOVERY_SRV", "CACERT", "CERT", "KEY", "USER", "PASSWORD"].map(
    (name) => `ETCDCTL_${name}`,
  ),
];

/** Changes to an empty folder until the end of the test, and unsets the variables above. */
export function inEmptyFolder(): string {
  const before = process.cwd();
  const folder = temporaryFolder("cli");
  process.chdir(folder);
  for (const name of VARIABLES) vi.stubEnv(name, undefined);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    process.chdir(before);
    rmSync(folder, { recursive: true, force: true });
  });
  return folder;
}

/** Everything in the current folder, sorted. */
export function namesHere(): string[] {
  return readdirSync(".").toSorted();
}

/** Writes the outputs of a deployed cluster: to Terraform's state, or for a local one to its own file. */
export function writeState(target: Target, outputs: object | string, clusterName = "demo"): void {
  if (target === "local") {
    mkdirSync(stateDirOf(clusterName), { recursive: true });
    writeFileSync(outputsFile(stateDirOf(clusterName)), JSON.stringify(outputs));
    return;
  }
  const state = { version: 4, outputs: { etcd_cluster: { value: outputs, type: "dynamic" } }, resources: [] };
  writeFileSync(`terraform.${clusterName}-${target}.tfstate`, JSON.stringify(state));
}
