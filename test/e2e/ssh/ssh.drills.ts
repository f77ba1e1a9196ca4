/** Interrupted changes and replaced machines. The tests share one cluster and run in this order. */
import { readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectSetting,
  expectVoters,
  interrupt,
  problemRow,
  refuses,
  TIMEOUT,
  underLoad,
  unitProperty,
  up,
  UP,
  voters,
  type Interruption,
} from "../../support/lab/ssh/expectations";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { daysFromNow, withLifetime } from "../../support/pki-project";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const FIVE = [...THREE, "etcd04", "etcd05"];
const MOVED = ["etcd01", "etcd02", "etcd04"];

describe("changes over SSH", { timeout: STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();
  let lab: SshLab;
  beforeAll(async () => {
    lab = await SshLab.create();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("up: completes a first deploy after Ctrl-C during the installation, and a power cut at the start", async () => {
    await interrupt(lab, UP, "installing etcd", "Ctrl-C");
    await interrupt(lab, UP, "starting", "a power cut");
    await up(lab);
    await expectVoters(lab, THREE);
    expect(await up(lab)).toContain("no changes");
  });

  test.each<[Interruption, string, number]>([
    ["a lost connection", "restarting", 20_004],
    ["a power cut", "restarting", 20_005],
  ])("up: completes after %s at the step %j", async (by, step, snapshotCount) => {
    const before = await voters(lab);
    await lab.define({ settings: { snapshotCount } });
    await underLoad(lab, async () => {
      await interrupt(lab, UP, step, by);
      await up(lab);
    });
    await expectSetting(lab, `ETCD_SNAPSHOT_COUNT=${snapshotCount}`);
    expect(await voters(lab)).toEqual(before);
  });

  test("up: completes 3 → 5 → 3 after it was killed halfway", async () => {
    const before = await voters(lab);
    await lab.add("etcd04", "etcd05");
    await underLoad(lab, async () => {
      for (const [members, step] of [
        [FIVE, "started"],
        [THREE, "removed from the member list"],
      ] as const) {
        await lab.define({ members });
        await interrupt(lab, UP, step, "SIGKILL");
        await up(lab);
        await expectVoters(lab, members);
      }
    });
    expect(await voters(lab)).toEqual(before);
    for (const name of ["etcd04", "etcd05"])
      expect(await unitProperty(lab, name, "ActiveState"), name).not.toMatch(/^activ/);
  });

  test("up: uses an empty machine at the same address after its host key was accepted", async () => {
    await underLoad(lab, async () => {
      await lab.replace("etcd02");
      expect(await refuses(lab, UP)).toMatch(problemRow("etcd02", "host key"));
      await lab.acceptHostKey("etcd02");
      expect(await up(lab)).toMatch(/etcd02: promoted to a voting member[^]*old machine of etcd02/);
    });
    await expectVoters(lab, THREE);
  });

  test("defrag: shrinks the database of each member", async () => {
    for (let count = 0; count < 5; count += 1) await etcdctl(lab, "put", "large", "x".repeat(100_000));
    const { header } = JSON.parse(await etcdctl(lab, "del", "large", "--write-out=json")) as {
      header: { revision: number };
    };
    await etcdctl(lab, "compact", "--physical", String(header.revision));
    const output = await underLoad(lab, async (load) => {
      // etcd counts the pages as free only after later commits.
      await load.acknowledgedAfter(Date.now(), 20);
      return lab.succeeds("defrag", "--timeout", TIMEOUT);
    });
    for (const name of THREE) expect(output).toMatch(new RegExp(`${name}: .* → `));
  });

  const expired = { notBefore: daysFromNow(-10), notAfter: daysFromNow(-2) };
  const pki = (file: string): string => join(dirname(lab.tls.caFile), file);
  const read = (file: string): Promise<string> => readFile(pki(file), "utf8");
  const install = async (name: string, file: string, text: string, copy: string): Promise<void> => {
    await writeFile(pki(copy), text);
    await lab.on(name, 'printf %s "$2" > "/etc/etcd/tls/$1"', file, text);
  };
  /** Restarts the members, and runs the commands that `verify` then names. */
  const followAdvice = async (says: RegExp): Promise<void> => {
    for (const name of THREE)
      await lab.on(name, "systemctl kill -s KILL etcd; systemctl restart --no-block etcd");
    const verify = async () => (await lab.run("verify")).output.replaceAll(/\s+/g, " ");
    await expect.poll(verify, { timeout: 120_000 }).toMatch(says);
    for (const command of new Set((await verify()).match(/(?<=`cdktf-etcd )(?:pki r|up)[^`]*/g)))
      await lab.succeeds(
        ...command.split(" "),
        ...(command.startsWith("pki renew") ? [] : ["--yes", "--timeout", TIMEOUT]),
      );
    await lab.succeeds("verify");
    expect(await etcdctl(lab, "get", "kept"), "lost write").toContain("yes");
  };

  test("verify: names the command that replaces the CAs", async () => {
    await etcdctl(lab, "put", "kept", "yes");
    for (const ca of ["client-ca", "peer-ca"]) {
      const certificate = await withLifetime(await read(`${ca}.crt`), await read(`${ca}.key`), expired);
      for (const name of THREE) await install(name, `${ca}.crt`, certificate, `${ca}.crt`);
    }
    await followAdvice(/which expired on .*pki rotate-ca/);
  });

  test("up: moves the member of a failed machine to a former member's; its key works until the advised rotation", async () => {
    await lab.define({ members: ["etcd01", "etcd02", { name: "etcd03", address: lab.address("etcd04") }] });
    await lab.write("stolen.crt", await lab.on("etcd03", "cat /etc/etcd/tls/server.crt"));
    await lab.write("stolen.key", await lab.on("etcd03", "cat /etc/etcd/tls/server.key"));
    const output = await underLoad(
      lab,
      () =>
        lab
          .machine("etcd03")
          .cutPower()
          .then(() => up(lab)),
      MOVED,
    );
    await expectVoters(lab, THREE);
    expect(await etcdctl(lab, "member", "list")).not.toContain(lab.address("etcd03"));

    expect(output).toMatch(/old machine of etcd03 .* role root/);
    const steal =
      'etcdctl --cacert "$1" --cert stolen.crt --key stolen.key --endpoints "$2" --dial-timeout 20s --command-timeout 20s get x';
    const useStolenKey = () => lab.shell(steal, lab.tls.caFile, lab.endpoint("etcd01"));
    expect((await useStolenKey()).code).toBe(0);
    const oldCa = await readFile(lab.tls.caFile, "utf8");
    const advice = /wrong hands, run `cdktf-etcd (.*)` three times/.exec(output)![1]!.split(" ");
    for (let step = 0; step < 3; step += 1)
      expect(await underLoad(lab, () => lab.succeeds(...advice, "--yes"), MOVED)).not.toContain(
        "wrong hands",
      );
    expect((await useStolenKey()).code).toBe(1);
    for (const name of MOVED)
      expect(await lab.on(name, "cat /etc/etcd/tls/*.crt")).not.toContain(oldCa.trim());
  });

  test("down --delete-data: completes after SIGKILL", async () => {
    const down = ["down", "--yes", "--delete-data"];
    await interrupt(lab, down, "uninstalled", "SIGKILL");
    await lab.succeeds(...down);
    expect((await lab.fingerprint(MOVED)).filter((line) => line.includes("/etcd"))).toEqual([]);
  });
});
