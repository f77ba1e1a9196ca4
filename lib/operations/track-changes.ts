/** Tracks what a command has changed before it fails, which the code that throws the error cannot know. */
import type { Cluster } from "../cluster/cluster";
import { CdktfEtcdError, type Changed } from "../common/errors";
import type { Progress } from "../common/print";
import { ensureCertificates } from "../project/certificates";

/**
 * Callback that marks the certificates or the cluster as modified, so that a later error can tell the user.
 *
 * @returns a function that removes the mark, for when nothing was modified after all
 */
export type OnChange = (what: Exclude<Changed, "nothing">) => () => void;

/**
 * Runs `command`. If it throws a `CdktfEtcdError`, sets `error.changed` to what the command had reported as modified
 * through `onChange`: `nothing`, `certificates` or `cluster`.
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
