import { createRequire } from "node:module";

/**
 * Loads a CommonJS package when it is first needed. `await import()` uses Node's ES module loader, which needs 50 ms
 * more for etcd3.
 */
export const lazyRequire = createRequire(__filename);
