/** Checks certificates with openssl. */
import { execFile, execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { pkiLayout, type KeyPairFiles } from "../../lib/cluster/pki-layout";
import { issueCertificates } from "../../lib/pki/issue";
import { onAws, PkiProject, REGION } from "../support/pki-project";

function openssl({ folder }: PkiProject, ...args: string[]): string {
  return execFileSync("openssl", args, { cwd: folder, encoding: "utf8", stdio: "pipe" });
}

/** Result of a strict `openssl verify`: `…: OK`, or the error. */
async function verify(
  { folder }: PkiProject,
  ca: KeyPairFiles,
  leaf: KeyPairFiles,
  ...more: string[]
): Promise<string> {
  const args = ["verify", "-x509_strict", "-check_ss_sig", "-CAfile", ca.certFile, ...more, leaf.certFile];
  try {
    return (await promisify(execFile)("openssl", args, { cwd: folder })).stdout.trim();
  } catch (error) {
    return (error as { stderr: string }).stderr.trim();
  }
}

const DNS = { ...REGION, dns: { domain: "etcd.example.internal" } };
const CLUSTER = onAws({ aws: DNS });
const layout = pkiLayout(CLUSTER);
const MEMBERS = ["etcd-0", "etcd-1", "etcd-2"];

describe("the certificates of a cluster", () => {
  let project: PkiProject;
  beforeAll(async () => {
    project = PkiProject.createKept();
    await project.ensure(CLUSTER);
    await issueCertificates(CLUSTER, { clients: ["my-app"] }, { projectDir: project.folder });
  });
  afterAll(() => project?.dispose());

  test.each(MEMBERS)(
    "of %s pass openssl's strict check for both directions of both planes",
    async (member) => {
      const { clientCa, peerCa, server, peer } = layout;
      for (const [ca, leaf] of [
        [clientCa, server(member)],
        [peerCa, peer(member)],
      ] as const) {
        for (const purpose of ["sslserver", "sslclient"])
          expect(await verify(project, ca, leaf, "-purpose", purpose)).toBe(`${leaf.certFile}: OK`);
      }
    },
  );

  test("of clients are valid for clients, but not for servers", async () => {
    const { clientCa, client } = layout;
    for (const name of ["operator", "my-app"]) {
      const leaf = client(name);
      expect(await verify(project, clientCa, leaf, "-purpose", "sslclient")).toBe(`${leaf.certFile}: OK`);
      expect(await verify(project, clientCa, leaf, "-purpose", "sslserver")).toMatch(/purpose/);
    }
  });

  test("are only valid with their own CA", async () => {
    const { clientCa, peerCa, server, peer, client } = layout;
    expect(await verify(project, peerCa, server("etcd-0"))).not.toContain("OK");
    expect(await verify(project, peerCa, client("operator"))).not.toContain("OK");
    expect(await verify(project, clientCa, peer("etcd-0"))).not.toContain("OK");
  });

  test("are valid for all addresses and names of their member, but not for others", async () => {
    const { clientCa, peerCa, server, peer } = layout;
    const own = [
      ["-verify_ip", "10.40.0.10"],
      ["-verify_ip", "127.0.0.1"],
      ["-verify_hostname", "localhost"],
      ["-verify_hostname", "etcd-0"],
      ["-verify_hostname", "etcd-0.etcd.example.internal"],
      ["-verify_hostname", "etcd.example.internal"],
    ];
    const foreign = [
      ["-verify_ip", "10.40.1.10"],
      ["-verify_hostname", "etcd-1"],
    ];
    for (const [ca, leaf] of [
      [clientCa, server("etcd-0")],
      [peerCa, peer("etcd-0")],
    ] as const) {
      for (const name of own) expect(await verify(project, ca, leaf, ...name), name[1]).toContain(": OK");
      for (const name of foreign)
        expect(await verify(project, ca, leaf, ...name), name[1]).toContain("mismatch");
    }
  });

  test("have the expected fields", () => {
    const { clientCa, peerCa, server, peer, client } = layout;
    const said = (files: KeyPairFiles): string => {
      const { certFile } = files;
      const text = openssl(
        project,
        "x509",
        "-noout",
        "-in",
        certFile,
        "-text",
        "-certopt",
        "no_sigdump,no_pubkey",
      );
      return text
        .replace(/Serial Number:\s+\S+/, "Serial Number: (random)")
        .replace(/(Not Before|Not After ):.*/g, "$1: (then)")
        .replace(/([0-9A-F]{2}:){19}[0-9A-F]{2}/g, "(key id)");
    };
    for (const files of [clientCa, peerCa, server("etcd-1"), peer("etcd-1"), client("my-app")])
      expect(said(files)).toMatchSnapshot(files.certFile);
  });

  test("have unique serial numbers and keys", () => {
    const { clientCa, peerCa, server, peer, client } = layout;
    const all = [clientCa, peerCa, client("operator"), client("my-app")]
      .concat(MEMBERS.flatMap((name) => [server(name), peer(name)]))
      .map((files) => project.certificate(files));
    for (const field of ["serialNumber", "fingerprint256"] as const)
      expect(new Set(all.map((one) => one[field])).size).toBe(all.length);
    const keys = all.map(({ publicKey }) => publicKey.export({ type: "spki", format: "pem" }));
    expect(new Set(keys).size).toBe(all.length);
    for (const { serialNumber } of all) expect(serialNumber).toMatch(/^[4-7][0-9A-F]{31}$/);
  });
});

test.each([
  ["RSA", ["rsa:2048"]],
  ["EC P-384", ["ec", "-pkeyopt", "ec_paramgen_curve:P-384"]],
])("a CA with an %s key that a person made is kept and signs", async (_kind, algorithm) => {
  const project = PkiProject.create();
  const { clientCa, peerCa, server } = layout;
  mkdirSync(dirname(project.path(clientCa.certFile)), { recursive: true });
  openssl(
    project,
    ...[
      "req",
      "-x509",
      "-newkey",
      ...algorithm,
      "-nodes",
      "-keyout",
      clientCa.keyFile,
      "-out",
      clientCa.certFile,
    ],
    ...["-days", "3650", "-subj", "/O=Example/CN=CA by hand", "-addext", "keyUsage=critical,keyCertSign"],
  );
  const before = project.read(clientCa.certFile);
  const steps = await project.ensure(CLUSTER);
  expect(steps.slice(0, 2).map(({ kind, certFile }) => [kind, certFile])).toEqual([
    ["kept", clientCa.certFile],
    ["created", peerCa.certFile],
  ]);
  expect(project.read(clientCa.certFile)).toBe(before);
  expect(await verify(project, clientCa, server("etcd-0"))).toBe(`${server("etcd-0").certFile}: OK`);
  expect(project.issues(CLUSTER)).toEqual([]);
});
