/** Faults of single certificates. The fault matrix tests them with real members. */
import { X509Certificate } from "node:crypto";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { trustOf } from "../../lib/client";
import { checkCertificate } from "../../lib/verification/checks/certificates";
import { clientCertificateFault } from "../../lib/verification/probes/certificate-faults";
import { foreignCertificate } from "../../lib/verification/probes/tls-handshake";
import { TestAuthority, type IssueOptions } from "../support/certificates";
import { temporaryFolder } from "../support/temporary-folder";

const at = (text: string): Date => new Date(text.includes("T") ? `${text}Z` : `${text}T00:00:00Z`);
const [notBefore, notAfter] = [at("2026-01-01"), at("2026-04-01")];

let folder: string;
let authority: TestAuthority;
let ca: Buffer;
let otherCa: Buffer;
beforeAll(async () => {
  folder = temporaryFolder("certificates");
  const validity = { notBefore: at("2020-01-01"), notAfter: at("2030-01-01") };
  authority = await TestAuthority.create(folder, "test CA", validity);
  ca = await readFile(authority.caFile);
  otherCa = await readFile((await TestAuthority.create(join(folder, "other"), "other CA", validity)).caFile);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

async function issue(options: IssueOptions = {}): Promise<Buffer> {
  const { certFile } = await authority.issue("server", { notBefore, notAfter, ...options });
  return readFile(certFile);
}

async function findingsFor(
  options: IssueOptions,
  { host = "127.0.0.1", now = "2026-02-01", isTrusted = true } = {},
): Promise<string[]> {
  const chain = [new X509Certificate(await issue(options))];
  const requirements = { hosts: [host], trust: trustOf({ ca: isTrusted ? ca : otherCa }) };
  const rules = { subject: "", ...requirements };
  return checkCertificate({ chain, chainError: undefined, error: undefined }, rules, at(now)).map(
    ({ outcome, reason }) => `${outcome}: ${reason}`,
  );
}

test.each<[string, IssueOptions, string]>([
  ["an EC key", {}, "passed: valid for 59 days, ECDSA P-256, issued by test CA"],
  ["an Ed25519 key", { key: "Ed25519" }, "passed: valid for 59 days, ed25519, issued by test CA"],
  ["a long RSA key", { key: "RSA 2048" }, "passed: valid for 59 days, RSA 2048, issued by test CA"],
  ["a short RSA key", { key: "RSA 1024" }, "failed: has a key that is too short: RSA 1024"],
  ["a short EC key", { key: "P-224" }, "failed: has a key that is too short: ECDSA secp224r1"],
  ["a SHA-1 signature", { digest: "SHA-1" }, "failed: is signed with SHA-1"],
])("certificate with %s", async (_what, options, finding) => {
  expect(await findingsFor(options)).toEqual([finding]);
});

// 30 days before the certificate expires, or after two thirds of a shorter lifetime, without the backdated hour.
test.each([
  ["2027-01-01", "2026-12-01", "passed: valid for 31 days"],
  ["2027-01-01", "2026-12-03", "warned: expires in 29 days"],
  ["2026-01-04", "2026-01-03T00:19", "passed: valid for 23 hours"],
  ["2026-01-04", "2026-01-03T00:21", "warned: expires in 23 hours"],
  ["2026-01-04", "2026-01-03T22:10", "warned: expires in 1 hour"],
  ["2026-01-01T01:30", "2026-01-01T01:19", "passed: valid for 11 minutes"],
  ["2026-01-01T01:30", "2026-01-01T01:21", "warned: expires in 9 minutes"],
  // This one is too short to be backdated.
  ["2026-01-01T01:00", "2026-01-01T00:41", "warned: expires in 19 minutes"],
])("certificate valid until %s: renewal is due or not on %s", async (end, now, finding) => {
  expect(await findingsFor({ notAfter: at(end) }, { now })).toEqual([expect.stringContaining(finding)]);
});

test("certificate: ignores the common name, and a wildcard only matches one label", async () => {
  const names = ["etcd-1.example.internal", "*.cluster.local", "10.0.1.10", "fd00::1"];
  const findings = async (host: string): Promise<string> =>
    (await findingsFor({ names, commonName: "etcd-9" }, { host })).join();
  for (const host of ["etcd-1.example.internal", "a.cluster.local", "10.0.1.10", "fd00::1"])
    expect(await findings(host)).toMatch(/^passed/);
  for (const host of ["etcd-9", "cluster.local", "10.0.1.11", "fd00::2"])
    expect(await findings(host)).toBe(
      `failed: is valid for etcd-1.example.internal, *.cluster.local, 10.0.1.10 and fd00::1, not for ${host}`,
    );
});

test("certificate: reports all faults, the CA first", async () => {
  expect(await findingsFor({ names: ["a"] }, { now: "2027-01-01", isTrusted: false })).toEqual([
    'failed: is signed by "test CA", not by the given CA',
    "failed: expired on 2026-04-01 00:00:00 UTC (275 days ago)",
    "failed: is valid for a, not for 127.0.0.1",
  ]);
  expect(await findingsFor({}, { now: "2025-01-01" })).toEqual([
    "failed: is not valid before 2026-01-01 00:00:00 UTC (now: 2025-01-01 00:00:00 UTC)",
  ]);
});

test("client certificate: finds the cause if the server does not report it", async () => {
  const kind = (cert: Buffer | undefined, now: string, alert = "BAD_CERTIFICATE"): string =>
    clientCertificateFault(`ERR_SSL_ALERT_${alert}`, { ca, cert }, at(now)).kind;
  const cert = await issue();
  expect(kind(undefined, "2026-02-01")).toBe("client-certificate-missing");
  expect(kind(cert, "2026-05-01")).toBe("client-certificate-expired");
  expect(kind(cert, "2025-05-01")).toBe("client-certificate-not-yet-valid");
  expect(kind(Buffer.from(foreignCertificate.cert), "2027-05-01")).toBe("client-certificate-unknown-ca");
  expect(kind(cert, "2026-02-01")).toBe("client-certificate-refused");
  expect(kind(cert, "2026-02-01", "UNKNOWN_CA")).toBe("client-certificate-unknown-ca");
});
