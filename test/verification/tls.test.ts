/** Healthy clusters with different TLS settings. The fault matrix has the unhealthy ones. */
import { readFile, rm } from "node:fs/promises";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { verify, type VerificationReport, type VerifyOptions } from "../../lib/verification";
import { TestAuthority } from "../support/certificates";
import { defaultEtcd } from "../support/etcd";
import { RawCluster, type RawClusterOptions } from "../support/raw-cluster";
import { temporaryFolder } from "../support/temporary-folder";
import { check } from "./support/reports";

const ids = ["server-certificate", "client-access", "peer-certificate", "peer-access"];
const outcomes = (report: VerificationReport): unknown[] => ids.map((id) => check(report, id).outcome);
const reasons = (report: VerificationReport): unknown[] =>
  ids.map((id) => check(report, id).results.at(-1)?.reason);

async function start(options: Partial<RawClusterOptions>): Promise<RawCluster> {
  const cluster = await RawCluster.start({ binaries: await defaultEtcd(), size: 1, tls: {}, ...options });
  onTestFinished(() => cluster.stop());
  return cluster;
}

const ask = (
  { endpoints, tls }: RawCluster,
  more: Partial<VerifyOptions> = {},
): Promise<VerificationReport> => verify({ endpoints, tls, checks: ids, ...more } as VerifyOptions);

let folder: string;
let authority: TestAuthority;
beforeAll(async () => {
  folder = temporaryFolder("tls");
  authority = await TestAuthority.create(folder, "CA for all");
});
afterAll(() => rm(folder, { recursive: true, force: true }));

test("mutual TLS: passes, and reports the certificates", async () => {
  const cluster = await start({});
  const { tls } = cluster;
  expect(reasons(await ask(cluster))).toEqual([
    "valid for 89 days, ECDSA P-256, issued by client CA",
    "rejects plain text, missing certificates and unknown CAs",
    "valid for 89 days, ECDSA P-256, issued by peer CA",
    "rejects plain text, missing certificates, unknown CAs and client certificates",
  ]);
  expect(outcomes(await ask(cluster, { tls: { ...tls, peerCa: undefined } }))).toEqual(
    ids.map(() => "passed"),
  );
  const wrongCa = await ask(cluster, { tls: { ...tls, peerCa: tls!.ca } });
  expect(check(wrongCa, "peer-certificate").results).toMatchObject([
    { outcome: "failed", reason: 'is signed by "peer CA", not by the given CA' },
  ]);
  const day = 24 * 60 * 60 * 1000;
  const [notBefore, notAfter] = [new Date(Date.now() - 80 * day), new Date(Date.now() + 10.5 * day)];
  const own = await cluster.secrets!.clientAuthority.issue("expiring", { notBefore, notAfter });
  const expiring = { cert: await readFile(own.certFile), key: await readFile(own.keyFile) };
  const warned = await ask(cluster, { tls: { ...tls, ...expiring } });
  expect(outcomes(warned)).toEqual(["warned", "passed", "passed", "passed"]);
  expect(reasons(warned)[0]).toBe('the client certificate ("expiring") expires in 10 days');
});

test("mutual TLS: passes with one CA for clients and peers", async () => {
  const cluster = await start({ tls: { clientAuthority: authority, peerAuthority: authority } });
  expect(outcomes(await ask(cluster))).toEqual(ids.map(() => "passed"));
});

test.each([
  { allowed: "all names", flags: [], outcome: "failed" },
  { allowed: "only the members", flags: ["--peer-cert-allowed-cn=etcd-1"], outcome: "passed" },
])("peer-access: with authentication and one CA, has $outcome if the port allows $allowed", async (row) => {
  const tls = { clientAuthority: authority, peerAuthority: authority, operator: "root" };
  const cluster = await start({ tls, flags: row.flags });
  await cluster.etcdctl(["user", "add", "root:secret"]);
  await cluster.etcdctl(["user", "grant-role", "root", "root"]);
  await cluster.etcdctl(["auth", "enable"]);
  expect(check(await ask(cluster), "peer-access").outcome).toBe(row.outcome);

  // The port accepts a member's certificate in both cases, which says nothing about clients.
  const { certFile, keyFile } = await authority.issue("as-member", { commonName: "etcd-1" });
  const asMember = { ...cluster.tls, cert: await readFile(certFile), key: await readFile(keyFile) };
  const report = await ask(cluster, { tls: asMember, user: { name: "root", password: "secret" } });
  expect(check(report, "peer-access").results).toMatchObject([{ kind: "unfinished" }]);
});

// In TLS 1.2, a server rejects the client certificate during the handshake.
test("mutual TLS: reports the same causes with TLS 1.2", async () => {
  const cluster = await start({ flags: ["--tls-max-version=TLS1.2"] });
  expect(outcomes(await ask(cluster))).toEqual(ids.map(() => "passed"));
  const kind = async (tls: VerifyOptions["tls"]): Promise<unknown> =>
    (await ask(cluster, { tls, checks: [] })).endpoints[0]?.problem?.kind;
  expect(await kind({ ca: cluster.tls!.peerCa })).toBe("server-certificate-unknown-ca");
  expect(await kind({ ca: cluster.tls!.ca })).toBe("client-certificate-missing");
});

test("client-certificate: fails if etcd's HTTP gateway cannot use the certificate", async () => {
  const cluster = await start({});
  const { clientAuthority } = cluster.secrets!;
  const forServers = await clientAuthority.issue("server", { usages: ["serverAuth"] });
  await cluster.members[0]!.replaceCertificate("client", forServers);
  expect(check(await ask(cluster), "server-certificate").results).toMatchObject([
    {
      outcome: "failed",
      reason: "lacks the extended key usage clientAuth, so etcd's HTTP gateway cannot connect to the member",
    },
  ]);
  const withoutGateway = await start({
    flags: ["--enable-grpc-gateway=false"],
    tls: { clientAuthority },
  });
  await withoutGateway.members[0]!.replaceCertificate("client", forServers);
  expect(outcomes(await ask(withoutGateway))).toEqual(ids.map(() => "passed"));
});

test("client-access: passes without client certificates if authentication is enabled", async () => {
  const cluster = await start({ tls: { clientCertAuth: false, peerCertAuth: false } });
  expect(outcomes(await ask(cluster))).toEqual(["passed", "warned", "passed", "failed"]);
  await cluster.etcdctl(["user", "add", "root:secret"]);
  await cluster.etcdctl(["user", "grant-role", "root", "root"]);
  await cluster.etcdctl(["auth", "enable"]);
  const user = { name: "root", password: "secret" };
  expect(outcomes(await ask(cluster, { user }))).toEqual(["passed", "passed", "passed", "failed"]);
});

test("client-access: fails if a port with TLS also accepts plain text", async () => {
  const cluster = await start({
    flagsOf: ({ endpoint }) => [`--listen-client-urls=${endpoint},${endpoint.replace("https:", "http:")}`],
  });
  expect(check(await ask(cluster), "client-access").results).toMatchObject([
    { outcome: "failed", reason: "also accepts plain text" },
  ]);
});

test("client-access: allows plain text on loopback, but warns through a tunnel", async () => {
  const cluster = await start({ tls: undefined });
  expect(outcomes(await ask(cluster))).toEqual(["skipped", "passed", "skipped", "passed"]);
  const port = Number(new URL(cluster.endpoints[0]!).port);
  const connectTo = (): { host: string; port: number } => ({ host: "127.0.0.1", port });
  const remote = await ask(cluster, { endpoints: ["http://10.0.1.10:2379"], connectTo });
  expect(outcomes(remote)).toEqual(["skipped", "warned", "skipped", "skipped"]);
  const strict = await ask(cluster, { endpoints: ["http://10.0.1.10:2379"], connectTo, strict: true });
  expect([strict.verdict, check(strict, "client-access").outcome]).toEqual(["unhealthy", "failed"]);
});

test("authentication: the common name of the client certificate is the user", async () => {
  const cluster = await start({ tls: { operator: "root" } });
  await cluster.etcdctl(["user", "add", "root", "--no-password"]);
  await cluster.etcdctl(["user", "grant-role", "root", "root"]);
  await cluster.etcdctl(["auth", "enable"]);
  const checks = ["write-read"];
  expect(check(await ask(cluster, { checks }), "write-read").outcome).toBe("passed");
  // The option `user` takes precedence.
  const refused = await ask(cluster, { checks, user: { name: "root", password: "wrong" } });
  expect(check(refused, "authentication").outcome).toBe("failed");
});

test("verify: reports expired peer certificates of members that wait for a quorum", async () => {
  const stuck = await start({ size: 2 });
  const lifetime = { notBefore: new Date("2020-01-01"), notAfter: new Date("2020-02-01") };
  const expired = await stuck.secrets!.peerAuthority.issue("expired", lifetime);
  await Promise.all(stuck.members.map((member) => member.kill()));
  for (const member of stuck.members) {
    await member.replaceCertificate("peer", expired);
    member.start();
  }
  const expectation = { ...stuck.expectation, certificateRemedies: { expired: "Renew them." } };
  const results = async () => {
    const report = await verify({
      expectation,
      tls: stuck.tls,
      callTimeoutMs: 1500,
      checks: ["peer-certificate"],
    });
    return report.checks.flatMap(({ results }) => results.filter(({ outcome }) => outcome === "failed"));
  };
  const result = {
    reason: expect.stringContaining("expired on 2020-02-01") as string,
    remedy: "Renew them.",
  };
  await expect.poll(results, { timeout: 60_000 }).toMatchObject([result, result]);
});

test("verify: names the clocks if this machine is two hours ahead, and has issued the client certificate", async () => {
  const cluster = await start({});
  const verifyWithNewCertificate = async () => {
    const { certFile, keyFile } = await cluster.secrets!.clientAuthority.issue(`client-${Date.now()}`);
    const tls = { ...cluster.tls, cert: await readFile(certFile), key: await readFile(keyFile) };
    const report = await ask(cluster, { tls, checks: ["member-answers"], callTimeoutMs: 20_000 });
    return check(report, "member-answers").results;
  };

  vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + 2 * 3_600_000, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  expect(await verifyWithNewCertificate()).toMatchObject([
    { outcome: "failed", remedy: expect.stringContaining("clocks of the member and of") },
  ]);

  vi.useRealTimers();
  expect(await verifyWithNewCertificate()).toMatchObject([{ outcome: "passed" }]);
});
