/**
 * `npm run lab` for a visitor with sudo, Node in the home folder, an empty cache, and a shell that is set up for a real
 * project. A mount namespace keeps the visitor's sudo rule, clone and cache away from this machine.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { findOnPath } from "../../lib/common/run-program";
import { MIRROR_VARIABLE, pathInMirror, PROVIDER_VERSION, providerFolder } from "../support/aws-provider";
import { printed } from "../support/aws/shared-steps";
import { firstLine } from "../support/background-program";
import { controlGroupName, MOUNT_CONTROL_GROUPS } from "../support/lab/hypervisor/machine-host";
import { ensureHostPackages, labProblem } from "../support/lab/image/requirements";
import { processTree } from "../support/process-tree";
import { Reaper } from "../support/reaper";
import { stopAfterFailure } from "../support/stop-after-failure";
import { temporaryFolder } from "../support/temporary-folder";
import { terraformBinary } from "../support/terraform";
import { LONG_MS, STEP_MS, WAIT } from "../support/timeouts";

/** The clone is an overlay, so `upper` shows each write. The decoy is a mount of its own, like a separate /home. */
const COMPUTER = `
checkout=$1 node=$2 npm=$3 terraform=$4 provider=$5 in_mirror=$6
chmod 0755 .
mkdir -p "my clone" "real project" upper/node_modules/.cache work cache home/bin "$(dirname "$in_mirror")"
ln -s "$provider" "$in_mirror"
cp "$node" "$terraform" home/bin
cp -r "$(dirname "$(realpath "$npm")")/.." home/npm
for name in npm npx; do ln -s "../npm/bin/$name-cli.js" "home/bin/$name"; done
echo 'export AWS_PROFILE=production' >home/.bashrc
sed 's/^members: .*/members: [red, green, blue]/' "$checkout/cluster.yaml" >upper/cluster.yaml
chown -R nobody home upper

mount -t overlay -o "lowerdir=$checkout,upperdir=upper,workdir=work" overlay "my clone"
echo 'nobody ALL=(ALL) NOPASSWD: ALL' >sudoers
echo 'Defaults use_pty, !env_reset' >>sudoers
chmod 0440 sudoers
mount --bind sudoers /etc/sudoers
# A host with systemd has these mounts, which the lab hides.
${MOUNT_CONTROL_GROUPS}
for hidden in /sys/fs/bpf /sys/kernel/security; do mount -t tmpfs tmpfs "$hidden"; done
mount --bind cache /var/cache
mount -t tmpfs tmpfs "real project"
cd "real project"
cp "$checkout/cluster.yaml" .
node "$checkout/bin/cdktf-etcd" pki init >/dev/null 2>&1
echo '{"version": 4, "serial": 7, "lineage": "real"}' >terraform.shop-aws.tfstate
echo ready
exec cat
`;

const HEALTHY = "cluster lab on AWS is healthy";
const PROMPT = /lab# $/;

let folder: string;
let reaper: Reaper;
let computer: ChildProcess;
let untouched: string;
let visit: Visit;

let connections = 0;
const realAccount = createServer((socket) => {
  connections++;
  socket.destroy();
});
const accountPort = (): number => (realAccount.address() as AddressInfo).port;

const onComputer = (): string[] => [`--target=${computer.pid}`, "--mount", "env", `--chdir=${folder}`];
const asRoot = (script: string): string =>
  execFileSync("nsenter", [...onComputer(), "unshare", "--mount", "sh", "-ec", script], { encoding: "utf8" });

/** Everything that the lab must not change. The mounts include the options of the control groups. */
const hostState = (): string =>
  readFileSync(`/proc/${computer.pid}/mountinfo`, "utf8") +
  asRoot('find upper "real project" -printf "%p %u %s %T@\\n"; find home -user root');

/** A command of the visitor in the clone. */
class Visit {
  readonly child: ChildProcess;
  readonly exitCode: Promise<unknown>;
  private raw = "";

  constructor(command: string) {
    const decoy = join(folder, "real project");
    const env = {
      ...process.env,
      HOME: join(folder, "home"),
      PATH: `${folder}/home/bin:/usr/bin:/bin`,
      SHELL: "/bin/sh",
      npm_config_cache: undefined,
      [MIRROR_VARIABLE]: join(folder, "mirror"),
      AWS_PROFILE: "production",
      AWS_ACCESS_KEY_ID: "production",
      AWS_ENDPOINT_URL: `http://127.0.0.1:${accountPort()}`,
      AWS_ENDPOINT_URL_EC2: `http://127.0.0.1:${accountPort()}`,
      TF_WORKSPACE: "production",
      TF_DATA_DIR: decoy,
      TF_CLI_ARGS_apply: "-destroy",
      CDKTF_OUTPUT: decoy,
      CDKTF_ETCD_CLUSTER: join(decoy, "cluster.yaml"),
    };
    const visitor = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"];
    const words = [...onComputer(), ...visitor, "sh", "-c", `cd "my clone"; exec ${command} 2>&1`];
    this.child = spawn("nsenter", words, { env, detached: true });
    this.child.stdout!.setEncoding("utf8").on("data", (text: string) => (this.raw += text));
    this.exitCode = once(this.child, "close").then(([code]) => code);
  }

  /** The output since the last input. */
  get output(): string {
    return stripVTControlCharacters(this.raw).replaceAll("\r", "");
  }

  async shows(text: RegExp): Promise<string> {
    const isOver = (): boolean => text.test(this.output) || this.child.stdout!.closed;
    await vi.waitUntil(isOver, { timeout: LONG_MS }).catch(() => undefined);
    expect(this.output).toMatch(text);
    return this.output;
  }

  /** Waits for a process whose command line matches a pattern of pgrep, and returns its PID. */
  runs(pattern: string): Promise<number> {
    return vi.waitUntil(
      () => {
        const matching = spawnSync("pgrep", ["--full", pattern], { encoding: "utf8" }).stdout.split("\n");
        return processTree(this.child.pid!).find(({ pid }) => matching.includes(`${pid}`))?.pid;
      },
      { timeout: LONG_MS, interval: 500 },
    );
  }

  type(keys: string, until = PROMPT): Promise<string> {
    this.raw = "";
    this.child.stdin!.write(keys);
    return this.shows(until);
  }
}

const onTerminal = (): Visit => new Visit('script -qec "stty cols 200 rows 50; exec npm run lab" /dev/null');

/** @returns undefined if the process has exited */
function namespaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/mnt`);
  } catch {
    return undefined;
  }
}

/**
 * Ends the running lab, and looks for its leftovers. Other drills run beside it, so only what this lab had counts.
 * Its namespaces exist only as long as a process or a mount of the host.
 */
async function expectCleanEnd(end: () => unknown, { hasMachines = true } = {}): Promise<void> {
  const pids = processTree(visit.child.pid!).map(({ pid }) => pid);
  const processes = pids
    .map((pid) => ({ pid, namespace: namespaceOf(pid) }))
    .filter(({ namespace }) => namespace);
  const running = () => processes.filter(({ pid, namespace }) => namespaceOf(pid) === namespace);
  const devicesAndGroups = (): string[] =>
    asRoot(`${MOUNT_CONTROL_GROUPS} ls /sys/fs/cgroup; losetup --list --output BACK-FILE`)
      .split(/[\s/]/)
      .filter((name) => pids.map(controlGroupName).includes(name));
  if (hasMachines) expect(devicesAndGroups()).toHaveLength(4);

  await end();

  await expect.poll(running, WAIT).toEqual([]);
  await expect.poll(devicesAndGroups, WAIT).toEqual([]);
  expect(readdirSync(join(folder, "cache/cdktf-etcd-lab/tmp"))).toEqual([]);
  expect(hostState()).toBe(untouched);
  expect(connections).toBe(0);
}

describe.skipIf(labProblem() !== undefined)("npm run lab", { timeout: STEP_MS }, () => {
  stopAfterFailure();
  let tour: string;

  /** Types a command that the tour has suggested. */
  const follow = (start: string, until?: RegExp): Promise<string> =>
    visit.type(`${printed(new RegExp(`^  ${start}.*`, "m"), tour)}\r`, until);

  beforeAll(async () => {
    await ensureHostPackages({ sudo: ["sudo"] });
    await once(realAccount.listen(0, "127.0.0.1"), "listening");
    folder = temporaryFolder("visitor");
    reaper = new Reaper(folder);

    const programs = [process.execPath, findOnPath("npm")[0]!, terraformBinary()];
    const provider = [await providerFolder(PROVIDER_VERSION), join("mirror", pathInMirror(PROVIDER_VERSION))];
    const args = [process.cwd(), ...programs, ...provider];
    computer = spawn("unshare", ["--mount", "sh", "-euc", COMPUTER, "sh", ...args], { cwd: folder });
    await firstLine(computer);
    untouched = hostState();
  }, STEP_MS);

  afterAll(async () => {
    realAccount.close();
    computer?.stdin?.end();
    await reaper?.reap();
  });

  test("checks: refuse `sudo npm run lab`, which would leave files of root in the clone", async () => {
    visit = new Visit('sudo env PATH="$PATH" node test/tour/start.js');
    expect(await visit.exitCode).toBe(2);
    expect(visit.output).toContain("without sudo: npm run lab");
    expect(readdirSync(join(folder, "cache"))).toEqual([]);
  });

  test("Ctrl-C: stops the downloads", async () => {
    visit = onTerminal();
    // On a fast machine, pip could finish before the first line of progress.
    process.kill(await visit.runs("pip install"), "SIGSTOP");
    await visit.shows(/waiting for .*moto/);
    await expectCleanEnd(() => visit.type("\x03", /The lab is removed/), { hasMachines: false });
    expect(await visit.exitCode).toBe(130);
    expect(visit.output).not.toContain("error");
    expect(readdirSync(join(folder, "cache/cdktf-etcd-lab/downloads/test"))).not.toContainEqual(
      expect.stringMatching(/^moto/),
    );
  });

  test("kill of the downloads: exits with 1 and an error", async () => {
    visit = new Visit("npm run lab");
    process.kill(await visit.runs("^node .*download.ts"), "SIGKILL");
    expect(await visit.exitCode, visit.output).toBe(1);
    expect(visit.output).toContain("error: the downloads ended unexpectedly");
  });

  test("tour: deploys, and shows the boots, the peer list, the unit and the check", async () => {
    visit = onTerminal();
    tour = await visit.shows(PROMPT);

    expect(tour).toMatch(
      /\$ npx cdktf deploy.*Plan: \d+ to add.*resources created.*is healthy.*Apply complete/s,
    );
    expect(tour.match(/^etcd-\d: i-\w+ is booting/gm)).toHaveLength(3);
    expect(tour).toMatch(/^ETCD_INITIAL_CLUSTER=etcd-0=.*,etcd-1=.*,etcd-2=/m);
    expect(tour).toMatch(/active \(running\).*\$ cdktf-etcd verify.*is healthy/s);
    expect(tour).not.toMatch(/WARN|will be created/);
    expect(asRoot(`cat ${printed(/\/\S+\.log/, tour)}`)).toContain("will be created");
  });

  test("shell: verify finds a stopped member", async () => {
    await follow("on etcd-1 systemctl stop");
    expect(await follow("cdktf-etcd verify")).toContain("cluster lab on AWS is unhealthy");
    expect(await follow("on etcd-1 journalctl")).toContain("Stopped etcd.service");
    await follow("on etcd-1 systemctl start");
    expect(await visit.type("on etcd-7 true\r")).toContain("no machine named etcd-7");
  });

  test("shell: a member rejoins after reboot -f", async () => {
    const started = "on etcd-2 systemctl show etcd --property=InvocationID --value\r";
    const before = printed(/[0-9a-f]{32}/, await visit.type(started));
    await follow("on etcd-2 reboot -f");
    await expect.poll(() => visit.type(started), WAIT).toMatch(new RegExp(`(?!${before})[0-9a-f]{32}`));
    expect(await visit.type("cdktf-etcd verify --wait\r")).toContain(HEALTHY);
  });

  test("shell: survives Ctrl-C, and a shell on a machine", async () => {
    await visit.type("on etcd-0 sh -c 'echo started; exec sleep infinity'\r", /^started/m);
    await visit.type("\x03");
    // The orphan must not block the roll in the next test.
    await visit.type("on etcd-0 sh -c 'echo started; exec sleep infinity' &\r", /started\n/);
    await visit.type("kill -9 $!; wait $!; echo status $?\r", /status 137.*lab# $/s);
    await visit.type("on etcd-0\r", /root@.*# $/);
    await visit.type("etcdctl put colour green\r", /OK\n.*# $/);
    await visit.type("exit\r");
  });

  test("shell: diff, deploy and roll apply an edit", async () => {
    await follow("sed");
    expect(await follow("npx cdktf diff")).toContain("autoCompactionRetention 1h → 2h");
    expect(visit.output).not.toContain("version check");

    const terminal = printed(/\/dev\/pts\/\d+/, await visit.type("tty\r"));
    await follow("npx cdktf deploy", /Approve/);
    // CDKTF shows its menu before it switches to raw mode. Until then, Enter arrives as Ctrl-J, which moves down.
    await expect.poll(() => asRoot(`stty --all --file=${terminal}`), WAIT).toContain("-icrnl");
    expect(await visit.type("\r")).toContain("Apply complete");
    await follow("cdktf-etcd roll", /\[y\/N\]/);
    expect(await visit.type("yes\r")).toContain(HEALTHY);

    expect(await visit.type("on etcd-2 cat /etc/etcd/etcd.env\r")).toContain("RETENTION=2h");
    expect(await visit.type("cdktf-etcd etcdctl get colour\r"), "lost write").toContain("green");
  });

  test("shell: cannot reach an account, or change a real project", async () => {
    expect(await visit.type("env\r")).not.toMatch(/production|real project|-destroy/);
    expect(await visit.type(`echo >/dev/tcp/127.0.0.1/${accountPort()}\r`)).toContain("refused");

    await visit.type(`cd "${folder}/real project"\r`);
    const accidents = [
      "cdktf-etcd up --yes",
      "cdktf-etcd pki renew etcd-0",
      "rm -r pki *.tfstate",
      "touch ../home/x",
    ];
    for (const command of accidents)
      expect(await visit.type(`${command}\r`)).toMatch(/read-only|a folder that you can write to/i);
  });

  test("shell: cannot change the host's clock, disks or kernel settings", async () => {
    expect(await visit.type("on etcd-0 setpriv --dump\r")).toMatch(/bounding set: (?!.*sys_time)/);
    expect(await visit.type("stat --format=%F /dev/loop0\r")).toContain("character special");
    expect(await visit.type(": >>/proc/sys/vm/swappiness\r")).toContain("Read-only");
  });

  test("exit: removes everything, and ignores the last command's exit code", async () => {
    await visit.type("false\r");
    await expectCleanEnd(() => follow("exit", /The lab is removed/));
    expect(await visit.exitCode).toBe(0);
  });

  test("Ctrl-Z: the tour continues after fg", async () => {
    visit = new Visit(`script -qec "PS1='home> ' bash --norc" /dev/null`);
    await visit.shows(/home> $/);
    await visit.type("npm run lab\r", /resources created/);
    await visit.type("\x1a", /Stopped.*home> /s);
    expect(await visit.type("fg; exit\r")).toContain(HEALTHY);
  });

  test("kill of the shell: removes everything, and exits with 1", async () => {
    await expectCleanEnd(() => visit.type("kill -9 $$\r", /error: the lab's shell ended unexpectedly/));
    expect(await visit.exitCode, visit.output).toBe(1);
  });

  test("kill of npm: removes everything, although the lab belongs to root", async () => {
    visit = new Visit("npm run lab");
    await visit.shows(/(is attached.*){3}/s);
    await expectCleanEnd(() => visit.child.kill("SIGKILL"));
    expect(visit.output).not.toContain("$ cdktf-etcd verify");
  });

  test("kill of the process group: removes everything", async () => {
    visit = new Visit("npm run lab");
    await visit.shows(/(is attached.*){3}/s);
    await expectCleanEnd(() => process.kill(-visit.child.pid!, "SIGKILL"));
  });

  test("SIGTERM to all processes, as at a logout: removes everything", async () => {
    visit = new Visit("npm run lab");
    await visit.shows(/(is attached.*){3}/s);
    await expectCleanEnd(() =>
      spawnSync(
        "kill",
        processTree(visit.child.pid!).map(({ pid }) => `${pid}`),
      ),
    );
  });

  test("tour: ends by itself without a terminal", async () => {
    visit = new Visit("npm run lab");
    expect(await visit.exitCode, visit.output).toBe(0);
    expect(visit.output).toMatch(/\$ cdktf-etcd verify.*is healthy.*The lab is removed/s);
  });

  test("tour: exits with 1 if the deploy fails", async () => {
    const provider = join("mirror", pathInMirror(PROVIDER_VERSION));
    asRoot(`rm ${provider}; mkdir ${provider}; cp /bin/false ${provider}/terraform-provider-aws`);
    visit = new Visit("npm run lab");
    expect(await visit.exitCode, visit.output).toBe(1);
    expect(visit.output).toMatch(/error: `npx cdktf deploy.* failed.*lab\.log/s);
  });

  test("cache: the printed command deletes it", async () => {
    expect(await new Visit(printed(/sudo rm .*/, tour)).exitCode).toBe(0);
    expect(existsSync(join(folder, "cache/cdktf-etcd-lab"))).toBe(false);
  });
});
