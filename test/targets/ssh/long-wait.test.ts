import { spawn } from "node:child_process";
import { once } from "node:events";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { reportLongWait } from "../../../lib/targets/ssh/long-wait";

const LINE = "etcd01: still waiting; if its disk hangs, see docs/recovery.md#a-hung-disk";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] }));
afterEach(() => void vi.useRealTimers());

function start(script: string) {
  const child = spawn("sh", ["-c", script]);
  onTestFinished(() => void child.kill());
  const lines: string[] = [];
  reportLongWait(child, { label: "etcd01", idleMarker: "@ready", onLine: (line) => lines.push(line) });

  const echo = async (text: string): Promise<void> => {
    child.stdin.write(text);
    await once(child.stdout, "data");
  };
  return { child, lines, echo };
}

test("reportLongWait: prints a line each minute, until the command ends", async () => {
  const { child, lines } = start("exec cat");
  vi.advanceTimersByTime(120_000);
  child.stdin.end();
  await once(child, "close");
  vi.advanceTimersByTime(120_000);

  expect(lines).toEqual([LINE, LINE]);
});

test("reportLongWait: is silent while a download makes progress", async () => {
  const { lines, echo } = start("exec cat");
  vi.advanceTimersByTime(50_000);
  await echo("data");
  vi.advanceTimersByTime(50_000);

  expect(lines).toEqual([]);
});

test("reportLongWait: is silent while an upload makes progress", async () => {
  const { child, lines } = start("exec cat >/dev/null");
  vi.advanceTimersByTime(50_000);
  child.stdin.write(Buffer.alloc(2 ** 24));
  await once(child.stdin, "drain");
  vi.advanceTimersByTime(50_000);

  expect(lines).toEqual([]);
});

test("reportLongWait: is silent from the marker to the next output", async () => {
  const { lines, echo } = start("exec cat");
  await echo("@ready");
  vi.advanceTimersByTime(120_000);
  expect(lines).toEqual([]);

  await echo("@status");
  vi.advanceTimersByTime(60_000);
  expect(lines).toEqual([LINE]);
});
