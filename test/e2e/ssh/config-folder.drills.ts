/** The refusal of an /etc/etcd that others can write to. The tests share one cluster, and run in this order. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import {
  answerPrompt,
  etcdctl,
  expectVoters,
  problemRow,
  readiness,
  refuses,
  RESTORE,
  sudoCommands,
  up,
  UP,
} from "../../support/lab/ssh/expectations";
import { CLI, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };
const PROBLEM = "users other than root can write to /etc/etcd";

/** The owner, group and mode of the folder on each machine, and optional ACL entries, e.g. `etcd:root 700`. */
type Folders = readonly [string, string, string];

/** Takes the parts of one entry of {@link Folders}. The machines do not have setfacl. */
const SET_FOLDER = `mkdir -p /etc/etcd; chown "$1" /etc/etcd; chmod "0$2" /etc/etcd
  [ $# -lt 3 ] || echo "a /etc/etcd - - - - $3" | systemd-tmpfiles --create -`;

let lab: SshLab;

const onAll = (commands: string, ...args: string[]): Promise<string[]> =>
  Promise.all(THREE.map((name) => lab.on(name, commands, ...args)));
const processes = (): Promise<string[]> => onAll("systemctl show --value -p MainPID etcd");

async function setFolders(states: Folders): Promise<void> {
  await Promise.all(THREE.map((name, index) => lab.on(name, SET_FOLDER, ...states[index]!.split(" "))));
}

/** Checks that the preflight names exactly these machines, and returns its output. */
function expectNamed(output: string, machines: readonly string[] = THREE): string {
  expect(THREE.filter((name) => problemRow(name, PROBLEM).test(output))).toEqual(machines);
  return output;
}

/** Checks that the advice has only one command, and runs it on the machines. */
async function follow(advice: string, machines: readonly string[] = THREE): Promise<void> {
  const commands = [...new Set(sudoCommands(advice))];
  expect(commands, advice).toHaveLength(1);
  await Promise.all(machines.map((name) => lab.on(name, commands[0]!)));
}

/** Checks that each member accepts a new connection, for which etcd reads its certificate again. */
async function expectServing(): Promise<void> {
  const health = await etcdctl(lab, "endpoint", "health", "--write-out", "json");
  expect(JSON.parse(health)).toMatchObject(THREE.map(() => ({ health: true })));
}

describe("/etc/etcd", OPTIONS, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("up: refuses an admin's folder on machines that lack the user etcd, its group, or both", async () => {
    await lab.on("etcd02", "groupadd --system etcd");
    await lab.on("etcd03", "useradd --system --gid nogroup etcd");
    await setFolders(["admin:users 700", "admin:etcd 750", "root:users 775"]);

    await follow(expectNamed(await refuses(lab, UP)));

    await up(lab);
  });

  test("maintain: renews nothing, and its advice keeps the access of an etcd whose unit has a new group", async () => {
    const dropIn = "/etc/systemd/system/etcd.service.d/group.conf";
    const write = `echo "$1" | install -Dm 644 /dev/stdin ${dropIn}; systemctl daemon-reload`;
    await onAll(write, "[Service]\nGroup=users");
    await setFolders(["root:root 755", "root:etcd 770", "root:etcd 770"]);
    await lab.succeeds("pki", "renew", "--all");

    const output = await refuses(lab, ["maintain"]);
    expect(output).toContain(`${PROBLEM} on etcd02 and etcd03`);
    await follow(output, ["etcd02", "etcd03"]);

    await expectServing();
    expect(await lab.succeeds("maintain")).toContain("installed on etcd01, etcd02 and etcd03");
    await expectServing();
    await onAll(`rm ${dropIn}; systemctl daemon-reload`);
  });

  test.each<[Folders]>([
    [["etcd:etcd 700", "etcd:root 700", "etcd:etcd 701"]],
    [["root:etcd 770", "root:users 775", "root:root 1777"]],
    [["admin:etcd 710", "etcd:etcd 2750", "etcd:users 750"]],
    [["etcd:etcd 700 user:admin:rwx", "root:root 700 user:etcd:rwx", "root:etcd 750 group:users:rwx"]],
  ])("up: refuses %j, and its advice keeps the members serving", async (states) => {
    const before = await processes();
    await setFolders(states);

    await follow(expectNamed(await refuses(lab, UP)));

    await expectServing();
    expect(await up(lab)).toContain("no changes");
    expect(await processes()).toEqual(before);
  });

  test("up: its advice also opens a folder that etcd cannot enter", async () => {
    await setFolders(["etcd:etcd 644", "etcd:root 655", "admin:etcd 705"]);
    await follow(expectNamed(await refuses(lab, UP)));
    await expectServing();
  });

  test("up: its advice names the user's own secrets, and does not open the members' keys to others", async () => {
    await setFolders(["etcd:etcd 700", "etcd:etcd 700", "etcd:etcd 700"]);
    const advice = expectNamed(await refuses(lab, UP));
    expect(advice).toMatch(/your own secrets.*`sudo /);

    await follow(advice);

    const read = "runuser -u admin -- sh -c 'ls /etc/etcd; cat /etc/etcd/tls/*.key /etc/etcd/tls/peer.key'";
    expect(await onAll(`${read} 2>/dev/null || :`)).toEqual(["", "", ""]);
  });

  test("roll: does not stop a member whose folder is opened after the preflight", async () => {
    const before = await processes();
    const mustFail = ["sh", "-c", '! "$@"', "sh", ...CLI, "roll", "etcd02"];
    const output = await answerPrompt(lab, mustFail, /\[y\/N\]/, async () => {
      await lab.on("etcd02", "chown etcd /etc/etcd");
      return "yes";
    });

    expect(output).toContain(`etcd02: ${PROBLEM}`);
    expect(await processes()).toEqual(before);
    await follow(output, ["etcd02"]);
  });

  test("verify and backup: work with an open folder", async () => {
    await lab.on("etcd03", "chown etcd /etc/etcd");
    expect(await readiness(lab)).toMatch(/^passed/);
    await lab.succeeds("backup", "take");
    await lab.succeeds("backup", "drill");
  });

  test.each([
    [RESTORE],
    [["restore", "--dry-run"]],
    [["up", "--dry-run"]],
    [["roll", "--all", "--yes"]],
    [["pki", "rotate-ca", "--yes"]],
  ])("%j: changes no machine if one has an open folder", async (args) => {
    expectNamed(await refuses(lab, args), ["etcd03"]);
  });

  test("down: works with an open folder, and up starts the members after its advice", async () => {
    await lab.succeeds("down", "--yes");
    await follow(expectNamed(await refuses(lab, UP), ["etcd03"]), ["etcd03"]);
    await up(lab);
    await expectServing();
  });

  test("up: names a machine that leaves the cluster, and removes it after its advice", async () => {
    await lab.on("etcd03", "chown etcd /etc/etcd");
    await lab.define({ members: ["etcd01", "etcd02"] });

    await follow(expectNamed(await refuses(lab, UP), ["etcd03"]), ["etcd03"]);

    await up(lab, "--allow-downtime");
    await expectVoters(lab, ["etcd01", "etcd02"]);
  });

  test("down --delete-data: uninstalls etcd from an open folder", async () => {
    await lab.on("etcd01", "chown etcd /etc/etcd");
    await lab.succeeds("down", "--delete-data", "--yes");
    expect(await onAll("ls -A /etc/etcd 2>/dev/null || :")).toEqual(["", "", ""]);
  });
});
