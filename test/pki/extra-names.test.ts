import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { renewCertificates, type PkiStep } from "../../lib/pki/issue";
import { namesOf } from "../../lib/x509/facts";
import { onLocal, PkiProject } from "../support/pki-project";

const SERVER = "pki/demo.local/members/etcd-0/server.crt";
const OWN_NAMES = ["127.0.0.1", "localhost", "etcd-0"];

const withNames = (...extraNames: string[]) => onLocal({ members: 1, tls: { extraNames } });
const namesIn = (project: PkiProject, file: string) => namesOf(new X509Certificate(project.read(file)));
const changes = (steps: readonly PkiStep[]) =>
  steps.filter(({ kind }) => kind !== "kept").map(({ certFile, reason }) => `${certFile}: ${reason}`);

test("tls.extraNames: adds names and addresses only to server certificates", async () => {
  const project = await PkiProject.withCertificates(withNames());
  const cluster = withNames("etcd.example.com", "10.1.0.100", "FD00:0::0100", "::ffff:10.1.0.1", "localhost");
  expect(project.issues(cluster)).toEqual([expect.stringContaining("not for etcd.example.com")]);
  expect(changes(await project.ensure(cluster))).toEqual([expect.stringContaining(SERVER)]);
  const extra = ["etcd.example.com", "10.1.0.100", "fd00::100", "::ffff:a01:1"];
  expect(namesIn(project, SERVER)).toEqual([...OWN_NAMES, ...extra]);
  expect(namesIn(project, "pki/demo.local/members/etcd-0/peer.crt")).toEqual(OWN_NAMES);
  expect(changes(await project.ensure(cluster))).toEqual([]);
});

test("tls.extraNames: removes a name from the certificates", async () => {
  const project = await PkiProject.withCertificates(withNames("old.example.com", "10.1.0.100"));
  expect(changes(await project.ensure(withNames("10.1.0.100")))).toEqual([
    `${SERVER}: has names that are not in the definition; the new one is not valid for old.example.com (to keep a name, add it to tls.extraNames)`,
  ]);
  expect(namesIn(project, SERVER)).toEqual([...OWN_NAMES, "10.1.0.100"]);
});

test("pki renew: reports the names that it drops", async () => {
  const project = await PkiProject.withCertificates(withNames("by-hand.example.com"));
  const [server] = await renewCertificates(withNames(), { all: true }, { projectDir: project.folder });
  expect(server?.reason).toContain(
    "not valid for by-hand.example.com (to keep a name, add it to tls.extraNames)",
  );
});
