/** `maintain` on booted machines. The tests share one cluster and run in this order. */
import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parseCluster } from "../../../lib/cluster/define";
import { ensurePki, renewCertificates } from "../../../lib/pki/issue";
import { endGroup } from "../../support/captured-program";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  hourlyBackup,
  printed,
  problemRow,
  refuses,
  RESTORE,
  underLoad,
  unitProperty,
  up,
} from "../../support/lab/ssh/expectations";
import { noSudo } from "../../support/lab/ssh/faults";
import { CLI, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { daysFromNow } from "../../support/pki-project";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { Checkout } from "../../support/team-checkout";
import { STEP_MS } from "../../support/timeouts";
import { advisedRestore } from "./support/restore";

describe("maintain", { timeout: STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();
  let lab: SshLab;
  const installed = async (machine: string, purpose = "server") =>
    new X509Certificate(await lab.on(machine, `cat /etc/etcd/tls/${purpose}.crt`));
  const cluster = async () => parseCluster(await readFile(join(lab.folder, "cluster.yaml"), "utf8"));
  const pids = () => Promise.all(THREE.map((name) => unitProperty(lab, name, "MainPID")));

  async function shell(commands: string): Promise<void> {
    const { code, output } = await lab.shell(commands);
    expect(code, output).toBe(0);
  }

  /** Gives `pki/` and the machines certificates that expire in 20 days, or in this number of days. */
  async function makeDue(days = 20): Promise<void> {
    await renewCertificates(
      await cluster(),
      { all: true },
      { projectDir: lab.folder, now: daysFromNow(days - 1825) },
    );
    for (const name of THREE)
      for (const file of ["server.crt", "server.key", "peer.crt", "peer.key", "gateway.crt", "gateway.key"]) {
        const content = await readFile(join(lab.folder, "pki/prod/members", name, file), "utf8");
        await lab.on(name, 'printf %s "$2" >"/etc/etcd/tls/$1"', file, content);
      }
  }

  async function fails(): Promise<string> {
    const { code, output } = await lab.run("maintain");
    console.log(output);
    expect(code, output).toBe(1);
    return output;
  }

  beforeAll(async () => {
    lab = await SshLab.create();
    // The CAs must be older than the certificates of `makeDue`.
    await ensurePki(await cluster(), { projectDir: lab.folder, now: daysFromNow(-35 - 1825) });
    await renewCertificates(
      await cluster(),
      { all: true },
      { projectDir: lab.folder, now: daysFromNow(15 - 1825) },
    );
    await up(lab);
    await hourlyBackup(lab);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("maintain: renews the certificates of the deployed members, and applies no edit", async () => {
    await shell("cp -a pki/prod last-year");
    const [before, { subjectAltName }] = [await pids(), await installed("etcd01")];
    await lab.define({
      members: [{ name: "renamed", address: lab.address("etcd01") }, "etcd02"],
      tls: { extraNames: ["new.example.com"], lifetime: "12m" },
      settings: { quotaBackendBytes: "3GiB" },
    });
    const { output } = await underLoad(lab, () => lab.run("maintain"));
    console.log(output);
    expect(output).toMatch(
      /ok +renewed 10 certificates in pki\/prod, installed on etcd01, etcd02 and etcd03/,
    );
    expect(await installed("etcd01")).toMatchObject({ subject: "CN=etcd01", subjectAltName });
    expect(await pids()).toEqual(before);
    await lab.define({ members: THREE, tls: undefined, settings: {} });
    expect(await lab.succeeds("maintain")).toMatch(/none is due[^]*backup drill +ok/);
    expect(await up(lab)).toContain("no changes");
  });

  test("maintain: names PATH and a mirror if it cannot download etcd, and does not use Debian's package", async () => {
    const withoutEtcd = (...args: string[]) =>
      lab.start([
        "env",
        `PATH=${lab.folder}/ssh/bin:/usr/bin`,
        `CDKTF_ETCD_CACHE_DIR=${lab.folder}/empty`,
        ...CLI,
        ...args,
      ]).result;
    await shell("sed -i.good 's|downloadBaseUrl: .*|downloadBaseUrl: http://127.0.0.1:9|' cluster.yaml");
    const { output } = await withoutEtcd("maintain");
    console.log(output);
    expect(output).toMatch(
      /backup drill +failed[^]*install etcd and etcdutl \S+ in PATH or set etcd.downloadBaseUrl/,
    );
    expect(output).not.toMatch(/package|etcd\.release|local\.etcdPath|^PATH: /m);
    expect((await withoutEtcd("backup", "take")).output).toContain("- package: ");
    expect(await lab.succeeds("maintain")).toMatch(/backup drill +ok/);
    await shell("mv cluster.yaml.good cluster.yaml");
    expect((await withoutEtcd("maintain")).output).toMatch(/backup drill +ok/);
    expect(await withoutEtcd("backup", "take")).toMatchObject({ code: 0, stderr: "" });
  });

  test("verify: leaves the table of unusable machines to `backup`, instead of printing it as a paragraph", async () => {
    for (const name of THREE) await noSudo.cause(lab, name);
    const [verify, backup] = [await lab.run("verify"), await lab.run("backup")];
    for (const name of THREE) await noSudo.undo(lab, name);
    expect(verify.output).toMatch(/cannot use any machine of this cluster\n +→ Run `cdktf-etcd backup/);
    expect(backup.output).toMatch(/^MACHINE +PROBLEM +FIX$/m);
  });

  test("restore: refuses while etcd cannot enter its folders, until they are opened as advised", async () => {
    const folders = ["/etc/etcd", "/usr/local", "/usr/local/bin", "/var/lib/etcd"];
    // Every 30 s, etcd looks for old files to purge, and exits if it cannot. `refuses` would see that as a change.
    await lab.on("etcd03", "systemctl stop etcd");
    // etcd03 has an older bash.
    await lab.on("etcd03", 'chmod 0700 "$@"', ...folders);
    await lab.on("etcd01", "chgrp etcd /etc/etcd; chmod 0750 /etc/etcd");
    const output = await refuses(lab, RESTORE);
    expect(output).toContain("found 4 problems");
    for (const folder of folders) expect(output).toMatch(problemRow("etcd03", `cannot enter ${folder} `));
    for (const [, command = ""] of output.matchAll(/`(sudo chmod go\+x .*)`/g))
      await lab.on("etcd03", command);
    await lab.succeeds(...RESTORE);
  });

  test("maintain: refuses an outdated pki/, and installs the certificates of the renewal that it names", async () => {
    await shell("rm -r pki/prod; cp -a last-year pki/prod");
    const output = await refuses(lab, ["maintain"]);
    expect(output).toContain("pki/prod is out of date");
    await lab.succeeds(.../`cdktf-etcd (pki renew[^`]*)`/.exec(output)![1]!.split(" "));
    expect(await lab.succeeds("maintain")).toContain("installed on etcd01, etcd02 and etcd03");
  });

  test("maintain: does not install certificates with names that were not deployed", async () => {
    await makeDue();
    await lab.define({ tls: { extraNames: ["new.example.com"] } });
    await lab.succeeds("pki", "init");
    const output = await fails();
    expect(output).toContain("etcd01: its server certificate is due, but pki/prod/members/etcd01/server.crt");
    expect((await installed("etcd01")).subjectAltName).not.toContain("new.example.com");
    await lab.succeeds(.../`cdktf-etcd (up[^`]*)`/.exec(output)![1]!.split(" "), "--yes");
    expect(await lab.succeeds("maintain")).toContain("none is due");
  });

  test("maintain: fails if a member keeps a certificate that is due", async () => {
    await makeDue();
    await lab.on("etcd03", "mv /etc/etcd/cdktf-etcd.json /root");
    expect(await fails()).toContain("the server certificate of etcd03 is valid only until");
    await lab.on("etcd03", "mv /root/cdktf-etcd.json /etc/etcd");
    expect(await lab.succeeds("maintain")).toContain("installed on etcd03");
  });

  test("maintain: renews the others while a machine is dead, starts no member, and catches up later", async () => {
    await makeDue();
    await lab.machine("etcd02").cutPower();
    expect(await fails()).toMatch(
      /installed on etcd01 and etcd03, cannot check or update 1 member\n {2}etcd02: /,
    );
    const output = await fails();
    expect(output).toMatch(/^certificates +failed +cannot check or update 1 member$/m);
    expect(output.match(/cannot read the backups on etcd02/g)).toHaveLength(1);
    await lab.powerOn("etcd02");
    await lab.on("etcd02", "systemctl stop etcd");
    expect(await fails()).toMatch(/certificates +ok +installed on etcd02\n/);
    expect(await unitProperty(lab, "etcd02", "ActiveState")).toBe("inactive");
    await up(lab);
  });

  test("maintain: leaves the cluster alone during a half-done restore, until it is finished as advised", async () => {
    await makeDue();
    const running = lab.start([...CLI, ...(await advisedRestore(lab))]);
    await printed(running, /: moved its data/);
    endGroup(running.child, "SIGINT");
    expect((await running.result).stderr).toMatch(/to continue it, run: cdktf-etcd restore --from/);
    const { serialNumber } = await installed("etcd01");
    const { code, stdout, stderr } = await lab.run("maintain");
    expect({ code, stdout }, stderr).toEqual({ code: 4, stdout: "" });
    expect(await installed("etcd01")).toMatchObject({ serialNumber });
    await lab.succeeds(.../`cdktf-etcd (restore[^`]*)`/.exec(stderr)![1]!.split(" "), "--yes");
    expect(await lab.succeeds("maintain")).toContain("renewed 10 certificates");
  });

  test("examples/team: a second checkout works after a renewal, and a wrong key is reported as outdated", async () => {
    await makeDue();
    const job = await Checkout.first(lab, "prod");
    const other = await job.invite("other", "keys");
    await other.succeeds("team/pki.sh load prod; cp pki/prod/clients/operator.key ~");
    expect(await job.succeeds("cdktf-etcd maintain; team/pki.sh share prod")).toContain("renewed 10");
    await other.succeeds("git pull -q; cdktf-etcd status");
    expect(await other.succeeds("team/pki.sh load prod; cdktf-etcd up --yes")).toContain("no changes");

    const restore = (await advisedRestore(lab)).join(" ");
    for (const change of ["rm", "cp ~/operator.key"]) {
      await other.succeeds(`${change} pki/prod/clients/operator.key`);
      for (const command of ["status", "up --yes", "maintain", "backup take", restore]) {
        const output = await other.fails(`cdktf-etcd ${command}`);
        expect(output, command).toContain("pki/ may be out of date");
        expect(output, command).not.toMatch(/tls\.key|openssl/);
      }
    }
    await other.succeeds("team/pki.sh load prod --force; cdktf-etcd status");
    const plan = await job.fails("cp people/other/operator.key pki/prod/clients; cdktf-etcd up --dry-run");
    expect(plan).toContain("pki/ may be out of date");
    await job.succeeds("team/pki.sh load prod --force");
  });

  test("maintain: repairs a cluster whose certificates have expired", async () => {
    await makeDue(-1);
    expect((await lab.run("status")).output).toContain("expired");
    expect(await lab.succeeds("maintain")).toContain("renewed 10 certificates");
    await etcdctl(lab, "put", "after", "expiry");
  });
});
