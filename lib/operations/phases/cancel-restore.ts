import { refuseDuringRestore } from "../../backups/restore";
import { applyQuestion } from "../../project/io";
import type { ChangeContext } from "./phase";

/** Asks for confirmation, then cancels a restore that was interrupted while it was still stopping the members. */
export async function cancelRestore({
  cluster,
  deployment,
  options,
  io,
  onChange,
}: ChangeContext): Promise<void> {
  // `up` and `roll` do this first, because their planning and safety checks need running members.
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
