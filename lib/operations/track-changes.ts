/** Only a command knows what it has changed before an error, so the errors themselves do not say it. */
import type { Cluster } from "../cluster/cluster";
import { CdktfEtcdError, type Changed } from "../common/errors";
import type { Progress } from "../common/print";
import { ensureCertificates } from "../project/certificates";

/** Announces a change before it is made. The result withdraws the announcement. */
export type OnChange = (what: Exclude<Changed, "nothing">) => () => void;

/** Sets `changed` of the error with which `command` fails. */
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

/** @returns the certificates that it has issued, or in a dry run would issue */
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
