import { readFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { tryOrUndefined } from "../../../lib/common/errors";
import type { CliProject, CliResult } from "../../support/cli";

export const TIMEOUT_MS = 3_600_000;
const SAMPLE_MS = 100;

export interface CommandResult extends CliResult {
  readonly peakBytes: number;
  readonly longestSilenceMs: number;
}

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

export function log(line: string): void {
  console.error(`[${seconds(performance.now()).padStart(8)}] ${line}`);
}

export const cliOf = (checkout: string): string => resolve(checkout, "dist/bin/cdktf-etcd.js");

/** Runs the built CLI of a checkout, and logs its output with timestamps. */
export async function runCommand(project: CliProject, line: string, checkout = "."): Promise<CommandResult> {
  log(`$ cdktf-etcd ${line}`);
  const beganMs = performance.now();
  const { child, result } = project.startProgram([process.execPath, cliOf(checkout), ...line.split(" ")], {
    // Temporary files are deleted with the project, even if the command is killed.
    env: { TMPDIR: join(project.folder, "tmp") },
    timeoutMs: TIMEOUT_MS,
  });

  let [lastMs, longestSilenceMs, peakBytes] = [beganMs, 0, 0];
  const onLine = (text: string): void => {
    longestSilenceMs = Math.max(longestSilenceMs, performance.now() - lastMs);
    lastMs = performance.now();
    log(`${`+${seconds(lastMs - beganMs)}`.padStart(9)}  ${text}`);
  };
  for (const input of [child.stdout!, child.stderr!]) createInterface({ input }).on("line", onLine);

  const sampler = setInterval(() => {
    const status = tryOrUndefined(() => readFileSync(`/proc/${child.pid}/status`, "utf8")) ?? "";
    peakBytes = Math.max(peakBytes, 1024 * Number(/VmHWM:\s*(\d+)/.exec(status)?.[1] ?? 0));
  }, SAMPLE_MS);

  const ended = await result.finally(() => clearInterval(sampler));
  onLine(`(exit code ${ended.code})`);
  return { ...ended, peakBytes, longestSilenceMs };
}

/** Runs a different program, which must succeed. */
export async function runTool(project: CliProject, program: string, ...args: string[]): Promise<CliResult> {
  const result = await project.startProgram([program, ...args], { timeoutMs: TIMEOUT_MS }).result;
  const label = [program, ...args.slice(0, 2)].map((word) => basename(word)).join(" ");
  if (result.code !== 0) throw new Error(`${label} exited with ${result.code}:\n${result.output}`);
  log(`${label}: ${seconds(result.tookMs)}`);
  return result;
}
