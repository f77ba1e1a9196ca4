import { Readable } from "node:stream";
import { afterEach, expect, test, vi } from "vitest";
import { terminalIo } from "../../lib/cli/output/confirm-plan";

afterEach(() => void vi.restoreAllMocks());

function answer(typed: string, expected?: string): Promise<void> {
  const terminal = Object.assign(Readable.from([typed]), { isTTY: true });
  vi.spyOn<{ stdin: Readable }, "stdin">(process, "stdin", "get").mockReturnValue(terminal);
  vi.spyOn(process.stderr, "write").mockReturnValue(true);
  return terminalIo({}, new AbortController().signal).ask("Continue?", expected);
}

test("confirmation: accepts only yes", async () => {
  for (const typed of ["y\n", "Yes\n"]) await answer(typed);
  for (const typed of ["", "\n", "no\n", "not yet\n"])
    await expect(answer(typed), typed).rejects.toThrow("not confirmed");
});

test("confirmation: accepts only the cluster's name if it asks for that", async () => {
  await answer("demo\n", "demo");
  for (const typed of ["", "\n", "yes\n", "demo-2\n"])
    await expect(answer(typed, "demo"), typed).rejects.toThrow("not confirmed");
});
