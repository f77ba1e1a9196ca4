import type { ServiceInstance } from "./instances";

/**
 * A load-balancing function that chooses one of `instances`, which must be ordered by key. Returns `undefined` if there
 * are none.
 */
export type Picker = (instances: readonly ServiceInstance[]) => ServiceInstance | undefined;

/** Returns a function that picks service instances in turn, even while instances are added and removed. */
export function roundRobin(): Picker {
  // With an index instead of a key, a change of the list would skip or repeat instances.
  let lastKey = "";
  return (instances) => {
    const picked = instances.find(({ key }) => key > lastKey) ?? instances[0];
    lastKey = picked?.key ?? "";
    return picked;
  };
}
