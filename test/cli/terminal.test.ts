import { describe, expect, test } from "vitest";
import { terminalOf } from "../../lib/cli/output/terminal";
import { MemberBoard } from "../../lib/cli/output/wait-progress";

const TTY = { isTTY: true, columns: 100 };
const FILE = {} as typeof TTY;

test.each<[string, typeof TTY, NodeJS.ProcessEnv, { color: boolean; canRedraw: boolean }]>([
  ["a terminal", TTY, {}, { color: true, canRedraw: true }],
  ["a file", FILE, {}, { color: false, canRedraw: false }],
  ["a dumb terminal", TTY, { TERM: "dumb" }, { color: false, canRedraw: false }],
  ["NO_COLOR", TTY, { NO_COLOR: "1" }, { color: false, canRedraw: true }],
  ["an empty NO_COLOR", TTY, { NO_COLOR: "" }, { color: true, canRedraw: true }],
  ["FORCE_COLOR", FILE, { FORCE_COLOR: "1" }, { color: true, canRedraw: false }],
  ["FORCE_COLOR=0", TTY, { FORCE_COLOR: "0" }, { color: false, canRedraw: true }],
  ["both", FILE, { FORCE_COLOR: "1", NO_COLOR: "1" }, { color: true, canRedraw: false }],
])("terminalOf: %s", (_, stream, env, expected) => {
  expect(terminalOf(stream, env)).toEqual({ ...expected, columns: stream.columns });
});

describe("MemberBoard", () => {
  const event = (member: string, state: string, elapsedMs: number) => ({
    ...{ member, state, elapsedMs },
    endpoint: "http://127.0.0.1:1",
    healthy: state === "healthy",
  });

  test("prints a line for each member, and a summary", () => {
    const board = new MemberBoard(["a", "bb"], 60_000, false, 1000);
    board.update(event("a", "healthy", 1500));
    board.update(event("bb", "connection refused", 2000));
    expect(board.lines(9000)).toEqual([
      "✓ a   healthy after 1s",
      "⠹ bb  connection refused for 6s",
      "  1 of 2 healthy, waiting 8s of 60s",
    ]);
    board.update(event("bb", "healthy", 8500));
    expect(board.lines(10_000).at(-1)).toMatch(/^. all checks, 9s of 60s$/);
  });

  test("removes control characters, e.g. from the issuer of a certificate", () => {
    const board = new MemberBoard(["a"], 60_000, false, 0);
    board.update(event("a", "signed by \u001b[2J\u202eevil\n", 0));
    expect(board.lines(0)[0]).toMatch(/^. a  signed by *evil for 0s$/);
  });
});
