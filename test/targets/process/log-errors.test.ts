import { expect, test } from "vitest";
import { exitCauseIn, reasonIn } from "../../../lib/changes/log-errors";

// Lines from the logs of etcd 3.5.16.
test.each([
  [
    '{"level":"warn","ts":"t","msg":"failed to verify flags","error":"parse error"}',
    "failed to verify flags: parse error",
  ],
  [
    '{"level":"fatal","ts":"t","msg":"discovery failed","error":"listen tcp: in use","stacktrace":"x"}',
    "discovery failed: listen tcp: in use",
  ],
  ['{"level":"panic","ts":"t","msg":"failed to recover v3 backend"}', "failed to recover v3 backend"],
  ['{"level":"warn","ts":"t","msg":"slow fdatasync"}', undefined],
  ['{"level":"info","ts":"t","msg":"ready"}', undefined],
  [
    '2026-12-19T17:53:54Z\terror\tauth/jwt.go:135\tproblem loading JWT options\t{"error": "open /a.pub: no such file"}',
    "problem loading JWT options: open /a.pub: no such file",
  ],
  ["2026-12-19T17:53:54Z\tfatal\tbbolt\tdb.go:1\tinvalid database", "invalid database"],
  ["2026-12-19T17:53:54Z\tinfo\tembed/etcd.go:146\tconfiguring client listeners", undefined],
  ['{"level":"warn","ts":"t","msg":"rejected connection on peer endpoint","error":"EOF"}', undefined],
  ["panic: runtime error", "panic: runtime error"],
  [
    "/usr/bin/etcd: error while loading shared libraries",
    "/usr/bin/etcd: error while loading shared libraries",
  ],
  ["goroutine 1 [running]:", undefined],
])("reasonIn: %s", (line, reason) => {
  expect(reasonIn(line)).toBe(reason);
});

test.each([
  ["fatal error: failed to reserve page summary memory", "limits"],
  ["fatal error: runtime: out of memory", "limits"],
  ["panic: failed to open database: cannot allocate memory", "limits"],
  ["failed to open WAL: open 0.wal: too many open files", "limits"],
  ["panic: cannot use none as id", "damage"],
])("exitCauseIn: %s", (line, cause) => {
  expect(exitCauseIn([line])).toBe(cause);
});
