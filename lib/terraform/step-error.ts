/** Errors of our own commands that Terraform runs: Terraform only passes on their output. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";

const VARIABLE = "CDKTF_ETCD_ERROR_FILE";
const FILE = "step-error.txt";

/** Environment variable for the steps of a run in `folder`. */
export const stepEnvironment = (folder: string): NodeJS.ProcessEnv => ({ [VARIABLE]: resolve(folder, FILE) });

/** Whether one of our commands runs this process through Terraform. */
export const isStep = (): boolean => process.env[VARIABLE] !== undefined;

/** Has no effect unless {@link isStep}. The first error counts. */
export function writeStepError(message: string): void {
  const { [VARIABLE]: file } = process.env;
  if (file === undefined) return;
  try {
    writeFileSync(file, message, { flag: "wx" });
  } catch {
    // Another step was first, or the disk is full. Terraform reports that the step failed.
  }
}

/** @returns undefined if no step has failed */
export function readStepError(folder: string): string | undefined {
  const file = resolve(folder, FILE);
  const text = existsSync(file) ? readFileSync(file, "utf8") : "";
  return text === "" ? undefined : text;
}
