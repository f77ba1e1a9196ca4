/** Tracks what a command has changed before it fails, which the code that throws the error cannot know. */
import type { Cluster } from "../cluster/cluster";
import { CdktfEtcdError, type Changed } from "../common/errors";
import type { Progress } from "../common/print";
import { ensureCertificates } from "../project/certificates";

/**
 * Callback through which a command records that it is modifying the certificates or the cluster. If the command then
 * fails, its error says what was modified.
 *
 * @returns an undo function, to call if the command modified nothing after all
 */
export type OnChange = (what: Exclude<Changed, "nothing">) => () => void;

/**
 * Runs `command`, and tracks what it modifies, which it reports by calling `onChange`. If it throws a `CdktfEtcdError`,
 * sets `error.changed` to what was already modified: `"nothing"`, `"certificates"` or `"cluster"`.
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
 * Creates the cluster's missing certificates, and reissues invalid ones.
 *
 * @param onChange records that certificates were modified, so that the user can be told if the command fails later
 * @returns the paths of the changed files; in a dry run, of the files that would change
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
