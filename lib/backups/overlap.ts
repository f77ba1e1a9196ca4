/** Runs two steps of a restore at the same time, because each keeps only one core or the disk busy. */
import { sideBySide } from "../common/side-by-side";
import type { BackupStore } from "./backup";
import type { BackupContext } from "./take";
import { hasTemporarySpace } from "./temporary-space";

/** With a smaller database file, the steps take no time. */
const MIN_BYTES = 10_000_000;
/** Each step has at most two copies of a database in the temporary folder. */
const COPIES = 4;

/**
 * Has the effect of `first` followed by `second`. If the temporary folder has room, `second` starts early, but stores
 * no backup until `first` has succeeded, and is interrupted if that fails.
 *
 * @param databaseBytes size of the largest database that the steps handle
 */
export async function overlap<
  First,
  Second,
  Context extends Pick<BackupContext, "store" | "signal" | "onStep">,
>(
  databaseBytes: number,
  context: Context,
  first: () => Promise<First>,
  second: (context: Context) => Promise<Second>,
): Promise<[First, Second]> {
  if (databaseBytes < MIN_BYTES || !hasTemporarySpace(COPIES * databaseBytes)) {
    return [await first(), await second(context)];
  }

  // The progress names the first step until that has ended.
  let isLeading = true;
  let laterStep: string | undefined;
  const onStep = (step?: string): void => {
    laterStep = step;
    if (!isLeading) context.onStep?.(step);
  };
  const leading = first().finally(() => {
    isLeading = false;
    if (laterStep !== undefined) onStep(laterStep);
  });

  const store = storeAfter(leading, context.store);
  return sideBySide(leading, (signal) => second({ ...context, signal, onStep, store }), context.signal);
}

const storeAfter = (step: Promise<unknown>, store: BackupStore): BackupStore => ({
  location: store.location,
  list: () => store.list(),
  download: (...args) => store.download(...args),
  add: (...args) => step.then(() => store.add(...args)),
});
