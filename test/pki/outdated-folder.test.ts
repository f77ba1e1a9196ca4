import { createPrivateKey, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { cpSync, rmSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { outputsOf } from "../../lib/cluster/outputs";
import { withSelector } from "../../lib/common/advice";
import { UsageError } from "../../lib/common/errors";
import { renewCertificates } from "../../lib/pki/issue";
import { createLeaf } from "../../lib/pki/make-certificate";
import { planPki } from "../../lib/pki/plan";
import { endRotation, rotateCas } from "../../lib/pki/rotate";
import { refuseOutdatedFolder, type DeployedCertificate } from "../../lib/project/outdated-pki";
import { AwsAccess } from "../../lib/targets/aws/access";
import { certificatesIn } from "../../lib/x509/pem";
import { daysFromNow, onLocal, PkiProject } from "../support/pki-project";

const CLUSTER = onLocal({ members: 1 });
const SERVER = "pki/demo.local/members/etcd-0/server.crt";

async function issuedDaysAgo(days: number): Promise<PkiProject> {
  const project = PkiProject.create();
  await project.ensure(CLUSTER, { now: daysFromNow(-days) });
  return project;
}

function copyOf({ folder }: PkiProject): PkiProject {
  const copy = PkiProject.create();
  cpSync(folder, copy.folder, { recursive: true });
  return copy;
}

async function renewed(project: PkiProject, now?: Date): Promise<PkiProject> {
  const copy = copyOf(project);
  await renewCertificates(CLUSTER, { all: true }, { projectDir: copy.folder, now });
  return copy;
}

/** A copy whose server certificate is valid between these days. */
async function withValidity(project: PkiProject, from: number, until: number): Promise<PkiProject> {
  const certificate = new X509Certificate(project.read("pki/demo.local/client-ca.crt"));
  const key = createPrivateKey(project.read("pki/demo.local/client-ca.key"));
  const validity = { notBefore: daysFromNow(from), notAfter: daysFromNow(until) };
  const copy = copyOf(project);
  copy.write(
    SERVER,
    (await createLeaf(planPki(CLUSTER).leaves[0]!, validity, { certificate, key })).certificate,
  );
  return copy;
}

function refusalOf({ folder }: PkiProject, deployed: readonly DeployedCertificate[]): string | undefined {
  try {
    withSelector({ cluster: "demo.yaml" }, () =>
      refuseOutdatedFolder(CLUSTER, deployed, { projectDir: folder }),
    );
    return undefined;
  } catch (error) {
    if (error instanceof UsageError) return `${error.message}\n${error.remedy}`;
    throw error;
  }
}

/** The refusal to deploy `own` to a member that has the certificate of `deployed`. */
function refusal(own: PkiProject, deployed: PkiProject, hasOtherCa = false): string | undefined {
  const certificate = new X509Certificate(deployed.read(SERVER));
  return refusalOf(own, [{ member: "etcd-0", purpose: "server", certificate, hasOtherCa }]);
}

test("outdated pki/: refuses an earlier certificate of the same CA, until it is renewed", async () => {
  const old = await issuedDaysAgo(340);
  const current = await renewed(old);
  expect(refusal(old, current)).toMatch(
    /^pki\/demo.local is out of date\n +etcd-0 has a server certificate that was issued later[^]*`cdktf-etcd pki renew etcd-0 --cluster demo.yaml`/,
  );
  expect(refusal(current, old)).toBeUndefined();
  expect(refusal(current, current)).toBeUndefined();
  expect(refusal(await renewed(old), current)).toBeUndefined();
});

test("outdated pki/: accepts a newer certificate with a shorter life, and does not undo it", async () => {
  const long = await issuedDaysAgo(10);
  const short = await withValidity(long, -1, 7);
  expect(refusal(short, long)).toBeUndefined();
  expect(refusal(long, short)).toContain("out of date");
});

test("outdated pki/: replaces certificates that have expired, or are from a clock that was ahead", async () => {
  const own = await issuedDaysAgo(10);
  expect(refusal(own, await withValidity(own, -5, -1))).toBeUndefined();
  for (const aheadMs of [50_000, 1e10])
    expect(refusal(await renewed(own), await renewed(own, new Date(Date.now() + aheadMs)))).toBeUndefined();
});

test("outdated pki/: ignores a later certificate of an unrelated CA", async () => {
  expect(refusal(await issuedDaysAgo(10), await issuedDaysAgo(1))).toBeUndefined();
});

test("outdated pki/: accepts the next CA of a rotation, and refuses the previous one", async () => {
  const before = await issuedDaysAgo(10);
  const first = copyOf(before);
  await rotateCas(CLUSTER, { projectDir: first.folder, now: daysFromNow(-5) });
  const second = copyOf(first);
  await rotateCas(CLUSTER, { projectDir: second.folder, now: daysFromNow(-4) });
  const laterWithOldCa = await renewed(first);
  expect(refusal(second, laterWithOldCa)).toBeUndefined();
  for (const text of [refusal(laterWithOldCa, second), refusal(await renewed(before), second, true)]) {
    expect(text).toContain("etcd-0 has a server certificate from a newer CA");
    expect(text).not.toContain("pki renew");
  }
});

test("outdated pki/: does not bring back a CA that a rotation has removed", async () => {
  const project = await issuedDaysAgo(10);
  const old = new X509Certificate(project.read("pki/demo.local/client-ca.crt"));
  for (const days of [-5, -4])
    await rotateCas(CLUSTER, { projectDir: project.folder, now: daysFromNow(days) });
  const certificate = new X509Certificate(project.read(SERVER));
  const refusalIf = (trusts: DeployedCertificate["trusts"] & {}): string | undefined =>
    refusalOf(project, [{ member: "etcd-0", purpose: "server", certificate, trusts }]);
  expect(refusalIf(({ raw }) => !raw.equals(old.raw))).toContain("etcd-0 no longer trusts the old CA");
  expect(refusalIf(({ raw }) => raw.equals(old.raw))).toBeUndefined();
  expect(refusalIf(() => true)).toBeUndefined();

  rmSync(project.path("pki/demo.local/new-cas.crt"));
  expect(refusalIf(({ raw }) => !raw.equals(old.raw))).toContain("etcd-0 no longer trusts the old CA");
});

/** Like {@link refusal}, but the member's CAs are known, as they are over SSH. */
function refusalWithCas(own: PkiProject, deployed: PkiProject, member = "etcd-0"): string | undefined {
  const casOf = (project: PkiProject): string[] =>
    certificatesIn(Buffer.from(project.read("pki/demo.local/client-ca.crt"))).map(String);
  const certificate = new X509Certificate(deployed.read(SERVER));
  const hasOtherCa = casOf(deployed).some((ca) => !casOf(own).includes(ca));
  const trusts = (ca: X509Certificate): boolean => casOf(deployed).includes(ca.toString());
  return refusalOf(own, [{ member, purpose: "server", certificate, hasOtherCa, trusts }]);
}

const RETIRED = "does not trust pki/demo.local/client-ca.crt, which is older than its server certificate";
const MINUTE_IN_DAYS = 1 / 1440;

test("outdated pki/: in two rotations, refuses every earlier folder that would undo more than step 1", async () => {
  const folders = [await issuedDaysAgo(10 * MINUTE_IN_DAYS)];
  for (const minutes of [6, 5, 4, 3, 2, 1]) {
    const next = copyOf(folders.at(-1)!);
    const options = { projectDir: next.folder, now: daysFromNow(-minutes * MINUTE_IN_DAYS) };
    if ((await rotateCas(CLUSTER, options)) === 3) endRotation(planPki(CLUSTER, options));
    folders.push(next);
  }

  // Each row is a folder, and each column is what the member has.
  const refusals = folders.map((own) =>
    folders.map((deployed) => (refusalWithCas(own, deployed) ? "x" : ".")).join(""),
  );
  expect(refusals).toEqual([
    "..xxxxx", // before the first rotation
    "..xxxxx", // step 1
    "...xxxx", // step 2
    ".....xx", // step 3
    ".....xx", // step 1
    "......x", // step 2
    ".......", // step 3
  ]);
});

test("outdated pki/: refuses a retired CA, even with renewed certificates or next to a new CA", async () => {
  const [retired, deployed] = [await issuedDaysAgo(10), await issuedDaysAgo(5)];
  expect(refusalWithCas(await renewed(retired), deployed)).toContain(RETIRED);

  for (const step of [1, 2] as const) {
    await rotateCas(CLUSTER, { projectDir: retired.folder, step });
    expect(refusalWithCas(retired, deployed)).toContain(RETIRED);
  }
});

test("outdated pki/: refuses a retired CA, even if the member is not defined or its certificate has expired", async () => {
  const [retired, deployed] = [await issuedDaysAgo(10), await issuedDaysAgo(5)];
  expect(refusalWithCas(retired, deployed, "added-later")).toContain(RETIRED);
  expect(refusalWithCas(retired, await withValidity(deployed, -5, -1))).toContain(RETIRED);
});

test("outdated pki/: accepts new CAs, even if the member's certificate is a minute old or from the future", async () => {
  const own = await issuedDaysAgo(0);
  // Certificates are backdated, so one that is 30 minutes ahead is already valid.
  for (const minutes of [1, -30, -10_000]) {
    expect(refusalWithCas(own, await issuedDaysAgo(minutes * MINUTE_IN_DAYS))).toBeUndefined();
  }
});

test("outdated pki/: accepts a changed CA certificate whose key has signed the member's certificate", async () => {
  const own = await issuedDaysAgo(10);
  const certificate = new X509Certificate(own.read(SERVER));
  const deployed = { member: "etcd-0", purpose: "server", certificate, hasOtherCa: true } as const;
  expect(refusalOf(own, [{ ...deployed, trusts: () => false }])).toBeUndefined();
});

test("outdated pki/: on AWS, compares with the certificate that a member serves", async () => {
  const old = await issuedDaysAgo(340);
  const current = await renewed(old);
  const files = { cert: current.read(SERVER), key: current.read(SERVER.replace(/crt$/, "key")) };
  const server = createServer(files, (socket) => socket.on("error", () => undefined).end());
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const outputs = outputsOf(onLocal({ members: 1, local: { clientPort: port } }));
  const { caFile, certFile, keyFile } = outputs.tls!;
  const tls = { caFile: old.path(caFile), certFile: old.path(certFile), keyFile: old.path(keyFile) };
  const access = new AwsAccess(
    { ...outputs, tls },
    { signal: new AbortController().signal, readOutputs: () => Promise.resolve(undefined) },
  );
  await access.connect();
  const served = await access.servedCertificates();
  expect(refusalOf(old, served)).toContain("etcd-0 has a server certificate that was issued later");
  expect(refusalOf(current, served)).toBeUndefined();
});
