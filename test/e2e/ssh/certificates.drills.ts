/** Extra names, and a colleague's old copy of `pki/`. The tests share one cluster and run in this order. */
import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parseCluster } from "../../../lib/cluster/define";
import { packageRoot } from "../../../lib/common/package-root";
import { ensurePki } from "../../../lib/pki/issue";
import { labProblem } from "../../support/lab/image/requirements";
import { refuses, RESTORE, TIMEOUT, underLoad, up, UP } from "../../support/lab/ssh/expectations";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { daysFromNow } from "../../support/pki-project";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const OUT_OF_DATE = "pki/prod is out of date";
const ROTATE = ["pki", "rotate-ca", "--yes", "--timeout", TIMEOUT];

describe("certificates", { timeout: STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();
  let lab: SshLab;
  const read = (file: string): Promise<string> => readFile(join(lab.folder, file), "utf8");
  const cluster = async () => parseCluster(await read("cluster.yaml"));

  async function shell(commands: string, ...args: readonly string[]): Promise<void> {
    const { code, output } = await lab.shell(commands, ...args);
    expect(code, output).toBe(0);
  }
  const saveFolder = (copy: string) => shell('rm -rf "$1"; cp -a pki/prod "$1"', copy);
  const useFolder = (copy: string) => shell('rm -r pki/prod; cp -a "$1" pki/prod', copy);
  const installed = (name: string) => lab.on(name, "cat /etc/etcd/tls/server.crt");

  beforeAll(async () => {
    lab = await SshLab.create();
    await ensurePki(await cluster(), { projectDir: lab.folder, now: daysFromNow(-300) });
    await saveFolder("last-year");
    await up(lab);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("up: refuses last year's folder, and accepts it after the renewal that it names", async () => {
    await lab.succeeds("backup", "take");
    await underLoad(lab, async () => {
      await lab.succeeds("pki", "renew", "--all");
      await up(lab);
      await useFolder("last-year");
      expect(await refuses(lab, RESTORE)).toContain(OUT_OF_DATE);
      const output = await refuses(lab, UP);
      expect(output).toContain(OUT_OF_DATE);
      await lab.succeeds(.../`cdktf-etcd (pki renew[^`]*)`/.exec(output)![1]!.split(" "));
      expect(await up(lab)).toContain("etcd03: updated its certificates without a restart");
    });
  });

  test("up: starts a member without the CA keys, after the files were copied as documented", async () => {
    await saveFolder("current");
    await useFolder("last-year");
    await shell("rm pki/prod/*-ca.key");
    await underLoad(lab, async () => {
      await lab.on("etcd03", "systemctl stop etcd");
      expect(await refuses(lab, UP)).toContain('see "An outdated folder" in docs/certificates.md');
      const page = await readFile(join(packageRoot(), "docs", "certificates.md"), "utf8");
      const commands = /^umask 077\nssh HOST .*$/m.exec(page)![0].replace("NAME", "prod");
      for (const name of THREE)
        await shell(commands.replace("HOST", `admin@${lab.address(name)}`).replace("MEMBER", name));
      const output = await up(lab);
      expect(output).toContain("etcd03: started");
      expect(output).not.toContain("its certificates");
    });
    await useFolder("current");
  });

  test("up: installs certificates with a shorter tls.lifetime, and with the default after its removal", async () => {
    const daysLeft = async () =>
      (Date.parse(new X509Certificate(await installed("etcd01")).validTo) - Date.now()) / 86_400_000;
    await underLoad(lab, async () => {
      await lab.define({ tls: { lifetime: "60d" } });
      await up(lab);
      expect(await daysLeft()).toBeCloseTo(60, 0);
      await lab.define({ tls: undefined });
      await up(lab);
      expect(await daysLeft()).toBeCloseTo(1825, 0);
    });
  });

  test("up: adds and removes extra names without a restart", async () => {
    const names = async () => new X509Certificate(await installed("etcd03")).subjectAltName;
    await underLoad(lab, async () => {
      await lab.define({ tls: { extraNames: ["etcd.example.com", "fd00::100"] } });
      expect(await up(lab)).not.toContain("restarting");
      expect(await names()).toContain("DNS:etcd.example.com, IP Address:FD00:0:0:0:0:0:0:100");
      await lab.define({ tls: { extraNames: [] } });
      expect(await up(lab)).not.toContain("restarting");
      expect(await names()).not.toContain("etcd.example.com");
    });
  });

  test("pki rotate-ca: installs certificates of the next CA, and up refuses the earlier folders", async () => {
    await underLoad(lab, async () => {
      await lab.succeeds(...ROTATE);
      await saveFolder("step-1");
      await lab.succeeds(...ROTATE);
      await saveFolder("step-2");
      for (const copy of ["current", "step-1"]) {
        await useFolder(copy);
        expect(await refuses(lab, UP)).toContain("etcd01 has a peer certificate from a newer CA");
      }
      await useFolder("step-2");
      expect(await up(lab)).toContain("no changes");
    });
  });
});
