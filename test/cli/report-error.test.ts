import { mkdirSync } from "node:fs";
import { constants } from "node:os";
import { expect, test, vi } from "vitest";
import { EXIT } from "../../lib/cli/exit-codes";
import { reportError } from "../../lib/cli/report-error";
import { EndpointProblem } from "../../lib/client";
import { ExternalError, UsageError } from "../../lib/common/errors";
import { STACK } from "../support/cli";

function report(error: unknown): { code: number; stderr: string } {
  let stderr = "";
  const spy = vi.spyOn(process.stderr, "write").mockImplementation((chunk) => {
    stderr += String(chunk);
    return true;
  });
  try {
    return { code: reportError(error), stderr };
  } finally {
    spy.mockRestore();
  }
}

test.each([
  [new UsageError("no member x", { remedy: "take y" }), EXIT.usage, "error: no member x\n  take y\n"],
  [
    new EndpointProblem("refused", "connection refused", { remedy: "start it", detail: "ECONNREFUSED" }),
    EXIT.external,
    "error: connection refused\n  start it\n",
  ],
  [
    new EndpointProblem("no-route", "no route to the host", { detail: "EHOSTUNREACH" }),
    EXIT.unreachable,
    "error: no route to the host\n",
  ],
  [
    new ExternalError("the port is taken", { cause: new Error("EADDRINUSE") }),
    EXIT.external,
    "error: the port is taken\n",
  ],
])("reportError: prints the message and the remedy of %s", (error, code, stderr) => {
  expect(report(error)).toEqual({ code, stderr });
});

function failureOf(work: () => void): unknown {
  try {
    work();
  } catch (error) {
    return error;
  }
  throw new Error("did not fail");
}

const systemError = (code: keyof typeof constants.errno, call: object): Error =>
  Object.assign(new Error(code), { code, errno: -constants.errno[code], ...call });

test("reportError: prints errors of the operating system without a stack trace", () => {
  expect(report(systemError("ENOSPC", { syscall: "write" }))).toEqual({
    code: EXIT.external,
    stderr:
      "error: write: no space left on device\n  free some disk space, then run the same command again\n",
  });
  const denied = systemError("EACCES", { syscall: "open", path: "/x" });
  expect(report(denied).stderr).toContain("error: open /x: permission denied\n  check the owner");
});

test("reportError: names both causes of ENOENT from mkdir", () => {
  const { code, stderr } = report(failureOf(() => mkdirSync(`${__dirname}/missing/child`)));
  expect(code).toBe(EXIT.external);
  expect(stderr).toMatch(/^error: mkdir .*\n {2}check that the parent folder exists and is not read-only\n$/);
});

test("reportError: prints the stack trace of a bug", () => {
  const { code, stderr } = report(new TypeError("x is not a function"));
  expect(code).toBe(EXIT.bug);
  expect(stderr).toMatch(
    /^internal error in cdktf-etcd, please report it:\nTypeError: x is not a function\n/,
  );
  expect(stderr).toMatch(STACK);
});

test.each([
  ["an unexpected missing file", Object.assign(new Error("ENOENT"), { code: "ENOENT" })],
  ["a value that is not an Error", "thrown text"],
])("reportError: treats %s as a bug", (_, error) => {
  expect(report(error).code).toBe(EXIT.bug);
});

test("reportError: prints only one word for an interruption", () => {
  expect(report(AbortSignal.abort().reason)).toEqual({ code: EXIT.interrupted, stderr: "interrupted\n" });
});
