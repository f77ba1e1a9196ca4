/** The ssh target while a machine is off. Each group has its own machines, so that `-t` can select one. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { DAY_MS } from "../../../lib/common/time";
import { createLeaf } from "../../../lib/pki/make-certificate";
import { STACK } from "../../support/cli";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectSetting,
  expectVoters,
  hourlyBackup,
  refuses,
  RESTORE,
  TIMEOUT,
  underLoad,
  unitProperty,
  up,
  UP,
  voters,
} from "../../support/lab/ssh/expectations";
import { CLI, CLUSTER_NAME, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { HANG_MS, STEP_MS } from "../../support/timeouts";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const WAIT = { timeout: HANG_MS, interval: 200 };
const TWO = ["etcd01", "etcd02"];

let lab: SshLab;

/** Deploys three members, and cuts the power of etcd03. */
function useClusterWithDeadMachine(): void {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
    await up(lab);
    await etcdctl(lab, "put", "colour", "green");
    await lab.machine("etcd03").cutPower();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);
}

/** Runs a command that does what it can, and then fails because of etcd03. @returns its output */
async function withoutEtcd03(...args: readonly string[]): Promise<string> {
  const { code, output } = await lab.run(...args);
  console.log(`$ cdktf-etcd ${args.join(" ")}\n${output}`);
  expect(code, output).toBeGreaterThan(0);
  expect(output).toMatch(/^error: [^]*etcd03 +(is )?not reachable/m);
  expect(output).not.toMatch(STACK);
  return output;
}

const pki = (file: string): Promise<string> => readFile(join(lab.folder, "pki", CLUSTER_NAME, file), "utf8");
const processes = (): Promise<string[]> => Promise.all(TWO.map((name) => unitProperty(lab, name, "MainPID")));
const colour = (): Promise<string> => etcdctl(lab, "get", "colour", "--print-value-only");

describe("one of three is off", OPTIONS, () => {
  useClusterWithDeadMachine();

  test("up: starts a stopped member and its backups, and names the machine", async () => {
    await underLoad(
      lab,
      async () => {
        await lab.on("etcd02", "systemctl disable --now etcd etcd-backup.timer");
        const output = await withoutEtcd03("up", "--timeout", TIMEOUT);
        expect(output).toMatch(/etcd02: started[^]*error: etcd03 is not reachable/);
        expect(output).not.toContain("old machine");
      },
      TWO,
    );
    await hourlyBackup(lab, TWO);
    const logs = await lab.succeeds("logs");
    expect(logs).toMatch(/^warning: etcd03: not reachable/m);
    expect(logs).toMatch(/Z {2}info /);
  });

  test("up: installs renewed certificates, and names the restarts and the new member that have to wait", async () => {
    await lab.add("spare");
    await lab.define({ members: [...THREE, "spare"], settings: { snapshotCount: 20_000 } });
    await lab.succeeds("pki", "renew", ...THREE);
    const before = await processes();
    expect(await withoutEtcd03(...UP, "--dry-run")).toMatch(
      /etcd01: update its certificates[^]*have to wait/,
    );
    const output = await underLoad(lab, () => withoutEtcd03(...UP), TWO);
    expect(output).toMatch(/have to wait:\n.*spare: add.*\n.*restart, snapshotCount[^]*--allow-downtime/);
    expect(await processes()).toEqual(before);
    for (const name of TWO)
      expect(await lab.on(name, "cat /etc/etcd/tls/peer.crt")).toBe(
        (await pki(`members/${name}/peer.crt`)).trim(),
      );
    await lab.define({ members: THREE });
  });

  test("roll, pki rotate-ca and restore: change nothing, and name the way", async () => {
    await withoutEtcd03(...UP);
    const ca = await pki("peer-ca.crt");
    expect(await refuses(lab, ["roll", "--all", "--yes"], TWO)).toContain("--allow-downtime");
    expect(await refuses(lab, ["pki", "rotate-ca", "--yes", "--allow-downtime"], TWO)).toContain(
      "etcd03 is not",
    );
    expect(await pki("peer-ca.crt")).toBe(ca);
    expect(await refuses(lab, RESTORE, TWO)).toMatch(/remove etcd03 from the definition.*restore the others/);
  });

  test("up --allow-downtime: restarts the other two", async () => {
    const output = await underLoad(lab, () => withoutEtcd03(...UP, "--allow-downtime"), TWO);
    expect(output).toContain("the cluster is down during the restart");
    expect(output).not.toContain("have to wait");
    await expectSetting(lab, "ETCD_SNAPSHOT_COUNT=20000", TWO);
  });

  test("the machine returns: its member rejoins, and up brings it up to date", async () => {
    const before = await voters(lab);
    await underLoad(lab, async () => {
      await lab.powerOn("etcd03");
      await vi.waitUntil(async () => (await unitProperty(lab, "etcd03", "ActiveState")) === "active", WAIT);
      expect(await up(lab)).not.toMatch(/etcd0[12]: restart|warning: etcd03/);
    });
    expect(await voters(lab)).toEqual(before);
    await expectSetting(lab, "ETCD_SNAPSHOT_COUNT=20000");
  });

  test("etcd.service: starts etcd again after SIGTERM", async () => {
    const pid = await unitProperty(lab, "etcd03", "MainPID");
    await lab.on("etcd03", 'kill "$1"', pid);
    await vi.waitUntil(async () => ![pid, "0"].includes(await unitProperty(lab, "etcd03", "MainPID")), WAIT);
    await lab.succeeds("verify", "--wait", TIMEOUT);
  });

  test("up: names restore if the others have no quorum", async () => {
    await lab.succeeds("backup", "take");
    for (const name of THREE.slice(1)) await lab.machine(name).cutPower();
    await lab.define({ members: ["etcd01"] });
    expect(await refuses(lab, UP, ["etcd01"])).toMatch(
      /backup take --without-quorum[^]*to restore the latest backup/,
    );
    expect(await lab.succeeds("backup", "take", "--without-quorum")).toContain("to restore it, run: ");
    await lab.powerOn("etcd02");
  });

  test("up: removes it, warns about two members, and says how to clean up the machine", async () => {
    await lab.define({ members: TWO });
    const output = await underLoad(lab, () => up(lab), TWO);
    expect(output).toMatch(/warning: .*2 members/);
    expect(output).toContain(`${lab.address("etcd03")}: see docs/ssh.md#clean-up-a-former-machine`);
    await expectVoters(lab, TWO);
  });

  test("the machine returns: its unit stops restarting, and up does not look for it", async () => {
    await underLoad(
      lab,
      async () => {
        await lab.powerOn("etcd03");
        const hasEnded = async (): Promise<boolean> =>
          (await unitProperty(lab, "etcd03", "ExecMainExitTimestampMonotonic")) !== "0" &&
          ["inactive", "failed"].includes(await unitProperty(lab, "etcd03", "ActiveState"));
        // etcd's exit code varies, so one start proves little.
        for (let start = 0; start < 8; start += 1) {
          await lab.on("etcd03", "systemctl start etcd || :");
          await vi.waitUntil(hasEnded, WAIT);
        }
        expect(await lab.on("etcd03", "journalctl -b -u etcd")).not.toContain("Scheduled restart job");
        expect(await up(lab)).not.toContain("etcd03");
      },
      TWO,
    );
  });

  test("the commands in docs/ssh.md: remove the keys and keep the data, and the machine can join again", async () => {
    const page = await readFile("docs/ssh.md", "utf8");
    const [, commands = ""] = /# Clean up a former machine[^]*?```sh\n([^]*?)```/.exec(page)!;
    await lab.on("etcd03", 'runuser -u admin -- bash -ec "$1"', commands);
    expect(await lab.on("etcd03", "find /etc /usr/local -path '*etcd*' ! -type d ! -name created-user")).toBe(
      "",
    );
    expect(await lab.on("etcd03", "grep -Rls 'PRIVATE KEY' /etc/etcd || :")).toBe("");
    expect(await lab.on("etcd03", "ls /var/lib/etcd/old-data-*/member")).toContain("wal");
    await lab.define({ members: THREE });
    await underLoad(lab, () => up(lab));
    await expectVoters(lab, THREE);
  });

  /** Replaces the certificates in `pki/` and on the running machines. */
  async function expireCertificates(): Promise<void> {
    const validity = {
      notBefore: new Date(Date.now() - 366 * DAY_MS),
      notAfter: new Date(Date.now() - DAY_MS),
    };
    for (const [purpose, plane] of [
      ["server", "client"],
      ["peer", "peer"],
    ] as const) {
      const signer = {
        certificate: new X509Certificate(await pki(`${plane}-ca.crt`)),
        key: createPrivateKey(await pki(`${plane}-ca.key`)),
      };
      for (const owner of THREE) {
        const plan = {
          certFile: "",
          keyFile: "",
          purpose,
          plane,
          owner,
          hasCommonName: true,
          names: [lab.address(owner)],
        };
        const { certificate, key } = await createLeaf(plan, validity, signer);
        for (const [file, text] of Object.entries({
          [`${purpose}.crt`]: certificate,
          [`${purpose}.key`]: key,
        })) {
          await lab.write(`pki/${CLUSTER_NAME}/members/${owner}/${file}`, text);
          if (TWO.includes(owner)) await lab.on(owner, 'printf %s "$2" >"/etc/etcd/tls/$1"', file, text);
        }
      }
    }
  }

  test("up: ends the outage of expired certificates in one run, and moves the dead member to a spare", async () => {
    await lab.machine("etcd03").cutPower();
    await lab.define({ members: [...TWO, { name: "etcd03", address: lab.address("spare") }] });
    const outage = async (): Promise<void> => {
      await expireCertificates();
      // Open connections do not check certificates again.
      for (const name of TWO)
        await lab.on(name, "systemctl kill -s KILL etcd; systemctl restart --no-block etcd");
      for (const name of TWO)
        await vi.waitUntil(async () => /expired/.test(await lab.on(name, "journalctl -u etcd -n 50")), WAIT);
      const before = await processes();
      expect(await refuses(lab, ["up"], TWO)).toContain("--yes");
      await up(lab);
      expect(await processes()).toEqual(before);
    };
    await underLoad(lab, outage, [...TWO, "spare"]);
    await expectVoters(lab, THREE);
    expect(await colour()).toBe("green\n");
  });
});

describe("a machine dies during a change", OPTIONS, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
    await up(lab);
    await etcdctl(lab, "put", "colour", "green");
    await lab.succeeds("backup", "take");
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("up: does not advise a restore if only SSH fails on two machines", async () => {
    for (const name of THREE.slice(1)) await lab.firewall(name, "tcp dport 22 reject with tcp reset");
    const output = await refuses(lab, UP);
    expect(output).toMatch(/etcd03 is not reachable: Connection refused\nthe cluster has a leader/);
    expect(output).not.toContain("restore");
    for (const name of THREE.slice(1)) await lab.firewall(name);
  });

  test("up: names the command that gives a returned machine the new client port", async () => {
    await lab.machine("etcd03").cutPower();
    await lab.define({ keys: { clientPort: 12_379 } });
    await withoutEtcd03("down", "--yes");
    await withoutEtcd03(...UP);
    await lab.powerOn("etcd03");
    await lab.on("etcd03", "systemctl start etcd");
    expect((await lab.shell(/`(ssh .*)`/.exec(await refuses(lab, UP))![1]!)).code).toBe(0);
    await up(lab);
  });

  test("restore: starts over without the member, whose old data does not join later", async () => {
    await etcdctl(lab, "put", "colour", "red");
    // Holds etcd03 between its stop and the switch of its data.
    const hold =
      "while systemctl is-active -q etcd; do sleep 0.02; done; flock /run/cdktf-etcd.change sleep infinity";
    await lab.on("etcd03", 'systemd-run sh -c "$1"', hold);
    const running = lab.start([...CLI, ...RESTORE]);
    await vi.waitUntil(
      async () => (await lab.on("etcd01", "cat /etc/etcd/*.json")).includes("switching"),
      WAIT,
    );
    await lab.machine("etcd03").cutPower();
    await running.result;
    await lab.define({ members: TWO });
    expect(await lab.succeeds(...RESTORE)).not.toContain("continuing");
    await expectVoters(lab, TWO);
    await lab.powerOn("etcd03");
    await lab.define({ members: THREE });
    await up(lab);
    await expectVoters(lab, THREE);
    expect(await colour()).toBe("green\n");
  });

  test("pki rotate-ca: works after the member was removed from the definition, with --allow-downtime", async () => {
    await lab.machine("etcd03").cutPower();
    const rotate = ["pki", "rotate-ca", "--yes", "--timeout", TIMEOUT];
    const ca = await pki("peer-ca.crt");
    expect(await refuses(lab, rotate, TWO)).toContain("remove etcd03 from the definition");
    await lab.define({ members: TWO });
    expect(await refuses(lab, rotate, TWO)).toContain("--allow-downtime");
    expect(await pki("peer-ca.crt")).toBe(ca);
    await lab.succeeds(...rotate, "--allow-downtime");
    expect(await colour(), "lost write").toBe("green\n");
    await expectVoters(lab, TWO);
  });
});
