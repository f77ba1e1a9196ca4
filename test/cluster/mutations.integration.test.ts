import { expect, test } from "vitest";
import { stringify } from "yaml";
import { TARGETS } from "../../lib/cluster/cluster";
import { defineCluster, parseCluster } from "../../lib/cluster/define";
import type { ClusterDefinition } from "../../lib/cluster/definition";
import { DefinitionError } from "../../lib/common/errors";
import { ALL_KEYS } from "../support/definitions";

const MUTATIONS = 50;

const VALUES = [null, true, -1, 1e300, "", "x", "__proto__", "10.0.0.0/8", "3.6", [], {}, [null]];

test.each(TARGETS)(
  "parseCluster: randomly changed definitions are valid or rejected with positions: %s",
  (target) => {
    for (let seed = 1; seed <= MUTATIONS; seed += 1) {
      const random = generator(seed);
      const definition = structuredClone({ ...ALL_KEYS, target }) as unknown as Record<string, unknown>;
      if (target === "ssh") delete definition["aws"];
      for (let changes = 1 + random(3); changes > 0; changes -= 1) mutate(definition, random);
      const text = stringify(definition, { aliasDuplicateObjects: false });
      const ofProps = issuesOf(() => defineCluster(definition as unknown as ClusterDefinition), text);
      const ofFile = issuesOf(() => parseCluster(text), text);
      const lines = ofFile.map(({ line = 0 }) => line);
      expect(lines, text).toEqual(lines.filter((line) => line > 0).toSorted((a, b) => a - b));
      const messages = (issues: typeof ofFile) => issues.map(({ message }) => message).toSorted();
      expect(messages(ofFile), text).toEqual(messages(ofProps));
    }
  },
);

function issuesOf(attempt: () => unknown, text: string): DefinitionError["issues"] {
  try {
    attempt();
    return [];
  } catch (error) {
    if (error instanceof DefinitionError && error.issues.length > 0) return error.issues;
    throw new Error(`neither a cluster nor a DefinitionError:\n${text}`, { cause: error });
  }
}

type Random = (below: number) => number;

/** Removes, replaces, repeats or adds a value somewhere. */
function mutate(root: object, random: Random): void {
  const containers = (node: unknown): Record<string, unknown>[] =>
    typeof node === "object" && node !== null
      ? [node as Record<string, unknown>, ...Object.values(node).flatMap(containers)]
      : [];
  const nodes = containers(root);
  const node = nodes[random(nodes.length)]!;
  const keys = Object.keys(node);
  const key = keys[random(keys.length)] ?? "0";
  const value = structuredClone([...VALUES, nodes[random(nodes.length)]][random(VALUES.length + 1)]);
  const kind = random(4);
  if (Array.isArray(node)) node.splice(Number(key), kind === 0 ? 1 : 0, ...(kind === 0 ? [] : [value]));
  else if (kind === 0) Reflect.deleteProperty(node, key);
  else node[kind === 1 ? `${key}s` : key] = value;
}

/** The same numbers for the same seed. https://en.wikipedia.org/wiki/Linear_congruential_generator */
function generator(seed: number): Random {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}
