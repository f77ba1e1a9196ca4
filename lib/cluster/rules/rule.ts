import type { ParsedDefinition } from "../definition";
import type { PlacedIssue } from "../schema-issues";

/** The language in which a definition is written. Only TypeScript can contain CDKTF tokens. */
export type DefinedIn = "yaml" | "typescript";

/** A validation rule for a definition that has passed the schema. It yields an error for each violation. */
export type Rule = (definition: ParsedDefinition, definedIn: DefinedIn) => Iterable<PlacedIssue>;

/** Creates a validation error for the definition's value at `place`, a path like `members.1.name`. */
export function issueAt(place: string, message: string, remedy?: string): PlacedIssue {
  const path = place.split(".").map((key) => (/^\d+$/.test(key) ? Number(key) : key));
  return { path, atKey: false, message, remedy };
}

/** Returns a validation error for each duplicate in `items`. `place` is the list's path in the definition. */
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

/** Returns the duplicates in a list, each with its own index and the index of its first occurrence. */
export function repeated<T>(items: readonly T[]): { index: number; item: T; first: number }[] {
  return items.flatMap((item, index) => {
    const first = items.indexOf(item);
    return first < index ? [{ index, item, first }] : [];
  });
}
