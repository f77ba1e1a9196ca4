import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { withTimeout } from "../../lib/client";
import { SOON } from "../support/timeouts";

test("withTimeout: fires after a garbage collection", async () => {
  setFlagsFromString("--expose-gc");
  const collectGarbage = runInNewContext("gc") as () => void;

  const signal = withTimeout(new AbortController().signal, 200);
  // A weak reference keeps its target until the end of the turn.
  await nextTurn();
  collectGarbage();

  await expect.poll(() => String(signal.reason), SOON).toBe("Error: timed out after 0.2 s");
});

test("withTimeout: passes on an interruption", () => {
  const interruption = new AbortController();
  const signal = withTimeout(interruption.signal, SOON.timeout);
  interruption.abort("Ctrl-C");
  expect(signal.reason).toBe("Ctrl-C");
});
