import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { renewCertificates } from "../../lib/pki/issue";
import { onLocal, PkiProject } from "../support/pki-project";
import { killedBefore } from "./support/killed-before";

const CLUSTER = onLocal({ members: 1 });

/** CA certificates and keys, which must not change. */
async function expectRepaired(project: PkiProject): Promise<void> {
  const authorities = () =>
    Object.entries(project.contents()).filter(([name]) => /ca\.(crt|key)$/.test(name));
  const before = fs.existsSync(project.path("pki")) ? Object.fromEntries(authorities()) : {};
  await project.ensure(CLUSTER);
  expect(project.issues(CLUSTER)).toEqual([]);
  expect(Object.fromEntries(authorities())).toMatchObject(before);
}

test("pki init: completes a run that was killed", async () => {
  for (let file = 0; ; file += 1) {
    const project = PkiProject.create();
    if (!(await killedBefore(file, () => project.ensure(CLUSTER)))) {
      // .gitignore, three renames for each of two CAs, and two for each of four other certificates.
      expect(file).toBe(15);
      return;
    }
    await expectRepaired(project);
  }
});

test("pki renew: a run that was killed leaves a mismatched pair, which is reported and reissued", async () => {
  const found: string[][] = [];
  for (let file = 0; ; file += 1) {
    const project = await PkiProject.withCertificates(CLUSTER);
    const renew = () => renewCertificates(CLUSTER, { names: ["etcd-0"] }, { projectDir: project.folder });
    if (!(await killedBefore(file, renew))) break;
    found.push(project.issues(CLUSTER));
    await expectRepaired(project);
  }
  const [server, peer, gateway] = ["server", "peer", "gateway"].map(
    (name) => `pki/demo.local/members/etcd-0/${name}`,
  );
  // The pair only mismatches if the run was killed between writing the key and the certificate.
  expect(found).toEqual([
    [],
    [`${server}.key does not belong to ${server}.crt`],
    [],
    [`${peer}.key does not belong to ${peer}.crt`],
    [],
    [`${gateway}.key does not belong to ${gateway}.crt`],
  ]);
});

test("pki init: removes temporary files of killed runs", async () => {
  const project = await PkiProject.withCertificates(CLUSTER);
  const names = [
    "demo.local/.client-ca.key.0123456789ab.part",
    "demo.local/clients/.operator.key.00112233aabb.part",
  ];
  for (const name of names) project.write(join("pki", name), "half");
  await project.ensure(CLUSTER);
  const left = Object.keys(project.contents()).filter((name) => name.endsWith(".part"));
  expect(left).toEqual([]);
});
