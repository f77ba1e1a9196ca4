/** A lost `pki/`, and copies with retired CAs. The tests share one cluster and run in this order. */
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectRolled,
  expectVoters,
  refuses,
  RESTORE,
  TIMEOUT,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const PAGE = readFileSync("docs/certificates.md", "utf8");
const ROTATE = ["pki", "rotate-ca", "--yes", "--timeout", TIMEOUT];
const DOWNTIME = "--allow-downtime";
const RETIRED = "etcd01 does not trust pki/prod/peer-ca.crt, which is older than its peer certificate";

describe("lost and retired CAs", { timeout: STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();
  let lab: SshLab;

  async function shell(commands: string): Promise<void> {
    const { code, output } = await lab.start(["bash", "-euc", commands]).result;
    expect(code, output).toBe(0);
  }
  const saveFolder = (copy: string) => shell(`cp -a pki/prod ${copy}`);
  const useFolder = (copy: string) => shell(`rm -r pki/prod; cp -a ${copy} pki/prod`);
  const expectData = async () => expect(await etcdctl(lab, "get", "kept"), "lost write").toContain("yes");

  beforeAll(async () => {
    lab = await SshLab.create();
    await lab.define({ auth: true });
    await up(lab);
    await etcdctl(lab, "put", "kept", "yes");
    await lab.succeeds("backup", "take");
    await saveFolder("laptop");
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("pki rotate-ca: starts without an outage, after a lost folder was copied from the machines", async () => {
    await shell("rm -r pki .cdktf-etcd");
    const commands = /^umask 077 && mkdir -p pki\/NAME[^`]*/m.exec(PAGE)![0].replaceAll("NAME", "prod");
    for (const name of THREE) {
      await shell(commands.replaceAll("HOST", `admin@${lab.address(name)}`).replaceAll("MEMBER", name));
    }
    await shell(
      "cd pki/prod; for type in crt key; do cp members/etcd01/server.$type clients/operator.$type; done",
    );

    expect(await up(lab, "--dry-run")).toContain("no changes");
    expectRolled(await lab.succeeds(...ROTATE));
    await saveFolder("step-1");
  });

  test("pki rotate-ca: repeats step 1 after an outdated folder has undone it, and then finishes", async () => {
    await useFolder("laptop");
    expectRolled(await up(lab));
    await useFolder("step-1");
    expect(await lab.succeeds(...ROTATE)).toContain("continuing step 1 of 3");

    for (const step of [2, 3]) {
      expect(await lab.succeeds(...ROTATE)).toContain(`step ${step} of 3 is done`);
      await saveFolder(`step-${step}`);
    }
    await expectData();
  });

  test("up, roll, restore and pki rotate-ca: refuse retired CAs, even with --allow-downtime", async () => {
    await useFolder("laptop");
    const withDowntime = [UP, ["roll", "--all", "--yes"], ROTATE].map((args) => [...args, DOWNTIME]);
    for (const args of [UP, RESTORE, ...withDowntime]) {
      const output = await refuses(lab, args);
      expect(output).toContain(RETIRED);
      expect(output).not.toContain("all clients will need new certificates");
    }
    await shell("diff -r laptop pki/prod");

    for (const copy of ["step-1", "step-2"]) {
      await useFolder(copy);
      expect(await refuses(lab, [...UP, DOWNTIME])).toContain("etcd01 no longer trusts the old CA");
    }
  });

  test("up and restore: refuse retired CAs for stopped members, even without data, until the folder is copied", async () => {
    await useFolder("laptop");
    await lab.succeeds("down", "--yes");
    expect(await refuses(lab, [...UP, DOWNTIME])).toContain(
      "copy pki/prod from the computer that last deployed",
    );

    for (const name of THREE) await lab.on(name, "rm -r /var/lib/etcd/data");
    expect(await refuses(lab, RESTORE)).toContain(RETIRED);

    await useFolder("step-3");
    await lab.succeeds(...RESTORE);
    await expectData();
  });

  test("up --allow-downtime: accepts the CAs of pki init, as the refusal advises for a lost folder", async () => {
    await useFolder("laptop");
    expect(await refuses(lab, UP)).toContain('move this copy away, and see "Restore a lost folder"');
    await shell("mv pki/prod outdated");
    await lab.succeeds("pki", "init");

    expect(await refuses(lab, UP)).toContain(DOWNTIME);
    expect(await up(lab, DOWNTIME)).toContain("all clients will need new certificates");
    await expectData();
  });

  test("up: needs the CA keys to replace a machine, but not to remove one", async () => {
    const two = ["etcd01", "etcd02"];
    await shell("rm pki/prod/*-ca.key");
    await lab.machine("etcd03").cutPower();
    await lab.add("spare");
    await lab.define({ members: [...two, { name: "etcd03", address: lab.address("spare") }] });
    expect(await refuses(lab, UP, two)).toContain("peer-ca.key");

    await lab.define({ members: two });
    await up(lab);
    await expectVoters(lab, two);
  });
});
