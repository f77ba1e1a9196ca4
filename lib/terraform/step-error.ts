/**
 * Passes the error of a step (one of our commands that a Terraform provisioner runs) to the command that started
 * Terraform. This needs a file, because Terraform only passes on a step's output.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";

const VARIABLE = "CDKTF_ETCD_ERROR_FILE";
const FILE = "step-error.txt";

/** Returns the environment variable that makes the commands of provisioners write their error to `folder`. */
export const stepEnvironment = (folder: string): NodeJS.ProcessEnv => ({ [VARIABLE]: resolve(folder, FILE) });

/** Whether one of our commands runs this process through Terraform. */
export const isStep = (): boolean => process.env[VARIABLE] !== undefined;

/** Saves an error for the command that started Terraform, if {@link isStep}. Only the first error is kept. */
export function writeStepError(message: string): void {
  const { [VARIABLE]: file } = process.env;
  if (file === undefined) return;
  try {
    writeFileSync(file, message, { flag: "wx" });
  } catch {
    // Another step was first, or the disk is full. Terraform reports that the step failed.
  }
}

/** Reads the error that {@link writeStepError} has saved; undefined if there is none. */
export function readStepError(folder: string): string | undefined {
  const file = resolve(folder, FILE);
  const text = existsSync(file) ? readFileSync(file, "utf8") : "";
  return text === "" ? undefined : text;
}
