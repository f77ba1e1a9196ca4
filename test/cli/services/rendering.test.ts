import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import {
  renderInstances,
  renderInstancesJson,
  renderRecord,
  renderRecordJson,
} from "../../../lib/cli/output/services";
import { EndpointProblem } from "../../../lib/client";
import type { Change, ServiceInstance, Snapshot } from "../../../lib/discovery";
import { staleReason, type WatchRecord } from "../../../lib/operations/services";

const login = instanceOf("user-srv/login", "a", { metadata: { zone: "eu-1a", weight: 3, canary: false } });
const payment = instanceOf("payment", "host-12-x", { leaseId: "0", metadata: null as never });
const AT = new Date("2026-11-24T05:00:00.125Z");

describe("renderInstances", () => {
  test("prints a row for each instance", () => {
    expect(renderInstances([payment, login])).toBe(
      [
        "SERVICE         INSTANCE   ENDPOINT             LEASE             METADATA",
        "payment         host-12-x  http://10.0.3.7:809  0",
        'user-srv/login  a          http://10.0.3.7:801  694d77aa9e38260f  {"zone":"eu-1a","weight":3,"canary":false}',
      ].join("\n"),
    );
  });

  test("truncates only metadata if the terminal is narrow", () => {
    const [, first = "", second = ""] = renderInstances([payment, login], 90).split("\n");
    expect(first).toBe(renderInstances([payment, login]).split("\n")[1]);
    expect(second).toMatch(/ 694d77aa9e38260f {2}\{"zone":"eu-1a",".*…$/);
    expect(second.length).toBeLessThanOrEqual(90);
    expect(renderInstances([login], 200)).toBe(renderInstances([login]));
  });

  test("removes control characters", () => {
    const malicious = instanceOf("a\u001b[2Jb", "c\u202ed", {
      endpoint: "http://e\nf",
      metadata: { g: "\u009bh" },
    });
    expect(renderInstances([malicious]).split("\n")[1]).toMatch(/^ab +c d +http:\/\/e f /);
    expect(renderInstances([malicious])).not.toMatch(/[\u001b\u009b\u202e]/);
  });
});

test("docs/discovery.md: describes all fields of the JSON", () => {
  const page = readFileSync("docs/discovery.md", "utf8");
  const { instances, ...top } = JSON.parse(renderInstancesJson(snapshotOf([login]))) as {
    instances: object[];
  };
  const ofWatch = ["instanceCount", "confirmedAt", "isFromList", "previous", "reason"];
  for (const field of [...Object.keys(top), ...Object.keys(instances[0]!), ...ofWatch])
    expect(page).toContain(`\`${field}\``);
});

test("renderInstancesJson: prints all fields, with 64-bit numbers as strings", () => {
  expect(JSON.parse(renderInstancesJson(snapshotOf([login])))).toEqual({
    schemaVersion: 1,
    revision: "42",
    invalid: [],
    instances: [
      {
        service: "user-srv/login",
        instance: "a",
        endpoint: "http://10.0.3.7:801",
        metadata: { zone: "eu-1a", weight: 3, canary: false },
        key: "/micro/user-srv/login/a",
        createRevision: "7",
        modRevision: "9007199254740993",
        leaseId: "694d77aa9e38260f",
      },
    ],
  });
});

const stale = snapshotOf([login], { isStale: true, confirmedAt: AT.getTime() - 1000 });
const moved = { ...login, endpoint: "http://10.0.3.8:80" };
const invalid = { key: "/micro/x/y\u001b[2J", reason: "not JSON", modRevision: 44n };

test.each<[string, WatchRecord, object]>([
  [
    'added   user-srv/login a http://10.0.3.7:801 {"zone":"eu-1a","weight":3,"canary":false}',
    { type: "change", change: changeOf("added", login) },
    { type: "added", revision: "43", isFromList: false, instance: { instance: "a" }, previous: null },
  ],
  [
    'changed user-srv/login a http://10.0.3.8:80 {"zone":"eu-1a","weight":3,"canary":false}',
    { type: "change", change: changeOf("changed", moved, login) },
    { type: "changed", instance: { endpoint: moved.endpoint }, previous: { endpoint: login.endpoint } },
  ],
  [
    "removed payment host-12-x http://10.0.3.7:809",
    { type: "change", change: { ...changeOf("removed", payment), isFromList: true } },
    { type: "removed", isFromList: true, instance: { leaseId: "0" } },
  ],
  [
    "stale   no member responds (connection refused)",
    { type: "stale", snapshot: stale, reason: "no member responds (connection refused)" },
    {
      type: "stale",
      revision: "42",
      instanceCount: 1,
      confirmedAt: "2026-11-24T04:59:59.125Z",
      reason: "no member responds (connection refused)",
    },
  ],
  [
    "fresh   1 instance at revision 42",
    { type: "fresh", snapshot: snapshotOf([login]) },
    { type: "fresh", revision: "42", instanceCount: 1 },
  ],
  [
    "invalid /micro/x/y: not JSON",
    { type: "invalid", entry: invalid },
    { type: "invalid", key: invalid.key, reason: "not JSON", modRevision: "44" },
  ],
])("renderRecord and renderRecordJson: print one line: %s", (line, record, json) => {
  expect(renderRecord(record, AT)).toBe(`2026-11-24T05:00:00.125Z ${line}`);
  const text = renderRecordJson(record, AT);
  expect(text).not.toContain("\n");
  expect(JSON.parse(text)).toMatchObject({ schemaVersion: 1, at: "2026-11-24T05:00:00.125Z", ...json });
});

test("staleReason: distinguishes errors of a member from connection errors", () => {
  const problem = (kind: EndpointProblem["kind"], message: string) =>
    new EndpointProblem(kind, message, { detail: "" });
  expect(staleReason(undefined)).toBe("no member responds");
  expect(staleReason(problem("refused", "connection refused"))).toBe(
    "no member responds (connection refused)",
  );
  expect(staleReason(problem("permission-denied", "permission denied"))).toBe("permission denied");
});

/** Creates test data for an instance. */
function instanceOf(
  service: string,
  instance: string,
  changes: Partial<ServiceInstance> = {},
): ServiceInstance {
  return {
    service,
    instance,
    endpoint: `http://10.0.3.7:80${instance.length}`,
    metadata: {},
    key: `/micro/${service}/${instance}`,
    createRevision: 7n,
    modRevision: 9007199254740993n,
    // 694d77aa9e38260f in hexadecimal.
    leaseId: "7587852521871779343",
    ...changes,
  };
}

function snapshotOf(instances: readonly ServiceInstance[], changes: Partial<Snapshot> = {}): Snapshot {
  return { instances, invalid: [], revision: 42n, isStale: false, confirmedAt: 0, ...changes };
}

function changeOf(type: Change["type"], instance: ServiceInstance, previous?: ServiceInstance): Change {
  return { type, instance, previous, revision: 43n, isFromList: false };
}
