import type { Keys, Reading } from "./read-program";
import type { AcknowledgedWrite } from "./write-program";

export interface WriteCheck {
  /** Acknowledged writes that are missing or different. */
  readonly lost: readonly AcknowledgedWrite[];
  /** Descriptions of all problems. */
  readonly problems: readonly string[];
}

const SHOWN = 5;

/**
 * Checks that the cluster has every acknowledged write, with its value and revision, and that all members have the same
 * data. A new cluster, or one that was restored from older data, has lost writes.
 */
export function checkWrites(
  acknowledged: readonly AcknowledgedWrite[],
  { agreed, members }: Reading,
): WriteCheck {
  const lost = acknowledged.flatMap((write) => {
    const { key, value, revision, endpoint, atMs } = write;
    const found = agreed[key];
    if (found?.value === value && found.revision === revision) return [];
    const now = found === undefined ? "missing" : `"${found.value}" (revision ${found.revision})`;
    const message = `lost write: ${key} is ${now}, but ${endpoint} acknowledged "${value}" (revision ${revision}) at ${new Date(atMs).toISOString()}`;
    return [{ write, message }];
  });
  return {
    lost: lost.map(({ write }) => write),
    problems: [
      ...(acknowledged.length === 0 ? ["no write was acknowledged"] : []),
      ...shortened(lost.map(({ message }) => message)),
      ...members.flatMap(({ endpoint, keys, failure }) =>
        keys === undefined
          ? [`${endpoint} could not be read: ${failure ?? ""}`]
          : shortened(
              differences(agreed, keys).map(
                (key) => `lost write: ${endpoint} has other data for ${key} than the cluster`,
              ),
            ),
      ),
    ],
  };
}

function differences(agreed: Keys, own: Keys): string[] {
  return Object.keys({ ...agreed, ...own }).filter(
    (key) => agreed[key]?.value !== own[key]?.value || agreed[key]?.revision !== own[key]?.revision,
  );
}

function shortened(messages: readonly string[]): string[] {
  const more = messages.length - SHOWN;
  return more > 0 ? [...messages.slice(0, SHOWN), `and ${more} more`] : [...messages];
}
