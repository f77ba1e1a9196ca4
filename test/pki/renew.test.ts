import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { DAY_MS } from "../../lib/common/time";
import { issueCertificates, renewCertificates, type RenewRequest } from "../../lib/pki/issue";
import { daysFromNow, onLocal, PkiProject } from "../support/pki-project";

const CLUSTER = onLocal({ members: 1 });

async function renew(project: PkiProject, request: RenewRequest = {}, now?: Date): Promise<string[]> {
  const steps = await renewCertificates(CLUSTER, request, { projectDir: project.folder, now });
  return steps.map(({ kind, certFile }) => `${kind} ${certFile.replace("pki/demo.local/", "")}`);
}

const OF_CLUSTER = [
  "reissued members/etcd-0/server.crt",
  "reissued members/etcd-0/peer.crt",
  "reissued members/etcd-0/gateway.crt",
  "reissued clients/operator.crt",
];

test("pki renew: replaces certificates and keys that expire within 30 days, including those of applications", async () => {
  const project = await PkiProject.withCertificates(CLUSTER);
  await issueCertificates(CLUSTER, { clients: ["my-app"] }, { projectDir: project.folder });
  expect(await renew(project, {}, daysFromNow(1825 - 31))).toEqual([]);

  const now = daysFromNow(1825 - 29);
  await issueCertificates(CLUSTER, { clients: ["young"] }, { projectDir: project.folder, now });
  const before = project.contents();
  expect(await renew(project, {}, now)).toEqual([...OF_CLUSTER, "reissued clients/my-app.crt"]);
  const kept = Object.entries(project.contents()).filter(([name, sum]) => before[name] === sum);
  expect(kept.map(([name]) => name)).toEqual([
    ".gitignore",
    "demo.local/client-ca.crt",
    "demo.local/client-ca.key",
    "demo.local/clients/young.crt",
    "demo.local/clients/young.key",
    "demo.local/peer-ca.crt",
    "demo.local/peer-ca.key",
  ]);
  expect(project.issues(CLUSTER, now)).toEqual([]);
  expect(await renew(project, {}, now)).toEqual([]);
  expect(await renew(project, {}, daysFromNow(2 * 1825 - 20))).toHaveLength(6);
});

test("pki renew: replaces certificates by time, by name, or all", async () => {
  const project = await PkiProject.withCertificates(CLUSTER);
  expect(await renew(project, { withinMs: 1824 * DAY_MS })).toEqual([]);
  expect(await renew(project, { withinMs: 1826 * DAY_MS })).toEqual(OF_CLUSTER);
  expect(await renew(project, { names: ["operator"] })).toEqual(["reissued clients/operator.crt"]);
  expect(await renew(project, { all: true })).toEqual(OF_CLUSTER);
  await expect(renew(project, { names: ["operator", "my-app"] })).rejects.toThrow(
    "no certificate found for my-app; there are certificates for etcd-0, operator",
  );
});

test("pki renew: fails without the key of a CA", async () => {
  const project = await PkiProject.withCertificates(CLUSTER);
  rmSync(project.path("pki/demo.local/peer-ca.key"));
  const before = project.contents();
  await expect(renew(project, { names: ["etcd-0"] })).rejects.toThrow(
    "does not exist, but is needed to sign",
  );
  expect(project.contents()).toEqual(before);
  expect(await renew(project, { names: ["operator"] })).toEqual(["reissued clients/operator.crt"]);
});

test("pki renew: keeps certificates that expire with their CA", async () => {
  const project = PkiProject.create();
  await project.ensure(CLUSTER, { now: daysFromNow(20 - 3650) });
  expect(await renew(project)).toEqual(OF_CLUSTER);
  expect(await renew(project)).toEqual([]);
});

test.each([1, 30, 60, 12_960])(
  "pki renew: renews in the last third of a lifetime of %i min",
  async (minutes) => {
    const cluster = onLocal({ members: 1, tls: { lifetime: `${minutes}m` } });
    const [project, start] = [PkiProject.create(), Date.parse("2026-01-01")];
    const at = (percent: number): Date => new Date(start + percent * minutes * 600);
    await project.ensure(cluster, { now: at(0) });
    const after = (percent: number) =>
      renewCertificates(cluster, {}, { projectDir: project.folder, now: at(percent) });
    expect(await after(65)).toEqual([]);
    expect((await after(70)).map(({ endsAt }) => endsAt)).toEqual(Array(4).fill(at(170)));
  },
);

test("tls.lifetime: an edit or its removal renews the certificates once, and only with the CA keys", async () => {
  const project = await PkiProject.withCertificates(CLUSTER);
  const reasons = async (lifetime?: string) =>
    (await project.ensure(onLocal({ members: 1, tls: { lifetime } }))).flatMap(({ reason }) => reason ?? []);
  expect(await reasons("90d")).toEqual(Array(4).fill("has a lifetime of 1825d, not 90d"));
  expect(await reasons("90d")).toEqual([]);
  expect(await reasons()).toEqual(Array(4).fill("has a lifetime of 90d, not 1825d"));
  expect(await reasons()).toEqual([]);
  expect(await reasons("3650d")).toHaveLength(4);
  expect(await reasons("3650d")).toEqual([]);
  for (const { keyFile } of [project.layout.clientCa, project.layout.peerCa]) rmSync(project.path(keyFile));
  expect(await reasons("30d")).toEqual([]);
});
