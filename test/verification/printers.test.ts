import { stripVTControlCharacters } from "node:util";
import { describe, expect, test } from "vitest";
import { humanizeBytes } from "../../lib/common/messages";
import { humanizeDuration } from "../../lib/common/time";
import { renderTable, type CheckResult, type VerificationReport } from "../../lib/verification";
import { formats, printers } from "../../lib/verification/printers";
import { renderJson, renderStatusJson } from "../../lib/verification/printers/json";
import { renderStatusTable } from "../../lib/verification/printers/status-table";
import { hostileReport, reportOfMany, sampleReport } from "../support/sample-report";

const print = (name: (typeof formats)[number], report: VerificationReport): string => printers[name](report);

test.each(formats)("%s: a report with one finding of each kind", (name) => {
  expect(print(name, sampleReport)).toMatchSnapshot();
});

test.each([
  ["table", /[\p{Cc}\p{Bidi_Control}]/u],
  [
    "prometheus",
    /^(?!# (HELP|TYPE) |cdktf_etcd_verify_[a-z_]+(\{([a-z_]+="([^"\\\n]|\\["\\n])*",?)+\})? \d+(\.\d+)?$)/,
  ],
] as const)("%s: names and errors cannot add lines, commands or control characters", (name, forbidden) => {
  const lines = print(name, hostileReport).split("\n");
  expect(lines.filter((line) => forbidden.test(line))).toEqual([]);
  if (name !== "table") expect(lines).toHaveLength(print(name, sampleReport).split("\n").length);
});

test("json: the status has the same rows as a report", () => {
  const { endpoints } = JSON.parse(renderJson(sampleReport)) as { endpoints: unknown };
  expect(JSON.parse(renderStatusJson(sampleReport.endpoints))).toEqual({ schemaVersion: 2, endpoints });
});

test("prometheus: merges two findings about one member, and uses the worse outcome", () => {
  const report = reportOfMany(1, () => ({ outcome: "warned", reason: "lags" }));
  const checks = report.checks.map((check) => ({
    ...check,
    results: [...check.results, ...check.results.map((one) => ({ ...one, outcome: "failed" as const }))],
  }));
  const twice = { ...report, checks };
  expect(print("prometheus", twice).match(/^cdktf_etcd_verify_check_outcome.*$/gm)).toEqual([
    expect.stringMatching(/ 2$/),
  ]);
});

describe("table", () => {
  test("prints checks that passed or were skipped only with `verbose`", () => {
    expect(renderTable(sampleReport, { verbose: true })).toMatchSnapshot();
  });

  test("names the skipped checks that apply to the cluster, even if others failed", () => {
    const slow = reportOfMany(3, () => ({ outcome: "skipped", reason: "does not respond" }));
    const skipped = slow.checks.map((check) => ({ ...check, outcome: "skipped" as const }));
    expect(renderTable({ ...slow, checks: skipped })).toMatch(/; skipped: raft-lag$/);
    const only = (change: Partial<CheckResult>): string =>
      renderTable({
        ...slow,
        checks: skipped.map((one) => ({ ...one, results: [{ ...one.results[0]!, ...change }] })),
      });
    expect(only({ member: undefined, endpoint: undefined })).toMatch(/; skipped: raft-lag$/);
    expect(only({ kind: "not-applicable" })).not.toContain("skipped");
    const failed = sampleReport.checks.filter(({ outcome }) => outcome === "failed");
    expect(renderTable({ ...slow, checks: [...skipped, ...failed] })).toMatch(/ skipped:\s+raft-lag/);
  });

  test("names a check that skipped some members, unless these have failed another check", () => {
    const report = reportOfMany(3, () => ({ outcome: "passed", reason: "in step" }));
    const [check] = report.checks;
    const [first, ...others] = check!.results;
    const withFirst = (change: Partial<CheckResult>) => [{ ...first!, ...change }, ...others];
    const partial = { ...check!, outcome: "passed" as const, results: withFirst({ outcome: "skipped" }) };
    const down = {
      ...check!,
      id: "member-answers",
      outcome: "failed" as const,
      results: withFirst({ outcome: "failed" }),
    };

    expect(renderTable({ ...report, checks: [partial] })).toMatch(/; partly skipped: raft-lag$/);
    expect(renderTable({ ...report, checks: [down, partial] })).not.toContain("skipped");
  });

  test.each(["passed", "warned"] as const)(
    "prints each member's measurement with `verbose`: %s",
    (outcome) => {
      const report = reportOfMany(3, () => ({ outcome, reason: "6 stalls" }));
      const checks = report.checks.map(({ results: [first, ...others], ...check }) => {
        const measured = { ...first!, outcome: "passed", kind: "measurement", reason: "2 stalls" } as const;
        return { ...check, outcome, title: "disk", results: [measured, ...others] };
      });

      expect(renderTable({ ...report, checks }, { verbose: true })).toMatch(/^✓ disk of etcd-\d: 2 stalls$/m);
      expect(renderTable({ ...report, checks })).not.toContain("2 stalls");
    },
  );

  test("wraps checks to the width of the terminal, 100 columns by default", () => {
    expect(renderTable(sampleReport, { columns: 50, verbose: true })).toMatchSnapshot();
    for (const columns of [40, 80, undefined])
      for (const line of renderTable(sampleReport, { columns, verbose: true }).split("\n").slice(3))
        if (line.length > (columns ?? 100)) expect(line.trim().split(" "), line).toHaveLength(1);
  });

  test("status fits 100 columns, and reports members that lag behind", () => {
    const [first, ...others] = sampleReport.endpoints;
    const status = { ...first!.status!, raftIndex: 1_234_567n, raftAppliedIndex: 1_234_000n };
    const table = renderStatusTable([{ ...first!, status }, ...others]);
    expect(table).toMatchInlineSnapshot(`
      "MEMBER  ENDPOINT               VERSION  DB SIZE  ROLE    TERM  RAFT INDEX
      etcd-1  http://127.0.0.1:2379  3.5.16   25 kB    leader  2     1234567 (1234000 applied)
      etcd-2  http://127.0.0.1:2479  -        -        -       -     -

      etcd-2: connection refused
      → Start etcd."
    `);
    for (const line of table.split("\n")) expect(line.length).toBeLessThanOrEqual(100);
  });

  test("has the same text and line breaks with colors", () => {
    const plain = renderTable(sampleReport, { columns: 60 });
    const colored = renderTable(sampleReport, { columns: 60, color: true });
    expect(colored).not.toBe(plain);
    expect(stripVTControlCharacters(colored)).toBe(plain);
  });

  test("begins with the verdict in a deploy", () => {
    const [verdict, problems] = renderTable(sampleReport, { verdictFirst: true }).split("\n\n");
    expect(verdict).toMatch(/^cluster demo is unhealthy: /);
    expect(problems).toMatch(/^✗ member availability/);
  });

  test("reports an unreachable cluster", () => {
    const report = { ...sampleReport, verdict: "unreachable", clusterName: undefined } as const;
    expect(renderTable(report)).toContain("\nthe cluster is not reachable from this machine: ");
  });
});

test("table: merges the same findings of several members", () => {
  const alike = (count: number): VerificationReport =>
    reportOfMany(count, (index) => ({ outcome: "failed", reason: `${1000 + index} entries behind` }));
  const findings = (report: VerificationReport): string[] => renderTable(report).match(/^ {4}\S.*$/gm) ?? [];
  const same = reportOfMany(3, () => ({ outcome: "failed", reason: "connection refused" }));
  expect(findings(same)).toEqual(["    etcd-1, etcd-2 and etcd-3: connection refused"]);
  expect(findings(alike(3))).toHaveLength(3);
  const remedied = reportOfMany(3, (index) => ({
    outcome: "warned",
    reason: `${1000 + index} entries behind`,
    remedy: "Use a faster disk.",
  }));
  expect(renderTable(remedied).match(/^ {4}.*$/gm)).toEqual([
    ...findings(remedied),
    "      → Use a faster disk.",
  ]);
});

test.each([
  [999, "999 B"],
  [1024, "1.0 kB"],
  [9999, "10 kB"],
  [24500, "25 kB"],
  [24576, "25 kB"],
  [999_999, "1000 kB"],
  [8 * 2 ** 30, "8.6 GB"],
])("%d bytes are %s", (bytes, text) => {
  expect(humanizeBytes(bytes)).toBe(text);
});

test.each([
  [12, "12 ms"],
  [45_000, "45 s"],
  [90 * 60_000, "1 h 30 min"],
  [27 * 3_600_000 + 59_000, "1 d 3 h"],
])("%d ms are %s", (ms, text) => {
  expect(humanizeDuration(ms)).toBe(text);
});
