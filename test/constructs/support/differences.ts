import type { Attributes, Synthesized } from "../../support/synthesized";

/**
 * Compares two synthesized stacks. Lists added (`+`), removed (`-`) and changed (`~`) blocks with their attributes. The
 * order of lists is ignored.
 */
export function differences(before: Synthesized, after: Synthesized): string {
  const [old, now] = [blocksOf(before), blocksOf(after)];
  const lines = [...new Set([...old.keys(), ...now.keys()])].toSorted().flatMap((address) => {
    const [was = [], is = []] = [old.get(address), now.get(address)];
    if (!now.has(address)) return [`- ${address}`];
    if (!old.has(address)) return [`+ ${address}`, ...is.map((line) => `    ${line}`)];
    const changes = [
      ...was.filter((line) => !is.includes(line)).map((line) => `  - ${line}`),
      ...is.filter((line) => !was.includes(line)).map((line) => `  + ${line}`),
    ];
    return changes.length === 0 ? [] : [`~ ${address}`, ...changes];
  });
  return `${lines.join("\n")}\n`;
}

/** Lines with the attributes of each block, by address. */
function blocksOf({ json }: Synthesized): Map<string, string[]> {
  const { resource = {}, data = {}, ...others } = json;
  const named = (prefix: string, types: Readonly<Record<string, Readonly<Record<string, Attributes>>>>) =>
    Object.entries(types).flatMap(([type, blocks]) =>
      Object.entries(blocks).map(([name, block]): [string, unknown] => [`${prefix}${type}.${name}`, block]),
    );
  const blocks = [...named("", resource), ...named("data.", data), ...Object.entries(others)];
  return new Map(blocks.map(([address, block]) => [address, attributesOf(block)]));
}

function attributesOf(value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => attributesOf(item, `${path}${idOf(item)}`));
  if (typeof value === "object" && value !== null)
    return Object.entries(value).flatMap(([key, inner]) =>
      attributesOf(inner, path === "" ? key : `${path}.${key}`),
    );
  return String(value)
    .split("\n")
    .filter((line) => line.trim() !== "")
    .map((line) => `${path}: ${line}`);
}

/** Policy statements are identified by their names. */
function idOf(item: unknown): string {
  const { sid } = (item ?? {}) as { readonly sid?: string };
  return sid === undefined ? "" : `[${sid}]`;
}
