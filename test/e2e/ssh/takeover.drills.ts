/** Follows "Take over an existing etcd" in docs/ssh.md word for word. The tests of a group run in this order. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import {
  distributionCodename,
  readAptSources,
  sourceForSuite,
} from "../../../lib/binaries/debian/apt-sources";
import { PrivateApt } from "../../../lib/binaries/debian/private-apt";
import { endGroup } from "../../support/captured-program";
import { SUITE } from "../../support/lab/image/recipe";
import { labProblem } from "../../support/lab/image/requirements";
import {
  answerPrompt,
  etcdctl,
  hourlyBackup,
  problemRow,
  refuses,
  RESTORE,
  sudoCommands,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { CLI, CLUSTER_NAME, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { WriteLoad } from "../../support/load/write-load";
import { oldEtcdFolder } from "../../support/old-etcd";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const TITLE = "Take over an existing etcd";
const [SECTION = ""] = readFileSync("docs/ssh.md", "utf8").split(`\n## ${TITLE}\n`)[1]!.split("\n## ");
const [VARIABLES = "", DEBIAN = "", REHEARSE = "", STOP = "", KEEP = "", SWITCH = "", BACK = ""] = [
  ...SECTION.matchAll(/^```sh\n(.*?)^```$/gms),
].map(([, block]) => block);
const START_AGAIN = /`(on_all .*?)`/.exec(SECTION)![1]!;

const TREE = "/usr/local/etcd-v3.3.8";
/** Takes the member's name and address, and the initial cluster. */
const INSTALL_LIKE_THE_GUIDE = `
mkdir -p ${TREE}/cfg /data/etcd
mv ~admin/bin ${TREE}/
cat >${TREE}/cfg/etcd <<END
ETCD_NAME=$1
ETCD_DATA_DIR=/data/etcd
ETCD_LISTEN_PEER_URLS=http://$2:2380
ETCD_LISTEN_CLIENT_URLS=http://$2:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$2:2380
ETCD_ADVERTISE_CLIENT_URLS=http://$2:2379
ETCD_INITIAL_CLUSTER=$3
END
cat >/etc/systemd/system/etcd.service <<'END'
[Service]
Type=notify
EnvironmentFile=${TREE}/cfg/etcd
ExecStart=${TREE}/bin/etcd --name=\${ETCD_NAME} --data-dir=\${ETCD_DATA_DIR}
Restart=on-failure
[Install]
WantedBy=multi-user.target
END
systemctl daemon-reload
systemctl enable --now etcd
`;

let lab: SshLab;
let shell: string;
/** What the reader has typed so far. */
let variables: string;

function useMachines(names: readonly string[], typed: string, usedShell = "zsh"): void {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create(names);
    variables = typed;
    shell = usedShell;
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);
}

const plain = (name: string): string => `http://${lab.address(name)}:2379`;

/** Runs commands of the page, and answers their question. @returns their output */
async function attempt(commands: string): Promise<string> {
  await lab.write("step.sh", `cdktf-etcd() { "${CLI.join('" "')}" "$@"; }\n${variables}\n${commands}`);
  const words = [shell, "-e", "step.sh"];
  const answer = { [SWITCH]: CLUSTER_NAME, [BACK]: "yes" }[commands];
  const output = answer
    ? await answerPrompt(lab, words, /type the cluster's name|\[y\/N\]/, answer)
    : await lab.start(words).result.then(({ code, output }) => `${output}${code === 0 ? "" : "FAILED"}`);
  if (process.env["DRILLS"] === "all") console.log(`${commands}\n${output}`);
  return output;
}

async function follow(...steps: readonly string[]): Promise<string> {
  let output = "";
  for (const step of steps) {
    output += await attempt(step);
    expect(output).not.toContain("FAILED");
  }
  return output;
}

/** Runs the etcdctl of the old cluster, until it succeeds. */
const old = (words: string, api = 3): Promise<string> =>
  follow(`until on_first "ETCDCTL_API=${api} $etcdctl ${words}" 2>/dev/null; do sleep 0.2; done`);

async function startLoad(hasTls = false): Promise<WriteLoad> {
  const load = new WriteLoad({
    endpoints: THREE.map((name) => (hasTls ? lab.endpoint(name) : plain(name))),
    ...(hasTls && { tls: lab.tls }),
    wrap: (words) => lab.host.namespace.command(words, lab.folder),
  });
  onTestFinished(() => load.stop());
  await load.acknowledgedAfter(Date.now(), 10);
  return load;
}

/** For a load that cannot connect any more. */
async function expectWrites({ acknowledged }: WriteLoad): Promise<void> {
  const stored = await etcdctl(lab, "get", "/load/", "--prefix");
  const lost = acknowledged.filter(({ key, value }) => !stored.includes(`${key}\n${value}\n`));
  expect(lost, "lost write").toEqual([]);
}

describe("etcd 3.3.8, installed like the guide's", OPTIONS, () => {
  useMachines(THREE, VARIABLES);
  let lease = "";

  test("up and restore: refuse the machines, and name the page", async (context) => {
    const folder = await oldEtcdFolder(context);
    const cluster = THREE.map((name) => `${name}=http://${lab.address(name)}:2380`).join();
    await Promise.all(
      THREE.map(async (name) => {
        const copy = 'tar -hcC "$2/.." bin/etcd bin/etcdctl | ssh "admin@$1" tar -x';
        await lab.shell(copy, lab.address(name), folder);
        await lab.on(name, INSTALL_LIKE_THE_GUIDE, name, lab.address(name), cluster);
      }),
    );
    lease = /lease (\w+) granted/.exec(await old("lease grant 3600"))![1]!;
    await old(`put leased yes --lease ${lease}`);
    await old("put colour green");
    await old("set /v2-key value", 2);
    await lab.define({
      tls: false,
      auth: "keep",
      settings: { enableGrpcGateway: true, autoCompactionRetention: 0 },
    });
    for (const command of [UP, RESTORE]) {
      const output = await refuses(lab, command);
      for (const problem of ["another etcd is installed", "port 2379 is in use by etcd"])
        expect(output).toMatch(problemRow("etcd02", `${problem}.*${TITLE}`));
    }
  });

  describe("the page", () => {
    beforeEach((context) => context.skip(lease === "", "micromamba not found in PATH"));

    test("restore --dry-run: lists the v2 keys, downloads etcd, and changes no machine", async () => {
      const before = await lab.fingerprint();
      const output = await follow(REHEARSE);
      expect(output).toMatch(/^\/v2-key$/m);
      expect(output).toMatch(/checked .*, 2 keys[^]*dry run passed/);
      expect(lab.mirror.server.requests).toEqual([lab.mirror.path]);
      expect(await lab.fingerprint()).toEqual(before);
    });

    test("restore --dry-run: fails for a problem other than the old etcd", async () => {
      await lab.firewall("etcd03", `ip saddr ${lab.address("etcd02")} tcp dport 2380 tcp flags syn drop`);
      expect(await attempt(REHEARSE)).toMatch(/found 1 problem[^]*cannot reach port 2380[^]*FAILED/);
      await lab.firewall("etcd03");
    });

    test("restore --dry-run: fails for an /etc/etcd that others can write to, until its advice is followed", async () => {
      await lab.on("etcd02", "install -d -o admin /etc/etcd");
      const output = await attempt(REHEARSE);
      expect(output).toMatch(/found 1 problem[^]*etcd02 +users other than root can write to[^]*FAILED/);
      await lab.on("etcd02", sudoCommands(output)[0]!);
      await follow(REHEARSE);
    });

    test.each(["keep", "data"])("step 1: reports a wrong path in %s", async (name) => {
      expect(await attempt(`${name}=/missing\n${REHEARSE}`)).toMatch(/cannot access '\/missing[^]*FAILED on/);
    });

    test("step 2: reports a member that had to be killed, and its advice starts the cluster again", async () => {
      const dropIn = "/run/systemd/system/etcd.service.d";
      await lab.on(
        "etcd02",
        `mkdir ${dropIn}; printf '[Service]\\nKillSignal=SIGWINCH\\nTimeoutStopSec=1\\n' >${dropIn}/hang.conf
         systemctl daemon-reload`,
      );
      expect((await attempt(STOP)).match(/FAILED.*/g)).toEqual([`FAILED on admin@${lab.address("etcd02")}`]);
      await lab.on("etcd02", `rm -r ${dropIn}; systemctl daemon-reload`);
      await follow(START_AGAIN);
      await old("endpoint health --cluster");
    });

    test("tls: false: keeps the endpoints, the leases and every acknowledged write", async () => {
      const load = await startLoad();
      // etcd waits for open watches when it stops.
      const watches = THREE.map((name) => lab.start(["etcdctl", "--endpoints", plain(name), "watch", "x"]));
      onTestFinished(() => watches.forEach(({ child }) => endGroup(child, "SIGKILL")));
      const began = Date.now();
      expect(await follow(STOP, KEEP, SWITCH)).toContain("cannot read the present state: connection refused");
      const ended = await load.acknowledgedAfter(Date.now(), 3);
      console.log(`outage: ${load.longestGapMs(began, ended)} ms`);
      expect((await load.check()).problems).toEqual([]);
      expect(await etcdctl(lab, "lease", "timetolive", lease, "--keys")).toMatch(/TTL\(3600s\).*leased/);
      expect(lab.mirror.server.requests).toHaveLength(1);
      const range = `fetch("${plain("etcd01")}/v3/kv/range", { method: "POST", body: '{"key":"${btoa("colour")}"}' })`;
      const { output } = await lab.start([CLI[0], "-e", `${range}.then((r) => r.text()).then(console.log)`])
        .result;
      expect(output).toContain(btoa("green"));
      await lab.reboot("etcd01");
      expect(await up(lab)).toContain("no changes");
      await hourlyBackup(lab);
      await lab.succeeds("backup", "drill");
    });

    test("verify: advises the backup before the edit that turns TLS on", async () => {
      const output = (await lab.succeeds("verify")).replace(/\s+/g, " ");
      expect(output).toMatch(/stop the clients.*backup take.*remove tls: false.*restore --from NAME/);
    });

    test.each([
      ["on", false, undefined],
      ["off", undefined, false],
    ] as const)("up: its advice turns TLS %s, and keeps every acknowledged write", async (_, before, tls) => {
      const load = await startLoad(before !== false);
      await lab.define({ tls, auth: "keep" });
      expect(await refuses(lab, UP)).toMatch(
        /\n +undo the edit\n.*stop the clients.*backup take.*repeat the edit.*restore --from NAME/,
      );

      await lab.define({ tls: before });
      if (tls === false) {
        await lab.define({ auth: false });
        expect(await up(lab)).toContain("disabled authentication");
      }
      await load.acknowledgedAfter(Date.now(), 3);
      await load.stop();
      const [, name = ""] = /saved (\S+)/.exec(await lab.succeeds("backup", "take"))!;
      // A user who follows the advice of `verify` has no certificates yet.
      if (before === false) await lab.shell("rm -rf pki");
      await lab.define({ tls, auth: tls !== false });
      await lab.succeeds(...RESTORE, "--from", name);
      expect(await etcdctl(lab, "auth", "status")).toContain(`Status: ${tls !== false}`);
      await lab.succeeds("verify", "--checks", "full-access", "--strict");

      await expectWrites(load);
      expect(await up(lab)).toContain("no changes");
      await hourlyBackup(lab);
    });

    test("the way back: starts the old cluster with the data from before the takeover", async () => {
      await etcdctl(lab, "put", "colour", "red");
      // The copy must be enough.
      for (const name of THREE) await lab.on(name, `rm -r ${TREE} /data/etcd`);
      await follow(BACK);
      await lab.reboot("etcd01");
      expect(await old("get colour")).toContain("green");
      expect(await old("endpoint status")).toContain("3.3.8");
      expect(await old("ls /", 2)).toContain("/v2-key");
    });

    test("with TLS and authentication: keeps the keys and the users", async () => {
      await lab.define({ tls: undefined, auth: "keep" });
      await lab.shell("rm -r pki");
      await lab.succeeds("pki", "init");
      await lab.succeeds("pki", "issue", "--client", "patroni", "--no-common-name");
      for (const user of ["root", "operator"]) {
        await old(`user add ${user}:secret`);
        if (user === "root") await old("role add root");
        await old(`user grant-role ${user} root`);
      }
      await old("auth enable");
      variables += 'etcdctl="ETCDCTL_USER=root:secret $etcdctl"';
      await follow(REHEARSE, STOP, KEEP, SWITCH);
      expect(await etcdctl(lab, "--user", "root:secret", "get", "colour")).toContain("green");
      expect(await etcdctl(lab, "auth", "status")).toContain("Status: true");
      await hourlyBackup(lab);
      expect(await up(lab)).toContain("no changes");
    });
  });
});

describe("the package etcd-server", OPTIONS, () => {
  useMachines(["etcd01"], `${VARIABLES}${DEBIAN}hosts=("\${hosts[0]}")\n`, "bash");

  test("the page: takes over its data, and leads back to it after the purge", async () => {
    const source = sourceForSuite(await readAptSources(), await distributionCodename(), SUITE)!;
    const apt = await PrivateApt.create(join(lab.folder, "apt"), [source]);
    await apt.update();
    for (const file of await apt.download(["etcd-server", "etcd-client"], join(lab.folder, "packages")))
      await lab.shell(`ssh "admin@$1" "cat >$(basename "$2")" <"$2"`, lab.address("etcd01"), file);
    await lab.on("etcd01", "dpkg -i ~admin/*.deb; systemctl enable --now etcd");
    await old("put colour green");
    expect(await refuses(lab, UP, ["etcd01"])).toMatch(problemRow("etcd01", `etcd-server.*${TITLE}`));
    await lab.define({ auth: "keep" });
    await lab.succeeds("pki", "init");
    // The first command fails, because the v2 API is off.
    expect(await follow(`! ${REHEARSE}`)).toContain("response is invalid json");
    await follow(STOP, KEEP, SWITCH);
    expect(await etcdctl(lab, "get", "colour")).toContain("green");
    expect(await up(lab)).not.toContain("etcd-server");
    await follow(BACK);
    expect(await old("get colour")).toContain("green");
  });
});
