/**
 * Passes the error of a step (one of our commands that a Terraform provisioner runs) to the command that started
 * Terraform. This needs a file, because Terraform only passes on a step's output.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { tryOrUndefined } from "../common/errors";

const VARIABLE = "CDKTF_ETCD_ERROR_FILE";
const FILE = "step-error.txt";

/**
 * Returns an environment variable for Terraform that names an error file in `folder`. If a provisioner runs cdktf-etcd
 * and fails, the error message is saved in that file.
 */
export const stepEnvironment = (folder: string): NodeJS.ProcessEnv => ({ [VARIABLE]: resolve(folder, FILE) });

/** Whether this process runs in a provisioner of a Terraform run that cdktf-etcd itself started. */
export const isStep = (): boolean => process.env[VARIABLE] !== undefined;

/**
 * Saves a provisioner's error message to a file, so that the cdktf-etcd command that started Terraform can report it.
 * Only the first error is kept. Does nothing outside such a Terraform run.
 */
export function writeStepError(message: string): void {
  const { [VARIABLE]: file } = process.env;
  if (file === undefined) return;
  // This fails if another step was first, or the disk is full. Terraform still reports that the step failed.
  tryOrUndefined(() => writeFileSync(file, message, { flag: "wx" }));
}

/** Reads the error message that a failed provisioner saved with {@link writeStepError}; undefined if there is none. */
export function readStepError(folder: string): string | undefined {
  const text = tryOrUndefined(() => readFileSync(resolve(folder, FILE), "utf8"));
  return text === "" ? undefined : text;
}
