import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { EndpointProblem, MemberClient } from "../../lib/client";
import { renderTable, verify, waitUntilHealthy, type VerificationReport } from "../../lib/verification";
import { CliProject } from "../support/cli";
import { defaultEtcd } from "../support/etcd";
import { RawCluster } from "../support/raw-cluster";
import { stopAfterFailure } from "../support/stop-after-failure";
import { check, failedChecks } from "./support/reports";

const root = { name: "root", password: "root's" };
const app = { name: "app", password: "app's" };
const asRoot = `--user=${root.name}:${root.password}`;

let cluster: RawCluster;
beforeAll(async () => {
  // Unused tokens expire after one or two seconds. The low cost makes logins fast.
  const flags = ["--auth-token-ttl=1"];
  cluster = await RawCluster.start({ binaries: await defaultEtcd(), flags });
});
afterAll(() => cluster?.stop());

stopAfterFailure();

const verifyAs = (user: typeof root): Promise<VerificationReport> =>
  verify({ expectation: cluster.expectation, callTimeoutMs: 10_000, user });

/** Runs the commands of a remedy in a shell that is set up for root. */
async function follow(remedy = ""): Promise<void> {
  const project = await CliProject.create();
  const env = { ETCDCTL_USER: root.name, ETCDCTL_PASSWORD: root.password };
  for (const [, command] of remedy.matchAll(/`cdktf-etcd ([^`]+)`/g)) {
    const { code, output } = await project.shell(`$CLI ${command}`, { env });
    expect(code, output).toBe(0);
  }
}

test("authentication: warns if a user is given but authentication is not enabled, and passes as root", async () => {
  const before = await verifyAs(root);
  expect(failedChecks(before)).toEqual([]);
  expect(check(before, "authentication").results).toMatchObject([
    { outcome: "warned", reason: expect.stringMatching(/^authentication is not enabled: .* not only root$/) },
  ]);
  for (const { name, password } of [root, app]) await cluster.etcdctl(["user", "add", `${name}:${password}`]);
  await cluster.etcdctl(["user", "grant-role", "root", "root"]);
  await cluster.etcdctl(["auth", "enable"]);
  expect(failedChecks(await verifyAs(root))).toEqual([]);
});

test("full-access: names users with the role root, or with write access to all keys", async () => {
  const etcdctl = (command: string): Promise<string> => cluster.etcdctl([asRoot, ...command.split(" ")]);
  expect(check(await verifyAs(root), "full-access").results).toMatchObject([
    { outcome: "passed", reason: "root" },
  ]);
  for (const name of ["eve", "mallory", "reader"]) await etcdctl(`user add ${name}:secret`);
  await etcdctl("user grant-role eve root");
  for (const [name, access] of [
    ["mallory", "readwrite"],
    ["reader", "read"],
  ]) {
    await etcdctl(`role add ${name}`);
    await cluster.etcdctl([asRoot, "role", "grant-permission", name!, access!, "", "--prefix"]);
    await etcdctl(`user grant-role ${name} ${name}`);
  }
  // Two ranges that cover all keys together.
  await etcdctl("user add trudy:secret");
  await etcdctl("role add lower");
  await etcdctl("role add upper");
  await cluster.etcdctl([asRoot, "role", "grant-permission", "lower", "write", "\u0001", "b"]);
  await etcdctl("role grant-permission upper readwrite a --from-key");
  for (const role of ["lower", "upper"]) await etcdctl(`user grant-role trudy ${role}`);
  const report = await verifyAs(root);
  expect(report.verdict).toBe("healthy");
  const [finding] = check(report, "full-access").results;
  expect(finding).toMatchObject({ outcome: "warned", reason: "besides root: eve, mallory and trudy" });
  await follow(finding?.remedy);
  expect(check(await verifyAs(root), "full-access").outcome).toBe("passed");
});

test("authentication: the command in the remedy grants the missing permissions", async () => {
  const refused = await verifyAs(app);
  expect(failedChecks(refused)).toEqual(["authentication"]);
  const { remedy = "" } = check(refused, "authentication").results[0] ?? {};
  const [, command = ""] = /`etcdctl ([^`]+)`/.exec(remedy) ?? expect.fail(remedy);
  for (const line of ["role add ROLE", "user grant-role app ROLE", command]) {
    await cluster.etcdctl([asRoot, ...line.split(" ")]);
  }

  const allowed = await verifyAs(app);
  expect(failedChecks(allowed)).toEqual([]);
  expect(check(allowed, "write-read").outcome).toBe("passed");
  expect(check(allowed, "full-access").results).toMatchObject([{ outcome: "warned", kind: "unfinished" }]);
});

test("authentication: does not advise deleting data if the users of a different cluster differ", async () => {
  const other = await RawCluster.start({ binaries: await defaultEtcd(), size: 1 });
  onTestFinished(() => other.stop());
  const members = cluster.expectation.members.map((member, index) =>
    index === 0 ? { ...member, endpoint: other.endpoints[0]! } : member,
  );
  const failed = async (): Promise<string[]> =>
    failedChecks(await verify({ expectation: { members }, callTimeoutMs: 10_000, user: root }));

  expect(await failed()).toEqual(["same-cluster"]);
  await other.etcdctl(["user", "add", `${root.name}:${root.password}`]);
  await other.etcdctl(["user", "grant-role", "root", "root"]);
  await other.etcdctl(["auth", "enable"]);
  expect(await failed()).toEqual(["same-cluster"]);
});

test("verify: gives one reason for all checks that need the status, if only root can read it", async () => {
  // Like 3.5.28 to 3.5.31: https://github.com/etcd-io/etcd/issues/21663
  const call = Reflect.get(MemberClient.prototype, "call");
  const denied = new EndpointProblem("permission-denied", "permission denied", { detail: "" });
  vi.spyOn(MemberClient.prototype, "call").mockImplementation(function (this: MemberClient, ask, options) {
    return ask.toString().includes("maintenance.status")
      ? Promise.reject(denied)
      : call.call(this, ask as never, options);
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const report = await verifyAs(app);
  expect(failedChecks(report)).toEqual(["authentication"]);
  expect(check(report, "authentication").results[0]?.remedy).toContain("Use a user with the role root");
  const text = renderTable(report, { verbose: true });
  expect(text).not.toMatch(/no member responds|does not respond/);
  expect(text.replaceAll(/\s+/g, " ").match(/requires a user who can read the status/g)).toHaveLength(1);
});

test("waitUntilHealthy: renews an expired token, and stops at once for a wrong password", async () => {
  // The definition lacks a member, so the checks fail and are repeated after one and three seconds.
  const expectation = { members: cluster.expectation.members.slice(0, 2) };
  const options = { expectation, callTimeoutMs: 10_000 };
  const report = await waitUntilHealthy({ ...options, user: root, timeoutMs: 4000 });
  expect(failedChecks(report)).toEqual(["membership"]);
  expect(check(report, "write-read").outcome).toBe("passed");
  const wrong = { ...root, password: "wrong" };
  const refused = await waitUntilHealthy({ ...options, user: wrong, timeoutMs: 600_000 });
  expect(failedChecks(refused)).toContain("authentication");
});

test("authentication: does not fail if there is no quorum", async () => {
  await Promise.all([cluster.member("etcd-2").kill(), cluster.member("etcd-3").kill()]);
  const report = await vi.waitFor(
    async () => {
      const latest = await verify({ expectation: cluster.expectation, user: root });
      expect(latest.endpoints.filter(({ status }) => status?.leaderId !== undefined)).toEqual([]);
      return latest;
    },
    { timeout: 20_000, interval: 200 },
  );
  expect(failedChecks(report)).toContain("member-answers");
  expect(check(report, "authentication").outcome).toBe("skipped");
});
