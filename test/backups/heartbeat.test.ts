import { expect, onTestFinished, test, vi } from "vitest";
import { withHeartbeat } from "../../lib/common/heartbeat";

test("heartbeat: reports a series of short steps, but not during output, a question or after the end", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const pass = async (seconds: number) => {
    await vi.advanceTimersByTimeAsync(seconds * 1000);
  };
  const lines: string[] = [];
  const io = {
    signal: new AbortController().signal,
    onLine: (line: string) => lines.push(line),
    ask: () => pass(60),
  };

  await withHeartbeat(io, async ({ onStep, onLine, ask }) => {
    for (const step of ["checking", "compressing"]) {
      onStep?.(step);
      await pass(8);
    }
    onLine("compressed");
    await pass(8);
    await ask();
  });
  await pass(60);

  expect(lines).toEqual(["still compressing (3 s)", "compressed"]);
});
