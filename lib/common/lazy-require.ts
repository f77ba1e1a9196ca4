import { createRequire } from "node:module";

/**
 * A `require` function for loading a CommonJS package only when it is needed. It is faster than `await import()`, whose
 * ES module loader takes 50 ms longer to load the `etcd3` package.
 */
export const lazyRequire = createRequire(__filename);
