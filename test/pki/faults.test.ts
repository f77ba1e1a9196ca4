/** Invalid files in `pki/`: what a deploy reports, and what `pki init` does. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { execFileSync } from "node:child_process";
import fs, { chmodSync, cpSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { ExternalError } from "../../lib/common/errors";
import { UPDATE_PKI } from "../../lib/pki/advice";
import { issueCertificates } from "../../lib/pki/issue";
import { validatePki, pkiWarnings } from "../../lib/pki/validate";
import { TestAuthority } from "../support/certificates";
import { daysFromNow, onAws, PkiProject } from "../support/pki-project";
import { skipWithout } from "../support/skip";
import { stubBuiltin } from "../support/stubs";

const CLUSTER = onAws({ members: 1 });
const CA = "pki/demo/client-ca";
const PEER_CA = "pki/demo/peer-ca";
const SERVER = "pki/demo/members/etcd-0/server";
const PEER = "pki/demo/members/etcd-0/peer";
const OPERATOR = "pki/demo/clients/operator";
const CA_FILES = [`${CA}.crt`, `${CA}.key`, `${PEER_CA}.crt`, `${PEER_CA}.key`];

/** `message -> remedy` of each mistake. */
function told(project: PkiProject, options: { now?: Date } = {}): string[] {
  const issues = validatePki(CLUSTER, { projectDir: project.folder, ...options });
  return issues.map(({ message, remedy }) => `${message} -> ${remedy ?? ""}`);
}

const copyPair = (project: PkiProject, from: string, to: string): void => {
  ["crt", "key"].forEach((end) => cpSync(project.path(`${from}.${end}`), project.path(`${to}.${end}`)));
  chmodSync(project.path(`${to}.key`), 0o600);
};
const removePair = (project: PkiProject, pair: string): void =>
  ["crt", "key"].forEach((end) => rmSync(project.path(`${pair}.${end}`)));
const encrypt = (project: PkiProject, file: string): void => {
  const cipher = { cipher: "aes-256-cbc", passphrase: "secret" };
  const key = createPrivateKey(project.read(file));
  project.write(file, key.export({ type: "pkcs8", format: "pem", ...cipher }));
};

type Fault = readonly [what: string, plant: (project: PkiProject) => unknown, says: string];

describe("pki init: reissues a certificate if", () => {
  const FAULTS: readonly Fault[] = [
    [
      "both files are missing",
      (project) => removePair(project, PEER),
      `${PEER}.crt does not exist -> run cdktf-etcd pki init
${PEER}.key does not exist -> run cdktf-etcd pki init`,
    ],
    [
      "the certificate is DER",
      (project) => project.write(`${SERVER}.crt`, new X509Certificate(project.read(`${SERVER}.crt`)).raw),
      `${SERVER}.crt is not a PEM certificate -> run cdktf-etcd pki init`,
    ],
    [
      "the key is incomplete",
      (project) => project.write(`${OPERATOR}.key`, project.read(`${OPERATOR}.key`).slice(0, 120)),
      `${OPERATOR}.key has a block in line 1 that etcd cannot read: -----BEGIN and a matching -----END do not each have a line of their own -> run cdktf-etcd pki init`,
    ],
    [
      "it is signed by another CA with the same name",
      async (project) => {
        const other = await TestAuthority.create(project.path("other"), "etcd client CA of demo");
        await other.issue("leaf", { names: ["10.40.0.10", "127.0.0.1", "localhost", "etcd-0"] });
        copyPair(project, "other/leaf", SERVER);
      },
      `${SERVER}.crt is signed by another CA with the name "etcd client CA of demo", not by the CA in ${CA}.crt -> run cdktf-etcd pki init`,
    ],
    [
      "it is a client certificate",
      (project) => copyPair(project, OPERATOR, SERVER),
      `${SERVER}.crt has no subject alternative name, and must be valid for 10.40.0.10, 127.0.0.1, localhost and etcd-0 -> run cdktf-etcd pki init
${SERVER}.crt lacks the extended key usage serverAuth -> run cdktf-etcd pki init`,
    ],
  ];

  test.each(FAULTS)("%s", async (_, plant, says) => {
    const project = await PkiProject.withCertificates(CLUSTER);
    expect(told(project)).toEqual([]);
    await plant(project);
    expect(told(project).join("\n")).toBe(says);

    const authorities = CA_FILES.map((file) => project.read(file));
    const steps = await project.ensure(CLUSTER);
    const changed = steps.filter(({ kind }) => kind !== "kept").map(({ certFile }) => certFile);
    expect(changed).toEqual([says.replace(/\.(crt|key) [^]*/, ".crt")]);
    expect(told(project)).toEqual([]);
    expect(CA_FILES.map((file) => project.read(file))).toEqual(authorities);
  });
});

describe("pki init: changes nothing and reports that", () => {
  const RESTORE =
    "restore it from a member or a backup; for a new CA, move pki/demo away and run cdktf-etcd pki init; all members and clients then need new certificates at the same time";
  const FAULTS: readonly Fault[] = [
    [
      "a CA that has signed certificates is missing",
      (project) => removePair(project, PEER_CA),
      `${PEER_CA}.crt does not exist -> ${RESTORE}`,
    ],
    [
      "a CA has the key of the other",
      (project) => cpSync(project.path(`${CA}.key`), project.path(`${PEER_CA}.key`)),
      `${PEER_CA}.key does not belong to ${PEER_CA}.crt -> ${UPDATE_PKI}\nor replace the file with the key of ${PEER_CA}.crt, or remove it: it is only needed to issue certificates`,
    ],
    [
      "a CA is an ordinary certificate",
      (project) => copyPair(project, OPERATOR, CA),
      `${CA}.crt is not a self-signed CA certificate -> ${RESTORE}`,
    ],
    [
      "a CA file also has its key",
      (project) => project.write(`${CA}.crt`, project.read(`${CA}.key`) + project.read(`${CA}.crt`)),
      `${CA}.crt has the block "PRIVATE KEY" in line 1, with which etcd does not start -> move that block to a different file`,
    ],
    [
      "a key is a folder",
      (project) => {
        rmSync(project.path(`${SERVER}.key`));
        mkdirSync(project.path(`${SERVER}.key`));
      },
      `cannot read ${SERVER}.key: it is a folder -> make it readable for the current user, or move it away and run cdktf-etcd pki init`,
    ],
  ];

  test.each(FAULTS)("%s", async (_, plant, says) => {
    const project = await PkiProject.withCertificates(CLUSTER);
    await plant(project);
    expect(told(project)).toContain(says);
    const before = project.contents();
    await expect(project.ensure(CLUSTER)).rejects.toMatchObject({
      code: "ERR_EXTERNAL",
      message: expect.stringContaining(says.split(" -> ")[0]!) as string,
    });
    expect(project.contents()).toEqual(before);
  });
});

test("pki init: needs an encrypted CA key only to issue certificates", async (context) => {
  skipWithout(context, "openssl");
  const project = await PkiProject.withCertificates(CLUSTER);
  encrypt(project, `${CA}.key`);
  expect(told(project)).toEqual([]);
  expect((await project.ensure(CLUSTER)).map(({ kind }) => kind)).toEqual(Array(6).fill("kept"));

  removePair(project, OPERATOR);
  const error = (await project.ensure(CLUSTER).catch((reason: unknown) => reason)) as ExternalError;
  expect(error.message).toMatch(/client-ca\.key is encrypted .*, but is needed to sign .*operator\.crt/);
  const [, command = ""] = /: (openssl .*)$/m.exec(error.remedy!)!;
  execFileSync("sh", ["-c", command.replace("pkey", "pkey -passin pass:secret")], { cwd: project.folder });
  renameSync(project.path(`${CA}-new.key`), project.path(`${CA}.key`));
  expect((await project.ensure(CLUSTER)).map(({ kind }) => kind)).toContain("created");
  expect(project.mode(`${CA}.key`)).toBe("600");
});

test("pki init: keeps keys that other users can read, and fixes their mode", async () => {
  const project = await PkiProject.withCertificates(CLUSTER);
  const before = project.contents();
  for (const file of [`${CA}.key`, `${SERVER}.key`]) chmodSync(project.path(file), 0o640);
  const steps = await project.ensure(CLUSTER);
  expect(steps.map(({ kind }) => kind)).toEqual(["restricted", "kept", "restricted", "kept", "kept", "kept"]);
  expect([CA, SERVER].map((pair) => project.mode(`${pair}.key`))).toEqual(["600", "600"]);
  expect(project.contents()).toEqual(before);
});

test("pki init: does not claim to restrict a key if chmod has no effect; moving the project helps", async () => {
  const project = await PkiProject.withCertificates(CLUSTER);
  const chmod = chmodSync;
  chmod(project.path(`${CA}.key`), 0o777);
  stubBuiltin(fs, "chmodSync", (path, mode) => {
    if (!String(path).startsWith(project.folder)) chmod(path, mode);
  });
  expect((await project.ensure(CLUSTER))[0]?.kind).toBe("kept");
  expect(told(project)).toEqual([expect.stringMatching(/run chmod 600 .*WSL.*move the project/)]);

  const moved = PkiProject.create();
  renameSync(project.path("pki"), moved.path("pki"));
  expect((await moved.ensure(CLUSTER))[0]?.kind).toBe("restricted");
  expect(told(moved)).toEqual([]);
});

describe("expiry", () => {
  const day = (days: number): string => daysFromNow(days).toISOString().slice(0, 10);
  const warned = (project: PkiProject, now: Date): string[] =>
    pkiWarnings(CLUSTER, { projectDir: project.folder, now }).map(
      ({ message, remedy }) => `${message} -> ${remedy ?? ""}`,
    );

  test("pkiWarnings: reports certificates 30 days before they expire, and after", async () => {
    const project = await PkiProject.withCertificates(CLUSTER);
    await issueCertificates(CLUSTER, { clients: ["my-app"] }, { projectDir: project.folder });
    expect(warned(project, daysFromNow(1825 - 31))).toEqual([]);
    const ends = `expires in 28 days, on ${day(1825)}`;
    expect(warned(project, daysFromNow(1825 - 29))).toEqual([
      `${SERVER}.crt ${ends} -> run cdktf-etcd pki renew etcd-0`,
      `${PEER}.crt ${ends} -> run cdktf-etcd pki renew etcd-0`,
      `pki/demo/members/etcd-0/gateway.crt ${ends} -> run cdktf-etcd pki renew etcd-0`,
      `${OPERATOR}.crt ${ends} -> run cdktf-etcd pki renew operator`,
      `pki/demo/clients/my-app.crt ${ends} -> run cdktf-etcd pki renew my-app`,
    ]);
    const now = daysFromNow(1825 + 1);
    expect(warned(project, now)).toEqual([]);
    expect(told(project, { now }).join("\n")).toMatch(
      new RegExp(`^${SERVER}.crt expired on ${day(1825)} .* -> run cdktf-etcd pki init$`, "m"),
    );
  });

  test("pkiWarnings: reports a CA 180 days before it expires; pki init does not renew it", async () => {
    const project = PkiProject.create();
    await project.ensure(CLUSTER, { now: daysFromNow(171 - 3650) });
    await project.ensure(CLUSTER);
    const [ca, , ...others] = warned(project, daysFromNow(0));
    expect(ca).toMatch(/client-ca\.crt expires in 170 days, on \S+ -> replace the CA/);
    expect(others).toEqual([]);
    expect(warned(project, daysFromNow(150))[2]).toMatch(
      /server\.crt expires in 20 days, on \S+ -> its CA expires at the same time: replace the CA first$/,
    );
    const now = daysFromNow(172);
    await expect(project.ensure(CLUSTER, { now })).rejects.toThrow(/client-ca\.crt expired on /);
  });

  test("pkiMistakes: reports a clock that is behind", async () => {
    const project = await PkiProject.withCertificates(CLUSTER);
    expect(told(project, { now: daysFromNow(-1) })[0]).toMatch(
      /client-ca\.crt is not valid before .* \(now: .*\) -> check the clocks of this machine and of/,
    );
  });
});
