/** What the panels show during incidents, from `promtool test rules`. The drills query real members. */
import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { inEmptyFolder } from "../support/in-process";
import { promtool } from "../support/prometheus";
import { panelsIn, queryFor } from "./support/panels";

/** One sample per minute, in promtool's notation. */
type Series = Record<string, string>;
/** A query, a minute, and the values by their labels. */
type Expected = readonly [string, number, Record<string, number>];

const TEXT = readFileSync("templates/monitoring/dashboard.json", "utf8");
const PANELS = panelsIn(TEXT);
const panel = (title: string) => PANELS.find((one) => one.title === title)!;
const query = (title: string): string => panel(title).targets[0]!.expr;
const labels = (name: string, machine = name): string =>
  `job="etcd-demo",member="${name}",instance="${machine}"`;

async function check(input: Series, expected: readonly Expected[]): Promise<void> {
  const folder = inEmptyFolder();
  const unitTest = {
    interval: "1m",
    input_series: Object.entries(input).map(([series, values]) => ({ series, values })),
    promql_expr_test: expected.map(([expr, minute, samples]) => ({
      expr: queryFor("demo", expr),
      eval_time: `${minute}m`,
      exp_samples: Object.entries(samples).map(([text, value]) => ({ labels: `{${text}}`, value })),
    })),
  };
  writeFileSync("test.yml", stringify({ tests: [unitTest] }));
  const { code, output } = await promtool(["test", "rules", "test.yml"], folder);
  expect(code, output).toBe(0);
}

test("dashboard: counts and names the members while they fail, and after one is replaced", async () => {
  const member = (own: string, up: string, hasLeader: string, isLeader: string): Series => ({
    [`up{${own}}`]: up,
    [`etcd_server_has_leader{${own}}`]: hasLeader,
    [`etcd_server_is_leader{${own}}`]: isLeader,
  });
  const states = [
    { count: 3, a: 3, b: 2, c: 2 },
    { count: 2, a: 3, b: 2, c: 0 },
    { count: 0, a: 1, b: 0, c: 0 },
    { count: 0, a: 0, b: 0, c: 0 },
    { count: 3, a: 2, b: 3, c: 2 },
  ];
  await check(
    {
      ...member(labels("a"), "1 1 1 0 1", "1 1 0 stale 1", "1 1 0 stale 0"),
      ...member(labels("b"), "1 1 0 0 1", "1 1 stale _ 1", "0 0 stale _ 1"),
      // After a restart of Prometheus, the series of the old machine remain for five minutes.
      ...member(labels("c"), "1 0 0 0", "1 stale", "0 stale"),
      ...member(labels("c", "spare"), "_ _ _ _ 1", "_ _ _ _ 1", "_ _ _ _ 0"),
    },
    states.flatMap(({ count, a, b, c }, minute): Expected[] => [
      [query("Members with a leader"), minute, { [`ready="${count}",total="3"`]: count / 3 }],
      [query("Members"), minute, { 'member="a"': a, 'member="b"': b, 'member="c"': c }],
    ]),
  );
});

test("dashboard: has a replaced member once in each legend", async () => {
  const metrics = [...new Set(TEXT.match(/\w+(?=\{job)/g))];
  const input = ["old", "spare"].flatMap((machine) =>
    metrics.map((name): [string, string] => [
      `${name}{${labels("a", machine)},grpc_type="unary",le="+Inf",To="${machine}",server_id="${machine}"}`,
      "1+1x5",
    ]),
  );
  const targets = PANELS.flatMap((one) => one.targets).filter(({ legendFormat }) => legendFormat);
  await check(
    Object.fromEntries(input),
    targets.map(({ expr }) => [`count(${expr})`, 5, { "": 1 }]),
  );
});

test.each([
  ["Failed checks of verify", 0, { 0: "green", 1: "red" }],
  ["Age of the latest backup", 600, { 3600: "green", 9000: "orange", 15_000: "red" }],
  ["First certificate expires in", 400, { 0: "red", [20 * 86_400]: "orange", [29 * 86_400]: "green" }],
])("dashboard: %s has thresholds, and is red if the timer has stopped", async (title, value, colors) => {
  await check(
    {
      'cdktf_etcd_verify_last_run_timestamp_seconds{cluster="demo"}': "0+0x20",
      'cdktf_etcd_verify_checks{cluster="demo",outcome="failed"}': "0+0x20",
      'cdktf_etcd_verify_latest_backup_timestamp_seconds{cluster="demo"}': "0+0x20",
      'cdktf_etcd_verify_certificate_expiry_timestamp_seconds{cluster="demo"}': "1000+0x20",
    },
    [
      [query(title), 10, { "": value }],
      [query(title), 16, {}],
    ],
  );
  const { steps } = panel(title).fieldConfig.defaults.thresholds!;
  // Without data, Grafana uses the color of the first step.
  expect(steps[0]!.color).toBe("red");
  for (const [shown, color] of Object.entries(colors))
    expect(steps.findLast((step) => (step.value ?? -Infinity) <= Number(shown))!.color).toBe(color);
});

test("dashboard: describes each panel", () => {
  expect(PANELS.filter(({ description }) => !description).map(({ title }) => title)).toEqual([]);
});
