/** CA files with which etcd does not start. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestAuthority } from "../support/certificates";
import { CliProject } from "../support/cli";
import { SLOW_MS } from "../support/timeouts";

const NEW_CA = "req -x509 -newkey rsa:2048 -nodes -subj /CN=other -keyout other.key";

/** Returns PEM blocks that OpenSSL creates, by the text with which the error names them. */
function foreignBlocks(folder: string): Record<string, string> {
  const openssl = (words: string): string =>
    execFileSync("openssl", words.split(" "), { cwd: folder, encoding: "utf8", stdio: "pipe" });
  const negative = openssl(`${NEW_CA} -set_serial -5`);
  openssl(`${NEW_CA} -out other.crt`);
  writeFileSync(join(folder, "index.txt"), "");
  writeFileSync(join(folder, "ca.cnf"), "[d]\ndatabase=index.txt\ndefault_md=sha256\ndefault_crl_days=1\n");

  return {
    'the block "X509 CRL"': openssl("ca -config ca.cnf -name d -gencrl -keyfile other.key -cert other.crt"),
    'the block "PRIVATE KEY"': readFileSync(join(folder, "other.key"), "utf8"),
    'the block "TRUSTED CERTIFICATE"': openssl("x509 -in other.crt -trustout -addtrust serverAuth"),
    "a certificate with a negative serial number": negative,
  };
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
      await project.define({ members: 1, tls: { client: files, peer: files, operator: files } });
      caFile = ca.caFile;
    }
    await project.succeeds("up");
    await project.succeeds("backup", "take");
    const [pids, plain] = [project.pids(), readFileSync(caFile, "utf8")];

    for (const [name, block] of Object.entries(foreignBlocks(project.folder))) {
      writeFileSync(caFile, plain + block);
      for (const command of [["up"], ["roll", "--all"], ["restore"]]) {
        const { code, stderr } = await project.run([...command, "--yes"]);
        expect(stderr, command[0]).toContain(`has ${name} in line ${plain.split("\n").length}`);
        expect(code).toBe(4);
        expect(project.pids()).toEqual(pids);
      }
    }

    writeFileSync(caFile, plain);
    await project.succeeds("roll", "--all", "--yes");
  },
);
