import { parseDuration } from "../cluster/units";
import { UsageError } from "../common/errors";
import { joinAnd, joinOr } from "../common/messages";

/**
 * Returns the value of an option, narrowed to one of the known values.
 *
 * @throws {UsageError} if `text` is not one of `known`
 */
export function oneOf<T extends string>(option: string, text: string, known: readonly T[]): T {
  const found = known.find((candidate) => candidate === text);
  if (found !== undefined) return found;
  throw new UsageError(`${option} must be ${joinOr(known)}, got "${text}"`);
}

/**
 * Parses the value of a duration option into milliseconds.
 *
 * @throws {UsageError} if `text` is not a duration
 */
export function durationMs(option: string, text: string): number {
  const parsed = parseDuration(text);
  if (parsed.ok) return parsed.value;
  throw new UsageError(`${option} ${parsed.message}`, { remedy: parsed.remedy });
}

/** Splits a comma-separated list, trims each item, and drops empty items. */
export function splitList(text: string): string[] {
  return text
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

/**
 * Returns the names of the selected members.
 *
 * @throws {UsageError} if a member does not exist
 */
export function selectMembers(
  { members }: { readonly members: readonly { readonly name: string }[] },
  selected: readonly string[] | "all",
): readonly string[] {
  const names = members.map(({ name }) => name);
  if (selected === "all") return names;
  const unknown = selected.filter((name) => !names.includes(name));
  if (unknown.length === 0) return selected;
  throw new UsageError(`no such member: ${joinAnd(unknown)}`, { remedy: `members are ${joinAnd(names)}` });
}
