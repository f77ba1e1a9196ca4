import type { ClusterClient } from "../client";
import { UsageError } from "../common/errors";
import type { Layout } from "./layouts";

/** What all registrations and discoveries of a registry share. */
export interface RegistryContext {
  readonly client: ClusterClient;
  readonly layout: Layout;
  readonly timing: Timing;
}

/** Times of a registry. A member that is frozen or cut off from the others can only be recognized by its silence. */
export interface Timing {
  /**
   * Longest time for one call, in milliseconds.
   * @default 2000
   */
  readonly callTimeoutMs: number;
  /**
   * After so long without a response, the next member is asked as well, in milliseconds.
   * @default 300
   */
  readonly hedgeAfterMs: number;
  /**
   * How often a discovery checks that its member has a quorum and its watch works, in milliseconds.
   * @default 500
   */
  readonly checkEveryMs: number;
}

export const defaultTiming: Timing = { callTimeoutMs: 2000, hedgeAfterMs: 300, checkEveryMs: 500 };

/** Age at which a confirmation is too old: the time of two checks, the second of which may take as long as a call. */
export const staleAfterMs = ({ checkEveryMs, callTimeoutMs }: Timing): number =>
  2 * checkEveryMs + callTimeoutMs;

/**
 * Validates the times and adds defaults.
 *
 * @throws UsageError naming every invalid time
 */
export function timingOf(given: Partial<Timing>): Timing {
  const timing = { ...defaultTiming };
  const mistakes: string[] = [];
  for (const name of ["callTimeoutMs", "hedgeAfterMs", "checkEveryMs"] as const) {
    const ms = given[name] ?? timing[name];
    if (Number.isFinite(ms) && ms >= 1) Object.assign(timing, { [name]: ms });
    else mistakes.push(`${name} must be at least 1 (milliseconds), got ${ms}`);
  }
  if (mistakes.length > 0)
    throw new UsageError(mistakes.join("; "), { remedy: "Correct it, or omit it to use the default." });
  return timing;
}
