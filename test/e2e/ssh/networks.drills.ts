/** Clusters over SSH on other networks than one flat IPv4 range. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { debianTool } from "../../support/debian-tools";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectRolled,
  expectSetting,
  expectVoters,
  hourlyBackup,
  problemRow,
  refuses,
  RESTORE,
  TIMEOUT,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { OPERATOR_ADDRESS, SshLab, THREE, type LabMember } from "../../support/lab/ssh/ssh-lab";
import { WriteLoad } from "../../support/load/write-load";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const lastByte = (lab: SshLab, name: string): string => lab.address(name).split(".")[3]!;

const onAll = (lab: SshLab, commands: string, ...args: readonly string[]): Promise<string[]> =>
  Promise.all(THREE.map((name) => lab.on(name, commands, ...args)));

/** The known hosts of the lab only have the machines' first addresses. */
const membersOf = (lab: SshLab, addresses: (name: string) => Omit<LabMember, "name">): Promise<LabMember[]> =>
  Promise.all(THREE.map(async (name) => ({ name, hostKey: await lab.hostKey(name), ...addresses(name) })));

/** The mount only exists in the lab's namespace. */
async function setOperatorHosts(lab: SshLab, lines: string): Promise<void> {
  await lab.write("hosts", `127.0.0.1 localhost\n${lines}\n`);
  await lab.host.shell('mount --bind "$1/hosts" /etc/hosts', lab.folder);
}

/** Under load. Only the writes between the backup and the restore may be missing afterwards. */
async function backUpAndRestore(lab: SshLab, endpoints: readonly string[]): Promise<void> {
  const load = new WriteLoad({
    endpoints,
    tls: lab.tls,
    wrap: (words) => lab.host.namespace.command(words, lab.folder),
  });
  try {
    await load.acknowledgedAfter(Date.now(), 3);
    expect((await load.check()).problems).toEqual([]);
    const saved = load.acknowledged;
    await hourlyBackup(lab);
    await etcdctl(lab, "put", "/after-backup", "x");
    await lab.succeeds(...RESTORE);
    const restoredMs = Date.now();
    await load.acknowledgedAfter(restoredMs, 3);
    const kept = [...saved, ...load.acknowledged.filter(({ sentMs }) => sentMs >= restoredMs)];
    const keys = (await etcdctl(lab, "get", "/", "--prefix", "--keys-only")).split("\n");
    expect(kept.filter(({ key }) => !keys.includes(key))).toEqual([]);
    expect(keys).not.toContain("/after-backup");
  } finally {
    await load.stop();
  }
}

function describeLab(title: string, tests: (lab: () => SshLab) => void): void {
  describe.skipIf(labProblem() !== undefined)(title, { timeout: STEP_MS }, () => {
    stopAfterFailure();
    let lab: SshLab;
    beforeAll(async () => {
      lab = await SshLab.create();
    }, STEP_MS);
    afterAll(() => lab?.dispose(), STEP_MS);
    tests(() => lab);
  });
}

describeLab("DNS names, other ports and another data folder", (getLab) => {
  const keys = { clientPort: 12379, peerPort: 12380, dataDir: "/srv/etcd" };
  const nameOf = (name: string): string => `${name}.storage.example.test`;
  const named = (lab: SshLab): Promise<LabMember[]> => membersOf(lab, (name) => ({ address: nameOf(name) }));

  test("up: refuses a name on loopback, and folders that are in use or belong to a user", async () => {
    const lab = getLab();
    const hosts = THREE.map((name) => `${lab.address(name)} ${nameOf(name)}`).join("\n");
    await setOperatorHosts(lab, hosts);
    await onAll(lab, 'echo "$1" >>/etc/hosts', hosts);
    await lab.on("etcd01", `echo 127.0.1.1 ${nameOf("etcd01")} >>/etc/hosts`);
    await lab.on("etcd02", "mkdir -p /srv/etcd/lost+found; touch /srv/etcd/photo");
    await lab.on("etcd03", "install -d -o admin /srv/etcd");
    await lab.define({ members: await named(lab), keys });
    const output = await refuses(lab, UP);
    expect(output).toMatch(problemRow("etcd01", "resolves to the loopback address 127.0.1.1"));
    expect(output).toMatch(problemRow("etcd02", "not an empty folder: found /srv/etcd/photo"));
    expect(output).toMatch(problemRow("etcd03", "/srv/etcd must belong to root"));
    await lab.on("etcd01", "sed -i '$d' /etc/hosts");
    await lab.on("etcd02", "mv /srv/etcd/photo /srv/");
    await lab.on("etcd03", /`(sudo chmod [^`]+)`/.exec(output)![1]!);
  });

  test("up: creates the cluster, which survives a backup and a restore", async () => {
    const lab = getLab();
    expect(await up(lab)).toContain("cluster prod over SSH is healthy");
    await onAll(lab, "test -d /srv/etcd/data/member; test ! -e /var/lib/etcd");
    expect(await lab.on("etcd01", "bash -lc 'etcdctl endpoint health' 2>&1")).toContain("is healthy");
    await backUpAndRestore(
      lab,
      THREE.map((name) => `https://${nameOf(name)}:12379`),
    );
  });

  test("up and down: refuse another data folder", async () => {
    const lab = getLab();
    await lab.define({ keys: { ...keys, dataDir: "/srv/other" } });
    for (const command of [UP, ["down", "--delete-data", "--yes"]])
      expect(await refuses(lab, command)).toContain("set etcd.dataDir: /srv/etcd");
    await lab.define({ keys });
  });

  test("up: refuses another address of the same machine, even if the old one is gone", async () => {
    const lab = getLab();
    const members = (await named(lab)).with(2, { name: "etcd03", address: lab.address("etcd03") });
    await lab.define({ members });
    expect(await refuses(lab, UP)).toContain("leads to the same machine");
    await lab.configureSsh(`Host ${nameOf("etcd03")}\nPort 1`);
    expect(await refuses(lab, UP)).toMatch(/etcd03 has .* whose address cannot be changed/);
    await lab.define({ members: members.slice(0, 2) });
    await up(lab);
    await lab.define({ members });
    await up(lab);
    await expectVoters(lab, THREE);
  });

  test("up: follows a name to the machine's new IP address", async () => {
    const lab = getLab();
    const [old, now] = [lab.address("etcd02"), "192.168.186.242"];
    await lab.host.shell(
      'ip -n etcd02 -4 address flush dev eth0; ip -n etcd02 address add "$1/24" dev eth0',
      now,
    );
    const rewrite = 'hosts=$(sed "s/^$1 /$2 /" /etc/hosts); echo "$hosts" >/etc/hosts';
    await onAll(lab, rewrite, old, now);
    await lab.shell('hosts=$(sed "s/^$1 /$2 /" hosts); echo "$hosts" >hosts', old, now);
    expect(await up(lab)).toContain("cluster prod over SSH is healthy");
    await expectSetting(lab, `ETCD_LISTEN_PEER_URLS=https://${now}:12380`, ["etcd02"]);
  });

  test("up: refuses other ports, and its advice changes them", async () => {
    const lab = getLab();
    await etcdctl(lab, "put", "/kept", "yes");
    await lab.define({ keys: { ...keys, clientPort: 22379 } });
    expect(await refuses(lab, UP)).toContain("run `cdktf-etcd down`, then `cdktf-etcd up`");
    await lab.succeeds("down", "--yes");
    await up(lab);

    const edit = { keys: { ...keys, clientPort: 22379, peerPort: 22380 } };
    await lab.define(edit);
    expect(await refuses(lab, UP)).toMatch(/undo the edit\n.*backup take.*repeat the edit.*--from NAME/);
    await lab.define({ keys: { ...keys, clientPort: 22379 } });
    const [, name = ""] = /saved (\S+)/.exec(await lab.succeeds("backup", "take"))!;
    await lab.define(edit);
    await lab.succeeds(...RESTORE, "--from", name);
    expect(await etcdctl(lab, "member", "list")).toMatch(/:22380, .*:22379/);
    expect(await etcdctl(lab, "get", "/kept")).toContain("yes");
  });

  test("down: deletes only the cluster's data", async () => {
    const lab = getLab();
    await lab.succeeds("down", "--delete-data", "--yes");
    expect(await onAll(lab, "echo $(find /srv -mindepth 1 | sort)")).toEqual([
      "",
      "/srv/etcd /srv/etcd/lost+found /srv/photo",
      "",
    ]);
  });
});

describeLab("only IPv6", (getLab) => {
  const addressOf = (name: string): string => `fd00:186::${lastByte(getLab(), name)}`;

  test("up: creates the cluster, which survives a backup and a restore", async () => {
    const lab = getLab();
    await lab.host.shell("ip address add fd00:186::1/64 dev lan nodad");
    for (const name of THREE)
      await lab.host.shell(
        'ip -n "$1" -4 address flush dev eth0; ip -n "$1" address add "$2/64" dev eth0 nodad',
        name,
        addressOf(name),
      );
    await lab.define({ members: await membersOf(lab, (name) => ({ address: addressOf(name) })) });
    expect(await up(lab)).toContain("cluster prod over SSH is healthy");
    await backUpAndRestore(
      lab,
      THREE.map((name) => `https://[${addressOf(name)}]:2379`),
    );
  });

  test("commands: work through SSH", async () => {
    const lab = getLab();
    expect(await lab.succeeds("etcdctl", "--via", "ssh", "put", "key", "value")).toContain("OK");
    await lab.succeeds("verify", "--via", "ssh", "--wait", TIMEOUT);
  });

  test("up: takes another spelling for the same member, and adds a member again", async () => {
    const lab = getLab();
    const members = await membersOf(lab, (name) => ({ address: addressOf(name).replace("::", ":0:0::0") }));
    await lab.define({ members });
    expect(await up(lab, "--dry-run")).toContain("no changes");
    await lab.define({ members: members.slice(0, 2) });
    expect(await up(lab)).toContain("etcd03: uninstalled etcd");
    await lab.define({ members });
    await up(lab);
    await expectVoters(lab, THREE);
  });
});

describeLab("two networks and a load balancer", (getLab) => {
  const [BALANCER, VIRTUAL_IP] = ["etcd.example.test", "10.1.0.100"];
  const clientAddressOf = (name: string): string => `10.1.0.${lastByte(getLab(), name)}`;

  test("up: creates the cluster, which survives a backup and a restore", async () => {
    const lab = getLab();
    await lab.host.shell(
      "ip link add name clients address 02:00:00:00:01:01 type bridge; ip address add 10.1.0.1/24 dev clients; ip link set clients up",
    );
    for (const name of THREE) {
      await lab.host.shell(
        `ip link add "c-$1" type veth peer name eth1 netns "$1"; ip link set "c-$1" master clients up
         ip -n "$1" address add "$2/24" dev eth1; ip -n "$1" link set eth1 up`,
        name,
        clientAddressOf(name),
      );
      await lab.firewall(name, `ip saddr ${OPERATOR_ADDRESS} tcp dport { 2379, 2380 } reject`);
    }
    await setOperatorHosts(lab, `10.1.0.1 ${BALANCER}`);
    const configuration = [
      "listen etcd",
      "mode tcp",
      "bind 10.1.0.1:2379",
      ...["connect 1s", "client 1m", "server 1m"].map((timeout) => `timeout ${timeout}`),
      "option redispatch 1",
      ...THREE.map((name) => `server ${name} ${clientAddressOf(name)}:2379`),
    ];
    await lab.write("haproxy.cfg", `${configuration.join("\n  ")}\n`);
    // It ends with the lab's namespace.
    const { command, env } = await debianTool("haproxy");
    await lab.host.shell(
      'LD_LIBRARY_PATH=$3 "$2" -D -n 100 -f "$1/haproxy.cfg"',
      lab.folder,
      command[0],
      env["LD_LIBRARY_PATH"] ?? "",
    );
    await lab.define({
      members: THREE.map((name) => ({
        name,
        address: lab.address(name),
        clientAddress: clientAddressOf(name),
      })),
      tls: { extraNames: [BALANCER, VIRTUAL_IP] },
    });
    expect(await up(lab)).toContain("cluster prod over SSH is healthy");
    await backUpAndRestore(lab, [`https://${BALANCER}:2379`]);
  });

  test("up: rolls out listening on all interfaces, so that a virtual IP address works", async () => {
    const lab = getLab();
    await lab.define({ keys: { listenOnAllInterfaces: true } });
    expectRolled(await up(lab));
    await expectSetting(lab, "ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379");
    await lab.host.shell('ip -n etcd02 address add "$1/32" dev eth1', VIRTUAL_IP);
    const { caFile, certFile, keyFile } = lab.tls;
    const flags = [`--cacert=${caFile}`, `--cert=${certFile}`, `--key=${keyFile}`];
    expect(await etcdctl(lab, `--endpoints=https://${VIRTUAL_IP}:2379`, ...flags, "put", "k", "v")).toContain(
      "OK",
    );
  });

  test("up: refuses another clientAddress while the member runs, and its advice changes it", async () => {
    const lab = getLab();
    for (const name of THREE) await lab.firewall(name);
    await lab.define({ members: THREE });
    expect(await refuses(lab, UP)).toContain("clientAddress cannot be changed while etcd01 runs");
    await lab.succeeds("down", "--yes");
    expect(await up(lab)).toContain("cluster prod over SSH is healthy");
  });
});
