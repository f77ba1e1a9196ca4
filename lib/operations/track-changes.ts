/** Tracks what a command has changed before it fails, which the code that throws the error cannot know. */
import type { Cluster } from "../cluster/cluster";
import { CdktfEtcdError, type Changed } from "../common/errors";
import type { Progress } from "../common/print";
import { ensureCertificates } from "../project/certificates";

/**
 * Callback with which a command records that it is about to change the certificates or the cluster, so that a later
 * error can say what was changed. Returns a function that undoes the call, in case nothing changed after all.
 */
export type OnChange = (what: Exclude<Changed, "nothing">) => () => void;

/**
 * Runs `command`, which reports what it modifies through `onChange`. If it throws, sets `error.changed` to `nothing`,
 * `certificates` or `cluster`, so that the user learns what was modified before the failure.
 */
export async function trackChanges<T>(command: (onChange: OnChange) => Promise<T>): Promise<T> {
  let changed: Changed = "nothing";
  try {
    return await command((what) => {
      const before = changed;
      if (changed !== "cluster") changed = what;
      return () => (changed = before);
    });
  } catch (error) {
    if (error instanceof CdktfEtcdError) error.changed = changed;
    throw error;
  }
}

/**
 * Issues the cluster's missing or invalid certificates. Reports this to `onChange`, so that a later error does not
 * claim that nothing was changed.
 *
 * @returns the certificates that it has issued, or in a dry run would issue
 */
export async function issueCertificates(
  cluster: Cluster,
  options: { readonly dryRun: boolean },
  progress: Progress,
  onChange: OnChange,
): Promise<readonly string[]> {
  const withdraw = onChange("certificates");
  const issued = await ensureCertificates(cluster, options, progress);
  if (options.dryRun || issued.length === 0) withdraw();
  return issued;
}
