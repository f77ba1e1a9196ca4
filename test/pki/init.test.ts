import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { KeyPairFiles } from "../../lib/cluster/pki-layout";
import { DAY_MS } from "../../lib/common/time";
import type { PkiStep } from "../../lib/pki/issue";
import { rotateCas } from "../../lib/pki/rotate";
import { TestAuthority } from "../support/certificates";
import { daysFromNow, onAws, onLocal, PkiProject } from "../support/pki-project";
import { killedBefore } from "./support/killed-before";

const ONE = { members: 1 } as const;

const told = (steps: readonly PkiStep[]): string[] =>
  steps.map(({ kind, certFile }) => `${kind} ${certFile.replace("pki/demo.local/", "")}`);
const kinds = (steps: readonly PkiStep[]) => [...new Set(steps.map(({ kind }) => kind))];

describe("pki init: the first run", () => {
  test("creates keys with mode 0600 for any umask, and a .gitignore", async () => {
    const before = process.umask(0);
    try {
      const project = await PkiProject.withCertificates(onLocal(ONE));
      expect(Object.keys(project.contents())).toHaveLength(13);
      for (const file of Object.keys(project.contents()))
        expect(project.mode(`pki/${file}`), file).toBe(file.endsWith(".key") ? "600" : "644");
      for (const folder of [
        "pki",
        "pki/demo.local",
        "pki/demo.local/members/etcd-0",
        "pki/demo.local/clients",
      ])
        expect(project.mode(folder), folder).toBe("700");

      execFileSync("git", ["init", "--quiet"], { cwd: project.folder });
      const status = ["status", "--short", "--untracked-files=all"];
      expect(execFileSync("git", status, { cwd: project.folder, encoding: "utf8" })).toBe("");
    } finally {
      process.umask(before);
    }
  });

  test("creates CAs for ten years and other certificates for one, backdated by an hour", async () => {
    const begin = Date.now();
    const project = await PkiProject.withCertificates();
    const { clientCa, peerCa, server, peer, client } = project.layout;
    const all = [clientCa, peerCa, server("etcd-0"), peer("etcd-0"), server("etcd-1"), client("operator")];
    const certificates = all.map((files) => project.certificate(files));
    const days = certificates.map(({ validFrom, validTo }) => {
      expect(Date.parse(validFrom)).toBeGreaterThan(begin - 3_602_000);
      expect(Date.parse(validFrom)).toBeLessThan(Date.now() - 3_598_000);
      return Math.round((Date.parse(validTo) - Date.parse(validFrom)) / DAY_MS);
    });
    expect(days).toEqual([3650, 3650, 1825, 1825, 1825, 1825]);
    const keys = certificates.map(({ publicKey }) => publicKey.export({ type: "spki", format: "pem" }));
    expect(new Set(keys).size).toBe(all.length);
    expect(new Set(certificates.map(({ serialNumber }) => serialNumber)).size).toBe(all.length);
  });

  test("can be aborted between two certificates and completed by the next run", async () => {
    const project = PkiProject.create();
    const controller = new AbortController();
    const onStep = ({ certFile }: PkiStep) => certFile.includes("etcd-1") && controller.abort();
    await expect(project.ensure(onLocal(), { signal: controller.signal, onStep })).rejects.toThrow(/abort/i);
    const steps = told(await project.ensure());
    expect(steps.filter((step) => step.startsWith("kept"))).toHaveLength(6);
    expect(steps.filter((step) => step.startsWith("created"))).toHaveLength(6);
    expect(project.issues()).toEqual([]);
  });
});

test("pki init: leaves out member names that are invalid in DNS, because Go rejects such certificates", async () => {
  const names = ["node_a", "node.b", "node-c.", "node..d"];
  const project = await PkiProject.withCertificates(
    onLocal({ members: [...names, "e"].map((name) => ({ name })) }),
  );
  expect(names.map((name) => project.certificate(project.layout.server(name)).subjectAltName)).toEqual([
    "IP Address:127.0.0.1, DNS:localhost, DNS:node_a",
    "IP Address:127.0.0.1, DNS:localhost, DNS:node.b",
    "IP Address:127.0.0.1, DNS:localhost",
    "IP Address:127.0.0.1, DNS:localhost",
  ]);
});

describe("pki init: a later run", () => {
  test("keeps existing certificates and adds those of new members", async () => {
    const project = await PkiProject.withCertificates(onLocal(ONE));
    const before = project.contents();
    expect(kinds(await project.ensure(onLocal(ONE)))).toEqual(["kept"]);
    expect(project.contents()).toEqual(before);
    const steps = told(await project.ensure(onLocal({ members: 3 })));
    expect(steps.filter((step) => !step.startsWith("kept"))).toEqual([
      "created members/etcd-1/server.crt",
      "created members/etcd-1/peer.crt",
      "created members/etcd-1/gateway.crt",
      "created members/etcd-2/server.crt",
      "created members/etcd-2/peer.crt",
      "created members/etcd-2/gateway.crt",
    ]);
  });

  test("reissues certificates that lack a new address", async () => {
    const project = await PkiProject.withCertificates(onAws(ONE));
    const moved = onAws({ members: [{ name: "etcd-0", address: "10.40.0.11" }] });
    const steps = await project.ensure(moved);
    expect(told(steps).filter((step) => !step.startsWith("kept"))).toEqual([
      "reissued pki/demo/members/etcd-0/server.crt",
      "reissued pki/demo/members/etcd-0/peer.crt",
    ]);
    expect(steps[2]?.reason).toContain("not for 10.40.0.11");
    expect(kinds(await project.ensure(moved))).toEqual(["kept"]);
  });

  test("issues certificates that expire no later than their CA", async () => {
    const project = PkiProject.create();
    await project.ensure(onLocal(ONE), { now: daysFromNow(100 - 3650) });
    await project.ensure(onLocal(ONE));
    const end = (files: KeyPairFiles): string => project.certificate(files).validTo;
    expect(end(project.layout.server("etcd-0"))).toBe(end(project.layout.clientCa));
  });
});

describe("pki init: the record of the deployment on AWS", () => {
  const RECORD = "pki/demo/deployment";
  const DEV = { ...onAws({ ...ONE, aws: { region: "eu-west-1" } }), stackName: "dev" };
  const PROD = { ...onAws(ONE), stackName: "prod" };

  test("is kept by a run for a different deployment, and by a CA rotation", async () => {
    const project = await PkiProject.withCertificates(DEV);
    await project.ensure(PROD);
    for (const step of [1, 2, 3] as const) await rotateCas(PROD, { projectDir: project.folder, step });
    expect(project.read(RECORD)).toBe("eu-west-1 dev\n");
  });

  test("is not added to a folder that already has CAs", async () => {
    const project = await PkiProject.withCertificates(DEV);
    rmSync(project.path(RECORD));
    const before = project.contents();
    await project.ensure(PROD);
    expect(project.contents()).toEqual(before);
  });

  test("names the deployment of the first CA, even after a kill", async () => {
    const owners = new Set<string>();
    // .gitignore, the target, the record, and three renames for the first CA.
    for (let file = 0; file <= 6; file += 1) {
      const project = PkiProject.create();
      await killedBefore(file, () => project.ensure(DEV));
      const owner = "demo/client-ca.key" in project.contents() ? "eu-west-1 dev\n" : "eu-central-1 prod\n";
      await project.ensure(PROD);
      expect(project.read(RECORD)).toBe(owner);
      owners.add(owner);
    }
    expect(owners.size).toBe(2);
  });
});

describe("pki init: the key of a CA", () => {
  test("is only needed to sign certificates", async () => {
    const project = await PkiProject.withCertificates(onLocal(ONE));
    mkdirSync(project.path("safe"));
    for (const name of ["client-ca.key", "peer-ca.key"])
      renameSync(project.path(`pki/demo.local/${name}`), project.path(`safe/${name}`));
    expect(project.issues(onLocal(ONE))).toEqual([]);
    expect(kinds(await project.ensure(onLocal(ONE)))).toEqual(["kept"]);

    rmSync(project.path("pki/demo.local/members/etcd-0/peer.crt"));
    const before = project.contents();
    await expect(project.ensure(onLocal(ONE))).rejects.toThrow(
      "pki/demo.local/peer-ca.key does not exist, but is needed to sign pki/demo.local/members/etcd-0/peer.crt (does not exist)",
    );
    expect(project.contents()).toEqual(before);

    // For example, a key on a USB drive.
    symlinkSync(project.path("safe/peer-ca.key"), project.path("pki/demo.local/peer-ca.key"));
    expect(told(await project.ensure(onLocal(ONE)))).toContain("reissued members/etcd-0/peer.crt");
  });

  test("can be replaced gradually while members trust both CAs", async () => {
    const project = await PkiProject.withCertificates(onLocal(ONE));
    const { clientCa, server, client } = project.layout;
    const { caFile } = await TestAuthority.create(project.path("next"));
    const next = project.read("next/ca.crt");
    expect(caFile).toBe(project.path("next/ca.crt"));
    project.write(clientCa.certFile, `${project.read(clientCa.certFile)}${next}`);
    expect(kinds(await project.ensure(onLocal(ONE)))).toEqual(["kept"]);

    cpSync(project.path("next/ca.key"), project.path(clientCa.keyFile));
    rmSync(project.path(server("etcd-0").certFile));
    await project.ensure(onLocal(ONE));
    expect(project.certificate(server("etcd-0")).issuer).toBe("CN=test CA");
    expect(project.certificate(client("operator")).issuer).toContain("etcd client CA of demo");
    expect(project.issues(onLocal(ONE))).toEqual([]);

    project.write(clientCa.certFile, next);
    expect(project.issues(onLocal(ONE))).toEqual([
      'pki/demo.local/members/etcd-0/gateway.crt is signed by "etcd client CA of demo", not by the CA in pki/demo.local/client-ca.crt',
      'pki/demo.local/clients/operator.crt is signed by "etcd client CA of demo", not by the CA in pki/demo.local/client-ca.crt',
    ]);
  });
});
