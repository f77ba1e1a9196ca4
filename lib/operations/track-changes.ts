/** Tracks what a command has changed before it fails, which the code that throws the error cannot know. */
import type { Cluster } from "../cluster/cluster";
import { CdktfEtcdError, type Changed } from "../common/errors";
import type { Progress } from "../common/print";
import { ensureCertificates } from "../project/certificates";

/** Records that something is about to change. Returns a function to call if nothing changed after all. */
export type OnChange = (what: Exclude<Changed, "nothing">) => () => void;

/** Runs `command`. If it fails, sets the error's `changed` to what the command has recorded with `onChange`. */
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
 * Issues the certificates that the cluster needs, and records this with `onChange`.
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
