/** Follows our advice on all machines of a running cluster. The tests share one boot and run in this order. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parseCluster } from "../../../lib/cluster/define";
import { ensurePki } from "../../../lib/pki/issue";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectRolled,
  hourlyBackup,
  problemRow,
  refuses,
  TIMEOUT,
  underLoad,
  unitProperty,
  up,
  UP,
  voters,
} from "../../support/lab/ssh/expectations";
import { slowDisk } from "../../support/lab/ssh/faults";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { expectSuccess } from "../../support/succeeds";
import { STEP_MS, WAIT } from "../../support/timeouts";

/** Nothing listens on this port. */
const PROXY = "http://127.0.0.1:9";
const DEFAULT_PROXY = `
mkdir -p /etc/systemd/system.conf.d
cat >/etc/systemd/system.conf.d/proxy.conf <<END
[Manager]
DefaultEnvironment=HTTPS_PROXY=${PROXY} https_proxy=${PROXY} NO_PROXY=localhost no_proxy=localhost
END
systemctl daemon-reexec
`;
const DROP_IN = "/etc/systemd/system/etcd.service.d/limit.conf";
const NAMES_THIRD = /^ +etcd03 may still have data[^]*no backup found/m;
const ANY_RESTORE = /restore|delete-data/;

/** The section of a page that the output links to. */
function linkedSection(output: string, after: string): string {
  const [, page, anchor] = new RegExp(`${after}.*see (docs/\\w+\\.md)#([\\w-]+)`).exec(output)!;
  const heading = new RegExp(`^${anchor!.replaceAll("-", " ")}\n`, "i");
  const sections = readFileSync(page!, "utf8").split(/^##+ /m);
  return sections.find((section) => heading.test(section))!;
}

describe.skipIf(labProblem() !== undefined)("advice over SSH", { timeout: STEP_MS }, () => {
  stopAfterFailure();

  let lab: SshLab;
  let firstDeploy: string;
  beforeAll(async () => {
    lab = await SshLab.create();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  const onAll = (commands: string) => Promise.all(THREE.map((name) => lab.on(name, commands)));
  const processes = () => Promise.all(THREE.map((name) => unitProperty(lab, name, "InvocationID")));
  const limitMemory = () =>
    onAll(
      `printf '[Service]\\nLimitAS=200M\\n' | install -D -m 644 /dev/stdin ${DROP_IN}; systemctl daemon-reload`,
    );
  const removeLimit = () => onAll(`rm ${DROP_IN}; systemctl daemon-reload`);

  async function operator(commands: string, ...args: readonly string[]): Promise<void> {
    await expectSuccess(lab.shell(commands, ...args));
  }

  async function failedUp(): Promise<string> {
    const { code, output } = await lab.run(...UP);
    expect(code, output).toBe(4);
    return output;
  }

  test("up: offers no restore if the members of a new cluster do not start", async () => {
    await onAll(DEFAULT_PROXY);
    await lab.define({ backup: { copyCommand: 'ls "$1"; env >/var/lib/etcd-backup-copy/environment' } });
    await limitMemory();
    await slowDisk.cause(lab, "etcd01");
    firstDeploy = await failedUp();
    await slowDisk.undo(lab, "etcd01");
    await removeLimit();
    expect(firstDeploy).toMatch(/logs etcd01`; fix the cause/);
    expect(firstDeploy).not.toMatch(ANY_RESTORE);
  });

  test("up: deploys behind a proxy, which only the copy command uses", async () => {
    expect(await up(lab)).toContain("is healthy");
    await etcdctl(lab, "put", "kept", "yes");
    await hourlyBackup(lab);
    expect((await onAll("ls /var/backups/etcd/prod")).join()).toContain(".db.gz");
    const environment = async () =>
      (await onAll("cat /var/lib/etcd-backup-copy/environment || :")).join("\n");
    await expect.poll(environment, WAIT).toContain(`HTTPS_PROXY=${PROXY}`);
    expect(await environment()).toContain("NO_PROXY=localhost");
    expect(await environment()).toContain("no_proxy=localhost");
  });

  test("up: restarts one member at a time if etcd.env is gone", async () => {
    await onAll("rm /etc/etcd/etcd.env");
    expectRolled(await underLoad(lab, () => up(lab)));
  });

  test.each([[["etcd02"]], [THREE]])("up: advises copying the missing record to %j", async (names) => {
    const before = await processes();
    for (const name of names) await lab.on(name, "rm /etc/etcd/cdktf-etcd.json");
    await lab.on("etcd02", "ln -s /etc/shadow /etc/etcd/cdktf-etcd.json");
    const output = await refuses(lab, UP);
    expect(output).not.toMatch(/another etcd|take it over|stop that program/);
    expect(output).toMatch(problemRow("etcd02", "is missing +delete any link"));
    await lab.on("etcd02", "rm /etc/etcd/cdktf-etcd.json");
    for (const name of names) {
      const [, file, copy] = problemRow(name, " (/\\S+) is missing.*or from (\\S+)").exec(output)!;
      await operator('ssh "admin@$1" sudo tee "$2" <"$3"', lab.address(name), file!, copy!);
    }
    expect(await up(lab)).toContain("no changes");
    expect(await processes()).toEqual(before);
  });

  test("up: does not take a memory limit for damaged data", async () => {
    await limitMemory();
    await onAll("systemctl stop etcd");
    const output = await failedUp();
    expect(output).toMatch(/logs etcd01`; fix the cause/);
    expect(output).not.toMatch(ANY_RESTORE);
    await removeLimit();
    await up(lab);
    expect(await etcdctl(lab, "get", "kept"), "lost write").toContain("yes");
  });

  test("up: links a procedure for a faster disk that keeps the quorum and the data", async () => {
    const blocks = linkedSection(firstDeploy, "slow disk").matchAll(/^```sh\n(.*?)^```$/gms);
    const [move = "", start = ""] = [...blocks].map(([, code]) => code!.trim());
    // Bind mounts stand in for disks. etcd02 already has a disk of its own.
    const onLabDisk = move.replace(/disk=\S+ options=/, "disk=/srv/ssd options=bind,");
    await lab.on(
      "etcd02",
      `systemctl stop etcd; mv /var/lib/etcd /srv/old; mkdir /var/lib/etcd
       mount --bind /srv/old /var/lib/etcd; systemctl start etcd`,
    );
    const before = await voters(lab);
    await underLoad(lab, async (load) => {
      for (const name of THREE) {
        await lab.on(name, "mkdir -p /srv/ssd/lost+found");
        await operator('ssh "admin@$1" "$2"', lab.address(name), onLabDisk);
        await load.acknowledgedAfter(Date.now(), 3);
        // The lab has no fstab generator, so `mount -a` stands in for a boot.
        expect(await lab.on(name, "umount /var/lib/etcd; ls -A /var/lib/etcd; mount -a")).toBe("");
        await lab.succeeds(...start.split(" ").slice(1), ...UP.slice(1));
        expect(await lab.on(name, "ls /srv/ssd/data/member/wal")).toContain(".wal");
      }
    });
    expect(await voters(lab)).toEqual(before);
  });

  test("up: names the member that has data, and does not offer to delete it", async () => {
    await onAll("systemctl stop etcd; rm -rf /var/backups/etcd/prod/*");
    for (const name of ["etcd01", "etcd02"])
      await lab.on(name, "mv /var/lib/etcd/data/member /var/lib/etcd/");
    const output = await failedUp();
    expect(output).toMatch(NAMES_THIRD);
    expect(output).not.toContain("--delete-data");

    await lab.machine("etcd03").powerOff();
    const withoutThird = await failedUp();
    expect(withoutThird).toMatch(NAMES_THIRD);
    expect(withoutThird).not.toContain("--delete-data");
    await lab.powerOn("etcd03");
    await lab.on("etcd03", "mount -a");
    for (const name of ["etcd01", "etcd02"])
      await lab.on(name, "mv /var/lib/etcd/member /var/lib/etcd/data/");
  });

  test("up: links a procedure for your own CAs that keeps the quorum, and locks out a lost machine", async () => {
    await lab.succeeds("down", "--yes", "--delete-data", "--delete-backups");
    const cluster = parseCluster(readFileSync(join(lab.folder, "cluster.yaml"), "utf8"));
    for (const age of ["old", "new"]) await ensurePki(cluster, { projectDir: join(lab.folder, age) });

    const send = (name: string, files: string) =>
      operator(
        `tar -c ${files} | ssh "admin@$1" 'sudo groupadd -f --system etcd && sudo mkdir -p /etc/own &&
           sudo tar -xC /etc/own && sudo chown -R root:etcd /etc/own && sudo chmod -R g+rX /etc/own'`,
        lab.address(name),
      );
    const sendCas = (name: string) => send(name, "-C pki/prod client-ca.crt peer-ca.crt");
    const sendPairs = (name: string, age: string) =>
      send(name, `-C ${age}/pki/prod/members/${name} server.crt server.key peer.crt peer.key`);
    async function trust(...ages: readonly string[]): Promise<void> {
      for (const file of ["pki/prod/client-ca.crt", "pki/prod/peer-ca.crt"])
        await lab.write(
          file,
          ages.map((age) => readFileSync(join(lab.folder, age, file), "utf8")).join("\n"),
        );
      for (const name of THREE) await sendCas(name);
    }
    const useOperator = (age: string) => operator('cp -r "$1/pki/prod/clients" pki/prod/', age);
    const files = (ca: string, pair: string) => ({
      caFile: `/etc/own/${ca}-ca.crt`,
      certFile: `/etc/own/${pair}.crt`,
      keyFile: `/etc/own/${pair}.key`,
    });

    await lab.define({
      auth: true,
      tls: { client: files("client", "server"), peer: files("peer", "peer"), operator: lab.tls },
    });
    await trust("old");
    await useOperator("old");
    for (const name of THREE) await sendPairs(name, "old");
    await up(lab);

    await lab.replace("etcd01");
    await lab.acceptHostKey("etcd01");
    await sendCas("etcd01");
    await sendPairs("etcd01", "old");
    const steps = linkedSection(await up(lab), "wrong hands").match(/^\d\. .*(\n {3}.*)*/gm)!;
    async function roll(step: string): Promise<void> {
      const words = /`cdktf-etcd (.*)`/.exec(step)![1]!.split(" ");
      expectRolled(await underLoad(lab, () => lab.succeeds(...words, "--yes", "--timeout", TIMEOUT)));
    }
    const lost = "old/pki/prod/members/etcd01/server";
    const useLostKey = () =>
      lab.shell(
        `etcdctl --cacert "$1" --cert ${lost}.crt --key ${lost}.key --endpoints "$2" --command-timeout 20s get x`,
        lab.tls.caFile,
        lab.endpoint("etcd02"),
      );

    await trust("old", "new");
    // Notepad has saved the new CA with a byte order mark, so etcd would ignore it.
    await lab.on("etcd02", String.raw`sed -i '2,$s/^-----BEGIN/\xef\xbb\xbf&/' /etc/own/peer-ca.crt`);
    const refusal = await refuses(lab, ["roll", "--all", "--yes"]);
    expect(refusal).toMatch(/etcd02 +\/etc\/own\/peer-ca.crt has a block .* a byte order mark is before it/);
    await lab.on("etcd02", /perl .*/.exec(refusal)![0]);
    await lab.on("etcd03", "cd /etc/own; cp -p peer-ca.crt plain; cat peer.key >>peer-ca.crt");
    expect(await refuses(lab, ["roll", "--all", "--yes"])).toMatch(
      /etcd03 .*peer-ca.crt has the block ".*PRIVATE KEY"/,
    );
    await lab.on("etcd03", "mv /etc/own/plain /etc/own/peer-ca.crt");
    await roll(steps[0]);
    await underLoad(lab, async () => {
      for (const name of THREE) await sendPairs(name, "new");
    });
    await useOperator("new");
    await lab.succeeds("verify");
    expect((await useLostKey()).code).toBe(0);
    await trust("new");
    await roll(steps[2]!);
    expect((await useLostKey()).code).toBe(1);
  });
});
