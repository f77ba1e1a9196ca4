/**
 * Runs `second` beside `first`, which has already started, and waits until both have ended. If `first` fails, `second`
 * is interrupted, and its error is ignored.
 */
export async function sideBySide<First, Second>(
  first: Promise<First>,
  second: (signal: AbortSignal) => Promise<Second>,
  interrupt: AbortSignal,
): Promise<[First, Second]> {
  const failure = new AbortController();
  const following = second(AbortSignal.any([interrupt, failure.signal]));

  await Promise.allSettled([first.catch(() => failure.abort()), following]);
  return [await first, await following];
}
