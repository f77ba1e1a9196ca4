import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import {
  renderTable,
  verify,
  waitUntilHealthy,
  type ClusterExpectation,
  type ProgressEvent,
  type VerifyOptions,
} from "../../lib/verification";
import { allChecks } from "../../lib/verification/checks";
import { renderProgress } from "../../lib/verification/printers/table";
import { defaultEtcd } from "../support/etcd";
import { GrpcProxy } from "../support/network/grpc-proxy";
import { blackHole } from "../support/network/listeners";
import { UNKNOWN_HOST } from "../support/network/unknown-host";
import { RawCluster } from "../support/raw-cluster";
import { check, failedChecks, failures } from "./support/reports";

/** Skipped without TLS, a definition file, backups, AWS and a hundred writes. */
const SKIPPED = [
  "auth-setting",
  "clients",
  "gateway-access",
  "server-certificate",
  "peer-certificate",
  "snapshot-age",
  "data-disk",
  "reboot-readiness",
  "os-image",
  "disk-latency",
];
/** For members that respond: the machine that runs the tests may be busy. */
const LONG_TIMEOUT = { callTimeoutMs: 20_000 };
/** If an endpoint never responds. */
const SHORT = { callTimeoutMs: 1500 };

let cluster: RawCluster;
let expectation: ClusterExpectation;
beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd() });
  expectation = cluster.expectation;
});
afterEach(async () => {
  for (const member of cluster.members) if (!member.isRunning) member.start();
  await Promise.all(cluster.members.map((member) => member.ready()));
});
afterAll(() => cluster?.stop());

const keysLeft = (): Promise<string> => cluster.etcdctl(["get", "", "--from-key", "--keys-only"]);

test("verify: a healthy cluster passes every check, and no keys or leases remain", async () => {
  const report = await verify({ expectation, ...LONG_TIMEOUT });
  const outcomes = report.checks.map(({ id, outcome }) => [id, outcome]);
  expect(outcomes).toEqual(allChecks.map(({ id }) => [id, SKIPPED.includes(id) ? "skipped" : "passed"]));
  expect(report.verdict).toBe("healthy");
  expect(await keysLeft()).toBe("");
  expect(await cluster.etcdctl(["lease", "list"])).toContain("found 0 leases");
});

test("verify: mentions an unmeasured disk only if that check is requested, and does not fail", async () => {
  const requested = await verify({ expectation, ...LONG_TIMEOUT, checks: ["disk-latency"], strict: true });
  expect(renderTable(requested)).toMatch(/is healthy: .*; skipped: disk-latency$/);
  expect(renderTable(await verify({ expectation, ...LONG_TIMEOUT }))).not.toContain("disk");
});

test("verify: checks the disks without the backups, and names each check that could not run", async () => {
  const summary = async (
    options: Pick<VerifyOptions, "checks" | "skip" | "backups" | "machines">,
  ): Promise<string> =>
    renderTable(await verify({ expectation, ...LONG_TIMEOUT, ...options }), { columns: 1000 });
  const good = { name: "etcd-1", problems: [] };
  const onRamDisk = { ...good, diskProblem: { message: "is on a RAM disk", remedy: "Move it." } };
  const noDefinition = () => Promise.resolve("no-definition" as const);

  expect(await summary({ skip: ["snapshot-age"], machines: () => Promise.resolve([onRamDisk]) })).toMatch(
    /is on a RAM disk[^]*is unhealthy/,
  );
  expect(await summary({ machines: () => Promise.reject(new Error("ssh not found")) })).toMatch(
    /! data disk\n +could not be checked: ssh not found/,
  );
  const unreachable = { name: "etcd-2", failure: "cannot use sudo" };
  expect(await summary({ machines: () => Promise.resolve([good, unreachable]) })).toMatch(
    /! data disk\n +could not be checked: etcd-2: cannot use sudo/,
  );
  expect(await summary({ backups: noDefinition, machines: noDefinition })).toMatch(
    /; skipped: snapshot-age, data-disk, reboot-readiness$/,
  );
  expect(await summary({ checks: ["data-disk"] })).toMatch(/; skipped: data-disk$/);
  expect(await summary({ skip: ["write-read"] })).toMatch(/; skipped: write-read$/);
});

test("verify: reports a killed member, and checks the others", async () => {
  const leader = await cluster.leader();
  const killed = cluster.members.find(({ name }) => name !== leader)!;
  await killed.kill();
  const report = await verify({ expectation, ...LONG_TIMEOUT });
  expect(failedChecks(report)).toEqual(["member-answers"]);
  expect(failures(report, "member-answers")).toMatchObject([
    { member: killed.name, endpoint: killed.endpoint, reason: "connection refused" },
  ]);
  expect(check(report, "write-read").results.map(({ member, outcome }) => [member, outcome])).toEqual(
    cluster.members.map(({ name }) => [name, name === killed.name ? "skipped" : "passed"]),
  );
});

test("verify: reports a member that confirms a watch, but sends no event", async () => {
  const proxy = await GrpcProxy.to(cluster.member(await cluster.leader()).endpoint);
  proxy.held = "Put";
  const verifying = verify({ endpoints: [proxy.endpoint], checks: ["write-read"] });
  await expect.poll(() => proxy.waiting, { timeout: 20_000 }).toHaveLength(1);
  proxy.muted = "Watch";
  await proxy.release();
  expect(failures(await verifying, "write-read")).toMatchObject([
    { kind: "timed-out", reason: "watch failed: no response within 5000 ms" },
  ]);
});

test("verify: works without a definition, and `strict` turns warnings into failures", async () => {
  const options = { ...LONG_TIMEOUT, checks: ["membership"] };
  const all = await verify({ endpoints: cluster.endpoints, ...options });
  expect(check(all, "membership").outcome).toBe("passed");
  const [endpoint] = cluster.endpoints;
  const one = await verify({ endpoints: [endpoint!], ...options });
  expect([one.verdict, check(one, "membership").outcome]).toEqual(["healthy", "warned"]);
  const strict = await verify({ endpoints: [endpoint!], ...options, strict: true });
  expect([strict.verdict, check(strict, "membership").outcome]).toEqual(["unhealthy", "failed"]);
});

test("verify: warns about members on AWS whose operating system was installed more than 90 days ago", async () => {
  const daysAgo = (days: number): string => new Date(Date.now() - days * 24 * 60 * 60 * 1000).toISOString();
  const [first, ...others] = expectation.members;
  const outcomes = async (age: number) => {
    const members = [
      { ...first!, installedAt: daysAgo(age) },
      ...others.map((member) => ({ ...member, installedAt: daysAgo(1) })),
    ];
    const report = await verify({
      ...LONG_TIMEOUT,
      expectation: { ...expectation, members },
      checks: ["os-image"],
    });
    return check(report, "os-image").results.map(({ outcome, reason }) => [outcome, reason]);
  };
  expect(await outcomes(89)).toEqual([["passed", "installed in the last 90 days"]]);
  const reason = `installed more than 90 days ago: ${first!.name} on ${daysAgo(91).slice(0, 10)}`;
  expect(await outcomes(91)).toEqual([["warned", reason]]);
});

test("verify: rejects when it is aborted, and removes its keys", async () => {
  const abort = new AbortController();
  // Reading the backups never ends, so the keys stay until the abort.
  const backups = () => new Promise<never>(() => undefined);
  const verifying = verify({ expectation, backups, signal: abort.signal });
  await expect.poll(keysLeft, { interval: 10, timeout: 30_000 }).not.toBe("");
  abort.abort(new Error("aborted"));
  await expect(verifying).rejects.toThrow("aborted");
  await expect.poll(keysLeft, { timeout: 10_000 }).toBe("");
});

test("verify: rejects unknown checks and invalid timeouts", async () => {
  const endpoints = ["http://127.0.0.1:1"];
  await expect(verify({ endpoints, skip: ["no-such"] })).rejects.toThrow("no such check: no-such");
  await expect(verify({ endpoints, skip: ["member-answers"] })).rejects.toThrow("cannot be skipped");
  await expect(verify({ endpoints, callTimeoutMs: 0 })).rejects.toThrow("got 0 ms");
});

test("verify: reports dropped packets as an unreachable cluster only in a private network", async () => {
  const hole = await blackHole();
  try {
    const options = { ...SHORT, endpoints: [hole.endpoint, `http://${UNKNOWN_HOST}:2379`] };
    expect((await verify(options)).verdict).toBe("unhealthy");
    expect((await verify({ ...options, privateNetwork: true })).verdict).toBe("unreachable");
    // It stops long before the timeout.
    const waiting = { ...options, privateNetwork: true, timeoutMs: 600_000, unreachableAfterMs: 100 };
    expect((await waitUntilHealthy(waiting)).verdict).toBe("unreachable");
  } finally {
    await hole.stop();
  }
});

test("waitUntilHealthy: reports the state of each member until all are healthy", async () => {
  await Promise.all(cluster.members.map((member) => member.kill()));
  const [first, ...others] = cluster.members;
  const events: ProgressEvent[] = [];
  const report = await waitUntilHealthy({
    ...SHORT,
    expectation,
    onProgress: (event) => {
      events.push(event);
      // Start the next members only after an event, so that no state is missed.
      if (events.length === 3) first?.start();
      if (events.length === 4) others.forEach((member) => member.start());
    },
  });
  expect(report.verdict).toBe("healthy");
  const lines = events.map(renderProgress);
  expect(lines.slice(0, 3).sort()).toEqual([1, 2, 3].map((n) => `etcd-${n}: connection refused`));
  // A member does not respond to clients before there is a quorum.
  expect(lines[3]).toBe("etcd-1: connects, but no response within 1.5 s");
  for (const { name } of cluster.members) {
    const states = events.filter(({ member }) => member === name).map(({ state }) => state);
    expect(states.at(-1)).toBe("healthy");
    expect(states.filter((state, index) => state === states[index - 1])).toEqual([]);
  }
});

test("waitUntilHealthy: stops if waiting cannot help, after the timeout, and when it is aborted", async () => {
  const wait = { ...SHORT, ...LONG_TIMEOUT, expectation, timeoutMs: 600_000 };
  // Waiting cannot fix swapped endpoints.
  const [first, second] = expectation.members;
  const swapped = [
    { ...first!, endpoint: second!.endpoint },
    { ...second!, endpoint: first!.endpoint },
  ];
  const unfixable = await waitUntilHealthy({ ...wait, expectation: { members: swapped } });
  expect(failedChecks(unfixable)).toEqual(["membership"]);
  // An undefined member may still be removed, so the checks are repeated.
  const undefinedMember = { members: expectation.members.slice(0, 2) };
  const late = await waitUntilHealthy({ ...wait, expectation: undefinedMember, timeoutMs: 1200 });
  expect(failedChecks(late)).toEqual(["membership"]);
  await cluster.member("etcd-2").kill();
  const down = await waitUntilHealthy({ ...wait, timeoutMs: 300 });
  expect(failures(down, "member-answers")).toMatchObject([{ member: "etcd-2" }]);
  const abort = new AbortController();
  const onProgress = ({ member }: ProgressEvent): unknown =>
    member === "etcd-2" && abort.abort(new Error("aborted"));
  await expect(waitUntilHealthy({ ...wait, signal: abort.signal, onProgress })).rejects.toThrow("aborted");
});
