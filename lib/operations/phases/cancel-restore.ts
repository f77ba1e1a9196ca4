import { refuseDuringRestore } from "../../backups/restore";
import { applyQuestion } from "../../project/io";
import type { ChangeContext } from "./phase";

/**
 * Cancels a restore that was interrupted while it was still stopping the members, after asking the user. `up` and
 * `roll` call this first, because their planning and safety checks need running members.
 */
export async function cancelRestore({
  cluster,
  deployment,
  options,
  io,
  onChange,
}: ChangeContext): Promise<void> {
  const restore = await deployment.readRestore();
  refuseDuringRestore(restore);
  if (restore?.phase !== "stopping") return;
  const { summary, run } = deployment.cancelRestore(restore);
  summary.forEach((line) => io.onLine(line));
  if (summary.length === 0 || options.dryRun) return;
  await io.ask(applyQuestion(cluster));
  onChange("cluster");
  io.onLine("canceling the unfinished restore");
  await run();
}
