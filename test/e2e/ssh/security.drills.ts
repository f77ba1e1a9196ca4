/** Hostile members and dangerous leftovers on the ssh target. The tests share one cluster and run in this order. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import {
  distributionCodename,
  readAptSources,
  sourceForSuite,
} from "../../../lib/binaries/debian/apt-sources";
import { PrivateApt } from "../../../lib/binaries/debian/private-apt";
import { MACHINE } from "../../../lib/rendering/machine-layout";
import type { SshRecord } from "../../../lib/targets/ssh/record";
import { SUITE } from "../../support/lab/image/recipe";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectVoters,
  problemRow,
  refuses,
  RESTORE,
  TIMEOUT,
  unitProperty,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const FOLDER = "/var/backups/etcd/prod";

let lab: SshLab;

const colour = async (): Promise<string> =>
  (await etcdctl(lab, "get", "colour", "--print-value-only")).trim();
const login = (name: string): string => `admin@${lab.address(name)}`;

describe("the package etcd-server, and a hostile member", OPTIONS, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  const script = "/var/lib/dpkg/info/etcd-server.postrm";

  async function followAdvice(output: string, name: string): Promise<void> {
    const [, command] = problemRow(`(?:warning: )?${name}`, "etcd-server.*`(.*)`").exec(output) ?? [];
    expect(command, output).toBeDefined();
    await lab.on(name, 'yes | runuser -u admin -- sh -c "$1"', command!);
  }

  test("up: refuses new machines, and its advice keeps the old data", async () => {
    const source = sourceForSuite(await readAptSources(), await distributionCodename(), SUITE)!;
    const apt = await PrivateApt.create(join(lab.folder, "apt"), [source]);
    await apt.update();
    const [file] = await apt.download(["etcd-server"], join(lab.folder, "packages"));
    await lab.on("etcd02", "mkdir /srv/disk /var/lib/etcd; mount --bind /srv/disk /var/lib/etcd");
    for (const name of THREE) {
      await lab.shell(`ssh "$1" 'cat >etcd.deb' <"$2"`, login(name), file!);
      await lab.on(name, "dpkg -i ~admin/etcd.deb; echo old >/var/lib/etcd/file");
    }
    for (const name of ["etcd01", "etcd03"]) await lab.on(name, "apt-get remove -y etcd-server");
    await lab.on("etcd03", "mv /var/lib/etcd /var/lib/aside");
    const output = await refuses(lab, UP);
    expect(output).toMatch(problemRow("etcd03", "`sudo apt purge etcd-server`"));
    for (const name of ["etcd01", "etcd02"]) {
      await followAdvice(output, name);
      expect(await lab.on(name, "cat /var/lib/etcd-old-*/file")).toBe("old");
    }
    await lab.on("etcd03", `mv ${script} /srv/postrm`);
    expect(await up(lab)).not.toContain("etcd-server");
  });

  test("up: warns on a member, and its advice keeps the data through a purge", async () => {
    await etcdctl(lab, "put", "colour", "green");
    await lab.on("etcd03", `mv /srv/postrm ${script}`);
    const output = await up(lab);
    expect(output).not.toContain("apt purge");
    await followAdvice(output, "etcd03");
    expect(await up(lab)).not.toContain("etcd-server");
    await lab.on("etcd03", "systemctl stop etcd; apt-get purge -y etcd-server");
    await lab.reboot("etcd03");
    await lab.succeeds("verify", "--wait", TIMEOUT);
    expect(await up(lab), "lost write").toContain("no changes");
  });

  const take = async (): Promise<string> => /saved (\S+)/.exec(await lab.succeeds("backup", "take"))![1]!;
  const recordOn = async (name: string): Promise<SshRecord> =>
    JSON.parse(await lab.on(name, `cat ${MACHINE.recordFile}`)) as SshRecord;
  const writeRecord = (name: string, record: object): Promise<string> =>
    lab.on(name, `mkdir -p /etc/etcd; printf %s "$1" >${MACHINE.recordFile}`, JSON.stringify(record));
  const newCheckout = (): Promise<unknown> => lab.shell("rm -rf .cdktf-etcd");
  const logins = (): Promise<string> => lab.on("other", "journalctl | grep -c 'Accepted publickey' || true");

  let name: string;
  let file: string;

  test("restore and backup get: refuse valid copies that differ", async () => {
    name = await take();
    file = `${FOLDER}/${name}`;
    await etcdctl(lab, "put", "colour", "forged");
    await etcdctl(lab, "put", "padding", await readFile(lab.tls.caFile, "base64"));
    const forged = `${FOLDER}/${await take()}`;
    // The time in the header of gzip has no checksum, so this copy is complete and has the same length.
    await lab.on("etcd01", 'printf x | dd of="$1" bs=1 seek=4 conv=notrunc', file);
    const differ = /on etcd01 .*, etcd02 .* and etcd03 .* differ/;
    expect(await refuses(lab, ["backup", "get", name, "--to", "copy.db.gz"])).toMatch(differ);
    await lab.on("etcd01", 'cp "$1" "$2"', forged, file);
    expect(await refuses(lab, [...RESTORE, "--from", name])).toMatch(differ);
  });

  test("restore: ignores damaged copies, and uses the chosen one", async () => {
    await lab.on("etcd02", 'truncate --size=-100 "$1"', file);
    await etcdctl(lab, "put", "colour", "red");
    const output = await refuses(lab, [...RESTORE, "--from", name]);
    expect(output).toMatch(/on etcd01 .* and etcd03 .* differ[^]*--machine etcd01 or --machine etcd03/);
    await lab.succeeds(...RESTORE, "--from", name, "--machine", "etcd03");
    expect(await colour()).toBe("green");
    await lab.on("etcd01", 'echo garbage >>"$1"', file);
    expect(await lab.succeeds("backup", "drill", name)).toContain("on etcd01 is damaged");
  });

  test("verify, backup take and up: do not use a machine that one record names", async () => {
    await lab.add("other");
    const record = await recordOn("etcd01");
    const machines = [...record.machines, { name: "other", address: lab.address("other") }];
    await writeRecord("other", { ...record, serial: 999, machines });
    await writeRecord("etcd01", { ...record, serial: 999, machines });
    await newCheckout();
    for (const args of [["verify", "--wait", TIMEOUT], ["backup", "take"], UP])
      expect(await lab.succeeds(...args)).toContain("etcd01: ignoring");
    expect(await logins()).toBe("0");
    expect(await recordOn("etcd01")).toEqual(await recordOn("etcd02"));
  });

  test("up: repairs a record with a forged restore, and does not print its text", async () => {
    const record = await recordOn("etcd01");
    const restore = { ...record.restore!, phase: "switching" };
    for (const change of [{}, { undo: "x; evil", backup: { ...restore.backup, member: "x; evil" } }]) {
      await writeRecord("etcd01", { ...record, serial: 999, restore: { ...restore, ...change } });
      expect(await up(lab)).not.toContain("evil");
    }
    await writeRecord("etcd01", { ...record, name: "x; evil" });
    const output = await refuses(lab, UP);
    expect(output).toMatch(problemRow("etcd01", "is invalid.*another member"));
    expect(output).not.toContain("evil");
    await writeRecord("etcd01", await recordOn("etcd02"));
  });

  test("up: shrinks to one member in a new checkout only after it has seen the others", async () => {
    await newCheckout();
    await lab.define({ members: ["etcd01"] });
    expect(await refuses(lab, UP)).toContain("put them back in the definition");
    await lab.define({ members: THREE });
    await up(lab);
    await lab.define({ members: ["etcd01"] });
    expect(await up(lab)).not.toContain("warning: the key");
    await expectVoters(lab, ["etcd01"]);
    expect(await unitProperty(lab, "etcd02", "MainPID")).toBe("0");
  });

  test("down --delete-data: does not touch the cluster whose ID a single member claims", async () => {
    const record = await recordOn("etcd01");
    const machines = [{ name: "other", address: lab.address("other") }];
    const other = { ...record, id: crypto.randomUUID(), machines };
    await writeRecord("other", { ...other, name: "dev" });
    await writeRecord("etcd01", { ...other, serial: 999 });
    expect(await lab.succeeds("down", "--yes", "--delete-data")).toContain("ignoring other");
    expect(await logins()).toBe("0");
  });
});
