import { isPending, refuseDuringRestore } from "../../backups/restore-record";
import { applyQuestion } from "../../project/io";
import type { ChangeContext } from "./phase";

/**
 * Asks for confirmation, then cancels a restore that was interrupted while it was still stopping the members.
 *
 * @returns the function to call when the members serve again, on a target where the plan itself starts them
 */
export async function cancelRestore({
  cluster,
  deployment,
  options,
  io,
  onChange,
}: ChangeContext): Promise<(() => Promise<void> | void) | undefined> {
  // `up` and `roll` do this first, because their planning and safety checks need running members.
  const restore = await deployment.readRestore();
  refuseDuringRestore(restore);
  if (!isPending(restore)) return undefined;

  const { summary, run } = deployment.cancelRestore({ ...restore, isCanceled: true });
  if (summary.length === 0) return run;
  summary.forEach((line) => io.onLine(line));
  if (options.dryRun) return undefined;

  await io.ask(applyQuestion(cluster));
  onChange("cluster");
  io.onLine("canceling the unfinished restore");
  await run();
  return undefined;
}
