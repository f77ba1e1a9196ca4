/** CA files with which etcd does not start. */
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { expect, test } from "vitest";
import { TestAuthority } from "../support/certificates";
import { CliProject } from "../support/cli";
import { SLOW_MS } from "../support/timeouts";

const NEW_CA = "req -x509 -nodes -subj /CN=other -keyout other.key -newkey ec -pkeyopt ec_paramgen_curve:";

/** Returns PEM blocks that OpenSSL creates, each after the text with which the error names it. */
function foreignBlocks(folder: string): [name: string, block: string][] {
  const openssl = (words: string): string =>
    execFileSync("openssl", words.split(" "), { cwd: folder, encoding: "utf8", stdio: "pipe" });
  const flawed: [string, string][] = [
    ["a negative serial number", openssl(`${NEW_CA}P-256 -set_serial -5`)],
    ["an unsupported curve", openssl(`${NEW_CA}brainpoolP256r1`)],
    ["an unsupported curve", openssl(`${NEW_CA}P-256 -pkeyopt ec_param_enc:explicit`)],
    ["a critical key identifier", openssl(`${NEW_CA}P-256 -addext subjectKeyIdentifier=critical,hash`)],
  ];
  openssl(`${NEW_CA}P-256 -out other.crt`);
  writeFileSync(join(folder, "index.txt"), "");
  writeFileSync(join(folder, "ca.cnf"), "[d]\ndatabase=index.txt\ndefault_md=sha256\ndefault_crl_days=1\n");

  return [
    ['the block "X509 CRL"', openssl("ca -config ca.cnf -name d -gencrl -keyfile other.key -cert other.crt")],
    ['the block "PRIVATE KEY"', readFileSync(join(folder, "other.key"), "utf8")],
    ['the block "TRUSTED CERTIFICATE"', openssl("x509 -in other.crt -trustout -addtrust serverAuth")],
    ...flawed.map(([flaw, block]): [string, string] => [`a certificate with ${flaw}`, block]),
  ];
}

test.each(["own", "managed"])(
  "up, roll and restore: refuse %s CA files with a foreign block before a member stops",
  { timeout: 2 * SLOW_MS },
  async (kind) => {
    const project = await CliProject.create({ members: 1 });
    let caFile = join(project.folder, "pki/e2e.local/peer-ca.crt");
    if (kind === "own") {
      const ca = await TestAuthority.create(join(project.folder, "tls"));
      const files = { caFile: ca.caFile, ...(await ca.issue("own")) };
      await project.define({ members: 1, auth: false, tls: { client: files, peer: files, operator: files } });
      caFile = ca.caFile;
    }
    await project.succeeds("up");
    await project.succeeds("backup", "take");
    const [pids, plain] = [project.pids(), readFileSync(caFile, "utf8")];

    for (const [name, block] of foreignBlocks(project.folder)) {
      writeFileSync(caFile, plain + block);
      // etcdctl reads CA files with the same code as etcd.
      const { stderr: rejection } = spawnSync(project.etcd.etcdctl, [
        "--cacert",
        caFile,
        "--endpoints",
        project.endpoints(1).join(),
        "get",
        "a",
      ]);
      expect(String(rejection), name).toMatch(/^Error: x509: /m);

      for (const command of [["up"], ["roll", "--all"], ["restore"]]) {
        const { code, stderr } = await project.run([...command, "--yes"]);
        expect(stderr, command[0]).toContain(`has ${name} in line ${plain.split("\n").length}`);
        expect(code).toBe(4);
        expect(project.pids()).toEqual(pids);
      }
    }

    // Public CAs have all kinds of keys and extensions.
    writeFileSync(caFile, kind === "own" ? [plain, ...rootCertificates].join("\n") : plain);
    await project.succeeds("roll", "--all", "--yes");
  },
);
