import { cpSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { pkiLayout } from "../../lib/cluster/pki-layout";
import { issueCertificates } from "../../lib/pki/issue";
import { rotateCas } from "../../lib/pki/rotate";
import type { RotationStep } from "../../lib/pki/rotation-state";
import { isSignedBy } from "../../lib/x509/facts";
import { daysFromNow, onLocal, PkiProject } from "../support/pki-project";
import { killedBefore } from "./support/killed-before";

const CLUSTER = onLocal({ members: 1 });
const STEPS = [1, 2, 3] as const;
const layout = pkiLayout({ name: "demo", target: "local" });
const { clientCa, peerCa } = layout;
const APP = layout.client("app");

const rotate = (project: PkiProject, step?: RotationStep) =>
  rotateCas(CLUSTER, { projectDir: project.folder, step });
const caFiles = (project: PkiProject) => project.read(clientCa.certFile) + project.read(peerCa.certFile);

async function afterStep(last: number): Promise<PkiProject> {
  const project = await PkiProject.withCertificates(CLUSTER);
  await issueCertificates(CLUSTER, { clients: ["app"] }, { projectDir: project.folder });
  for (const step of STEPS.slice(0, last)) await rotate(project, step);
  return project;
}

test.each([
  { ca: clientCa, leaf: APP },
  { ca: peerCa, leaf: layout.peer("etcd-0") },
])("rotateCas: replaces $ca.certFile in three steps, twice", async ({ ca, leaf }) => {
  const project = await afterStep(0);
  for (let round = 0; round < 2; round += 1) {
    const old = project.read(ca.certFile);
    const files: string[] = [];
    for (const step of STEPS) {
      expect(await rotate(project)).toBe(step);
      files.push(project.read(ca.certFile));
      expect(isSignedBy(project.certificate(leaf), project.certificate(ca))).toBe(true);
      expect((await project.ensure(CLUSTER)).filter(({ kind }) => kind !== "kept")).toEqual([]);
    }
    const created = project.certificate(ca).toString();
    expect(created).not.toBe(old);
    expect(files).toEqual([old + created, created + old, created]);
  }
});

test.each(STEPS)("rotateCas: completes step %i after it was killed before any write", async (step) => {
  const before = await afterStep(step - 1);
  const caKeys = Object.entries(before.contents()).filter(([name]) => name.endsWith("-ca.key"));
  for (let file = 0; ; file += 1) {
    const project = PkiProject.create();
    cpSync(before.folder, project.folder, { recursive: true });
    if (!(await killedBefore(file, () => rotate(project)))) {
      expect(file).toBeGreaterThan(2);
      return;
    }
    const isReported = project.issues(CLUSTER).join().includes("interrupted CA rotation");
    expect(isReported).toBe(caFiles(project) !== caFiles(before));
    expect(await rotate(project)).toBe(step);
    expect(project.issues(CLUSTER)).toEqual([]);
    expect(project.read(layout.previousCasFile)).toBe(caFiles(before));
    const keys = Object.entries(project.contents()).filter(([name]) => name.endsWith(".key"));
    for (const [, key] of caKeys) expect(keys.map(([, hash]) => hash)).toContain(key);
    for (const [name] of keys) expect(project.mode(`pki/${name}`)).toBe("600");
  }
});

test("rotateCas: does not repeat or skip a named step", async () => {
  const project = await afterStep(1);
  const before = project.contents();
  await rotate(project, 1);
  await expect(rotate(project, 3)).rejects.toThrow("step 2 is next");
  expect(project.contents()).toEqual(before);
});

test("rotateCas: keeps an old CA that a certificate needs", async () => {
  const project = await afterStep(1);
  const old = project.read(APP.certFile);
  await rotate(project);
  project.write(APP.certFile, old);
  const before = project.contents();
  await expect(rotate(project)).rejects.toThrow("pki/demo.local/clients/app.crt still needs the old CA");
  expect(project.contents()).toEqual(before);
});

test("ensurePki: renews the old certificate of a member that returns after step 2 of a rotation", async () => {
  const project = await afterStep(1);
  const { certFile, keyFile } = layout.peer("etcd-0");
  const old = [certFile, keyFile].map((file) => [file, project.read(file)] as const);
  await rotate(project);
  for (const [file, content] of old) project.write(file, content);
  await project.ensure(CLUSTER);
  await rotate(project, 3);
  expect(project.issues(CLUSTER)).toEqual([]);
});

test("rotateCas: works without the old CA keys and the operator's certificate", async () => {
  const project = await afterStep(0);
  for (const file of [clientCa.keyFile, peerCa.keyFile, "pki/demo.local/clients"])
    rmSync(project.path(file), { recursive: true });
  for (const step of STEPS) {
    await rotate(project, step);
    expect(project.issues(CLUSTER)).toEqual([]);
  }
});

test("rotateCas: stops if a new key is lost, and can start again", async () => {
  const project = await afterStep(1);
  rmSync(project.path(layout.newCaKeyFile("peer")));
  const before = project.contents();
  await expect(rotate(project)).rejects.toThrow("key of the new peer CA not found");
  expect(project.contents()).toEqual(before);
  rmSync(project.path(layout.newCasFile));
  for (const step of STEPS) await rotate(project, step);
  expect(project.issues(CLUSTER)).toEqual([]);
});

test("rotateCas: replaces expired CAs at once, even if it was killed before any write", async () => {
  const before = await afterStep(0);
  const now = daysFromNow(3700);
  for (let file = 0, isKilled = true; isKilled; file += 1) {
    const project = PkiProject.create();
    cpSync(before.folder, project.folder, { recursive: true });
    const replace = () => rotateCas(CLUSTER, { projectDir: project.folder, step: 3, now });
    isKilled = await killedBefore(file, replace);
    await replace();
    expect(project.issues(CLUSTER, now)).toEqual([]);
    expect(isSignedBy(project.certificate(APP), project.certificate(clientCa))).toBe(true);
    // Plans for AWS accept instances that have these files.
    expect(project.read(layout.previousCasFile)).toBe(caFiles(before));
  }
});

test("rotateCas: issues no certificate that outlasts its new CA", async () => {
  const project = PkiProject.create();
  await project.ensure(CLUSTER);
  await rotateCas(CLUSTER, { projectDir: project.folder, now: daysFromNow(100) });
  // The old CAs have expired, and those of step 1 have 50 days left.
  await rotateCas(CLUSTER, { projectDir: project.folder, now: daysFromNow(3700) });

  expect(project.certificate(layout.client("operator")).validTo).toBe(project.certificate(clientCa).validTo);
});
