import type { ParsedDefinition } from "../definition";
import type { PlacedIssue } from "../schema-issues";

/** The language in which a definition is written. Only TypeScript can contain CDKTF tokens. */
export type DefinedIn = "yaml" | "typescript";

/** A condition between several keys, each of which is valid. It yields all violations. */
export type Rule = (definition: ParsedDefinition, definedIn: DefinedIn) => Iterable<PlacedIssue>;

/** Creates an issue for the value at `place`, a path like `members.1.name`. */
export function issueAt(place: string, message: string, remedy?: string): PlacedIssue {
  const path = place.split(".").map((key) => (/^\d+$/.test(key) ? Number(key) : key));
  return { path, atKey: false, message, remedy };
}

/** Returns an issue for each item of the list at `place` that repeats an earlier one. */
export function duplicatesAt(
  place: string,
  items: readonly string[] | undefined,
  remedy: string,
): PlacedIssue[] {
  const key = place.split(".").at(-1);
  return repeated(items ?? []).map(({ index, item, first }) =>
    issueAt(`${place}.${index}`, `is a duplicate of ${key}[${first}], got "${item}"`, remedy),
  );
}

/** Items that occur earlier in the list, with the index of the first occurrence. */
export function repeated<T>(items: readonly T[]): { index: number; item: T; first: number }[] {
  return items.flatMap((item, index) => {
    const first = items.indexOf(item);
    return first < index ? [{ index, item, first }] : [];
  });
}
