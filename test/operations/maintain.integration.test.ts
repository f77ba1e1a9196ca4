/** `maintain` on a local cluster. The tests share it and run in this order. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, truncateSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../lib/client";
import type { MaintenanceTask } from "../../lib/operations";
import { validityFrom } from "../../lib/pki/make-certificate";
import { clientPlan, planPki } from "../../lib/pki/plan";
import { withClusterLock } from "../../lib/targets/local/cluster-lock";
import { namesOf } from "../../lib/x509/facts";
import { CliProject } from "../support/cli";
import { daysFromNow, onLocal, reissueFor, withLifetime } from "../support/pki-project";
import { stopAfterFailure } from "../support/stop-after-failure";
import { expectSuccess, succeeds } from "../support/succeeds";
import { Checkout } from "../support/team-checkout";

const plan = planPki(onLocal({ name: "e2e" }));
const SERVER = plan.layout.server("etcd-2").certFile;
const DUE = validityFrom(daysFromNow(20 - 1825), plan.lifetimeMs);
const EXPIRED = validityFrom(daysFromNow(-2 - 1825), plan.lifetimeMs);

stopAfterFailure();
let project: CliProject;
beforeAll(async () => {
  project = await CliProject.createKept();
  await project.succeeds("up");
});
afterAll(() => project?.dispose());

const read = (file: string): string => readFileSync(join(project.folder, file), "utf8");

function shell(commands: string): Promise<string> {
  return succeeds(project.shell(`set -e; ${commands}`));
}

async function maintain(exitCode: number): Promise<string> {
  const { code, stdout, output } = await project.run(["maintain"]);
  expect(code, output).toBe(exitCode);
  return stdout.replaceAll(/(?<=\S) +/g, " ");
}

/** Runs all commands that the output advises. */
async function follow(output: string, ...more: string[]): Promise<void> {
  const commands = [...output.matchAll(/(?:run|then) `?cdktf-etcd ([^`,\n]*)/g)];
  expect(commands, output).not.toEqual([]);
  for (const [, command = ""] of commands) await project.succeeds(...command.split(" "), ...more);
}

const age = (validity: typeof DUE, leaves = plan.leaves) =>
  reissueFor(validity, leaves, plan, project.folder);

/** The size of each member's database, as etcdctl reports it. */
async function databaseBytes(field: "dbSize" | "dbSizeInUse"): Promise<number[]> {
  const { stdout } = await expectSuccess(project.etcdctl(["endpoint", "status", "-w", "json"]));
  return (JSON.parse(stdout) as { Status: Record<typeof field, number> }[]).map(
    ({ Status }) => Status[field],
  );
}

/** Leaves at least 105 MiB of free space in each database. The exact size differs between runs and machines. */
async function fragment(): Promise<void> {
  const { certFile, keyFile } = plan.layout.client("operator");
  const pem = (file: string): Buffer => Buffer.from(read(file));
  const tls = { ca: pem(plan.layout.clientCa.certFile), cert: pem(certFile), key: pem(keyFile) };
  await ClusterClient.with(
    { endpoints: project.endpoints(), tls, callTimeoutMs: 60_000 },
    async ({ all }) => {
      const put = (bytes: number) =>
        all[0]!.call(({ kv }, call) =>
          kv.put({ key: Buffer.from("large"), value: Buffer.alloc(bytes) }, call),
        );
      for (let count = 0; count < 105; count += 1) await put(2 ** 20);
      const { revision } = (await put(1)).header;
      await all[0]!.call(({ kv }, call) => kv.compact({ revision, physical: true }, call));
      // etcd frees the pages with later commits.
      const inUse = async (): Promise<number> => {
        await put(1);
        return Math.max(...(await databaseBytes("dbSizeInUse")));
      };
      await expect.poll(inUse, { timeout: 120_000 }).toBeLessThan(2 ** 22);
    },
  );
}

test("maintain: prints one line for each task, and ignores ETCDCTL_ENDPOINTS", async () => {
  const env = { ETCDCTL_ENDPOINTS: "http://127.0.0.1:1" };
  const { code, stdout, output } = await project.run(["maintain"], { env });
  expect(code, output).toBe(0);
  // A busy machine has a slow disk.
  expect(stdout.split("\n").filter((line) => !line.startsWith("  warning: "))).toEqual([
    "certificates     ok       none is due",
    "defragmentation  ok       not needed",
    "backup drill     skipped  no backup yet",
    expect.stringMatching(/^verification {5}ok {7}cluster e2e on this machine is healthy: /),
    "etcd patches     skipped  etcd.release is not set",
    "",
  ]);
});

test("maintain: renews expired certificates with their names and lifetime, and applies no edit", async () => {
  await project.succeeds("backup", "take");
  const pids = project.pids();
  const names = namesOf(new X509Certificate(read(SERVER)));
  await age(EXPIRED);
  await project.define({ members: 2, tls: { extraNames: ["new.example.com"], lifetime: "90d" } });
  const { stdout, output } = await project.run(["maintain", "--output", "json"]);
  const [certificates, , drill] = JSON.parse(stdout) as MaintenanceTask[];
  expect(certificates, output).toMatchObject({
    outcome: "ok",
    summary: "renewed 10 certificates in pki/e2e.local",
  });
  expect(drill).toMatchObject({ outcome: "ok", summary: expect.stringMatching(/^restored /) as string });
  const renewed = new X509Certificate(read(SERVER));
  expect(namesOf(renewed)).toEqual(names);
  expect((Date.parse(renewed.validTo) - +daysFromNow(1825)) / 3_600_000).toBeCloseTo(0, 0);
  expect(project.pids()).toEqual(pids);
  await project.define();
});

test("maintain: renews certificates that work at once, even if its clock is 10 minutes ahead", async () => {
  await age(DUE);
  await project.write(
    "clock.cjs",
    `const now = Date.now;
     Date.now = () => now() + 600_000;
     Date = new Proxy(Date, { construct: (Real, args) => new Real(...(args.length ? args : [Date.now()])) });`,
  );
  const { output } = await project.run(["maintain"], { env: { NODE_OPTIONS: "--require ./clock.cjs" } });
  expect(output).toContain("renewed 10 certificates");
  expect(Date.parse(new X509Certificate(read(SERVER)).validTo)).toBeGreaterThan(+daysFromNow(1825));
  await project.succeeds("verify");
});

test("maintain: leaves the cluster alone while a change is running", async () => {
  await age(DUE);
  const before = read(SERVER);
  const { code, stdout, stderr } = await withClusterLock(project.stateDir, () => project.run(["maintain"]));
  expect({ code, stdout, file: read(SERVER) }).toEqual({ code: 4, stdout: "", file: before });
  expect(stderr).toContain("the cluster is being changed");
});

test("maintain: names what is due without the CA keys, and runs the other tasks", async () => {
  const before = read(SERVER);
  await shell("mv pki/e2e.local/peer-ca.key .");
  const output = await maintain(1);
  expect(output).toContain(
    "of etcd-0, etcd-1, etcd-2 and operator are due, and are not renewed without the CA",
  );
  expect(output).toMatch(/^verification ok[^]*^ {2}warning: server certificates: .*expires in 19 days/m);
  expect(read(SERVER)).toBe(before);
  await shell("mv peer-ca.key pki/e2e.local");
  await follow(output);
  expect(read(SERVER)).not.toBe(before);
});

test("maintain: fails for an application's certificate, and does not renew it", async () => {
  const shop = clientPlan(plan.layout, "shop");
  await age(DUE, [shop]);
  const before = read(shop.certFile);
  const output = await maintain(1);
  expect(output).toMatch(
    /^certificates failed none renewed\n {2}pki\/e2e.local\/clients\/shop.crt expires on /,
  );
  expect(read(shop.certFile)).toBe(before);
  await project.write(shop.certFile, "junk");
  const damaged = await maintain(1);
  expect(damaged).toMatch(/^certificates failed none renewed\n {2}pki\/e2e.local\/clients\/shop.crt /);
  await follow(damaged);
});

test("maintain: neither defragments nor starts anything while a member is stopped", async () => {
  await fragment();
  await project.signal("etcd-1", "SIGKILL");
  const output = await maintain(1);
  expect(output).toContain(
    "certificates ok none is due\ndefragmentation skipped not all members are healthy",
  );
  expect(output).toMatch(/verification failed .*\n {2}.*etcd-1/);
  expect(Object.keys(project.pids())).toEqual(["etcd-0", "etcd-2"]);
  await project.succeeds("up");
});

test("maintain: defragments all members if it is worth it", async () => {
  const totalMb = async (): Promise<number> =>
    (await databaseBytes("dbSize")).reduce((sum, bytes) => sum + bytes) / 1e6;
  const beforeMb = await totalMb();
  const output = await maintain(0);
  const afterMb = await totalMb();
  expect(afterMb, output).toBeLessThan(15);
  const [, freedMb] =
    /defragmentation ok freed (\d+) MB on etcd-\d, etcd-\d and etcd-\d\n/.exec(output) ?? [];
  // The figure is rounded, and the verification writes a key.
  expect(Math.abs(Number(freedMb) - (beforeMb - afterMb)), output).toBeLessThan(2);
});

test("maintain.sh: shares renewed files and reports the failure if a later task fails, or Git is down", async () => {
  await age(DUE);
  const job = await Checkout.first(project, "e2e.local");
  const colleague = await job.invite("colleague", "keys", "ca-keys");
  const expectShared = async (): Promise<void> => {
    await colleague.succeeds("git pull -q; team/pki.sh load e2e.local");
    expect(await colleague.files()).toEqual(await job.files());
  };
  const [{ name }] = JSON.parse(await shell("$CLI backup -o json")) as [{ name: string }];
  truncateSync((await shell(`find . -name '${name}' -printf '${project.folder}/%p'`)).trim(), 100);
  const pings: (string | undefined)[] = [];
  const server = createServer(({ url }, response) => response.end(String(pings.push(url))));
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/id`;
  const script = `PING_URL=${url} no_proxy='*' team/maintain.sh e2e.local`;

  const { code, output } = await job.run(script);
  expect({ code, pings }, output).toEqual({ code: 1, pings: ["/id/1"] });
  expect(output).toMatch(/renewed 10 certificates[^]*backup drill +failed[^]*\nverification /);
  await expectShared();

  await project.succeeds("backup", "take");
  await age(DUE);
  expect(await job.fails(`mv people/remote.git people/down; ${script}`)).toContain("renewed 10 certificates");
  await job.succeeds(`mv people/down people/remote.git; ${script}`);
  await expectShared();
  expect(pings).toEqual(["/id/1", "/id/1", "/id/0"]);
});

test("maintain: fails for a CA that expires soon, and renews nothing during its rotation", async () => {
  const { certFile, keyFile } = plan.authorities.peer;
  const lifetime = { notBefore: daysFromNow(-3550), notAfter: daysFromNow(100) };
  await project.write(certFile, await withLifetime(read(certFile), read(keyFile), lifetime));
  const output = await maintain(1);
  expect(output).toContain(`${certFile} expires on `);
  await follow(output, "--yes");
  expect(existsSync(join(project.folder, plan.layout.newCasFile))).toBe(true);
  await age(DUE);
  const before = read(SERVER);
  expect(await maintain(1)).toContain("are due, and are not renewed during a CA rotation");
  expect(read(SERVER)).toBe(before);
});

test("maintain: skips the renewal of your own certificates, and fails if they are due", async () => {
  const own = await CliProject.create({ members: 1 });
  const run = async (command: string): Promise<string> => (await own.shell(`$CLI ${command}`)).output;
  await run("pki init");
  await reissueFor(DUE, plan.leaves.slice(0, 1), plan, own.folder);
  await own.shell("mv pki/e2e.local own");
  const files = (ca: string, leaf: string) => ({
    caFile: join(own.folder, "own", `${ca}.crt`),
    certFile: join(own.folder, "own", `${leaf}.crt`),
    keyFile: join(own.folder, "own", `${leaf}.key`),
  });
  const [client, peer] = [
    files("client-ca", "members/etcd-0/server"),
    files("peer-ca", "members/etcd-0/peer"),
  ];
  await own.define({
    members: 1,
    auth: true,
    tls: { client, peer, operator: files("client-ca", "clients/operator") },
  });
  expect(await run("up")).toContain("is healthy");
  expect(await run("maintain")).toMatch(
    /^certificates +skipped[^]*verification +failed.*\n {2}the server certificate of etcd-0 is valid only until/,
  );
});
