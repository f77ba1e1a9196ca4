/** Restores for the chains in this folder, in which an earlier test may have restored the same cluster. */
import { expect } from "vitest";
import { printedRestore, restoreLatest, TOO_SOON } from "../../../support/drivers/restore-advice";
import { refuses, RESTORE } from "../../../support/lab/ssh/expectations";
import type { SshLab } from "../../../support/lab/ssh/ssh-lab";
import { succeeds } from "../../../support/succeeds";

const OPTIONS = RESTORE.slice(1);

/** Runs the `restore` command that follows `lead` in some advice. @returns the output */
export const followRestore = (lab: SshLab, advice: string, lead: string): Promise<string> =>
  lab.succeeds(...printedRestore(advice, lead), ...OPTIONS);

/** Restores the latest backup. @returns the output */
export const restoreAgain = (lab: SshLab): Promise<string> =>
  succeeds(
    restoreLatest(async (args) => {
      const result = await lab.run(...args, ...OPTIONS);
      console.log(`$ cdktf-etcd ${args.join(" ")}\n${result.output}`);
      return result;
    }),
  );

/** Returns the arguments that restore the latest backup, from the refusal of a `restore` that names none. */
export async function advisedRestore(lab: SshLab): Promise<string[]> {
  const output = await refuses(lab, RESTORE);
  expect(output).toContain(TOO_SOON);
  return [...printedRestore(output, "to restore the latest backup"), ...OPTIONS];
}
