/** Who can enter /etc/etcd after `up` has given it to root. The tests share one cluster, and run in this order. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { labProblem } from "../../support/lab/image/requirements";
import { fails, readiness, sudoCommands, up, UP } from "../../support/lab/ssh/expectations";
import { SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { STEP_MS } from "../../support/timeouts";

const OPTIONS = { timeout: STEP_MS, skip: labProblem() !== undefined };

/** Prints what a user who is only in the group `$1` can do with the folder, such as `rx`. */
const RIGHTS = `for right in r w x; do
  if setpriv --reuid=nobody --regid="$1" --clear-groups test -$right /etc/etcd; then printf $right; fi
done`;
/** Fails unless the running etcd, and one that starts later, can enter the folder. */
const ETCD_ENTERS = `status=/proc/$(systemctl show --value -p MainPID etcd)/status
  groups=$(sed -n 's/^Groups://p' $status | xargs | tr ' ' ,)
  setpriv --reuid=etcd --regid=etcd --groups=$groups test -x /etc/etcd
  setpriv --reuid=etcd --regid=etcd --init-groups test -x /etc/etcd`;

/** The owner, group and mode of the folder on each machine, e.g. `etcd:root 700`. */
type Folders = readonly [string, string, string];

let lab: SshLab;

const onAll = (commands: string, ...args: string[]): Promise<string[]> =>
  Promise.all(THREE.map((name) => lab.on(name, commands, ...args)));
const processes = (): Promise<string[]> => onAll("systemctl show --value -p MainPID etcd");
const folders = (): Promise<string[]> => onAll("stat -c '%U:%G %a' /etc/etcd");

async function setFolders(states: Folders): Promise<void> {
  const change = 'mkdir -p /etc/etcd; chown "$1" /etc/etcd; chmod "0$2" /etc/etcd';
  await Promise.all(THREE.map((name, index) => lab.on(name, change, ...states[index]!.split(" "))));
}

/** Runs `up`, and checks that etcd can enter the folder without a restart, and that others have gained nothing. */
async function expectGivenToRoot(): Promise<void> {
  const rightsOfOthers = async (): Promise<string[]> => [
    ...(await onAll(RIGHTS, "nogroup")),
    ...(await onAll(RIGHTS, "users")),
  ];
  const rights = await rightsOfOthers();
  const before = await processes();

  await up(lab);

  await onAll(ETCD_ENTERS);
  expect(await processes()).toEqual(before);
  expect(await rightsOfOthers()).toEqual(rights.map((old) => old.replace("w", "")));
}

describe("/etc/etcd", OPTIONS, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("up: takes the folder from an admin on machines that lack the user etcd, its group, or both", async () => {
    await lab.on("etcd02", "groupadd --system etcd");
    await lab.on("etcd03", "useradd --system --gid nogroup etcd");
    await setFolders(["admin:users 701", "admin:etcd 750", "admin:users 775"]);

    await up(lab);

    expect(await folders()).toEqual(["root:users 701", "root:etcd 750", "root:users 755"]);
    await onAll(ETCD_ENTERS);
  });

  test.each<[Folders, Folders]>([
    [
      ["etcd:etcd 701", "etcd:etcd 705", "etcd:etcd 745"],
      ["root:etcd 751", "root:etcd 755", "root:etcd 755"],
    ],
    [
      ["etcd:etcd 700", "etcd:etcd 710", "etcd:etcd 1767"],
      ["root:etcd 750", "root:etcd 710", "root:etcd 1755"],
    ],
    [
      ["etcd:root 700", "etcd:root 750", "etcd:root 704"],
      ["root:etcd 750", "root:etcd 750", "root:etcd 754"],
    ],
    [
      ["etcd:users 701", "etcd:users 755", "etcd:users 700"],
      ["root:users 701", "root:users 755", "root:etcd 750"],
    ],
    [
      ["admin:etcd 710", "admin:users 701", "root:etcd 730"],
      ["root:etcd 710", "root:users 701", "root:etcd 710"],
    ],
  ])("up: turns %j into %j", async (before, after) => {
    await setFolders(before);
    await expectGivenToRoot();
    expect(await folders()).toEqual(after);
  });

  test.each([
    ["was added to", "usermod --append --groups adm etcd"],
    ["has started with", "systemctl restart etcd"],
    ["was removed from", "gpasswd --delete etcd adm"],
  ])("up: keeps the folder open to an etcd that %s the folder's group", async (_, change) => {
    for (const name of THREE) await lab.on(name, change);
    await setFolders(["etcd:adm 701", "etcd:adm 750", "etcd:adm 700"]);
    await expectGivenToRoot();
    for (const folder of await folders()) expect(folder).toMatch(/^root:/);
  });

  test("up: does not count on the user's primary group, which systemd replaces", async () => {
    await lab.on("etcd03", "systemctl stop etcd");
    await setFolders(["root:root 755", "root:root 755", "etcd:nogroup 750"]);
    expect(await up(lab)).toContain("etcd03: started");
    expect((await folders())[2]).toBe("root:etcd 750");
  });

  test("up: stops if no group fits both the running etcd and the next one", async () => {
    const dropIn = "/etc/systemd/system/etcd.service.d/group.conf";
    const write = `echo "$1" | install -Dm 644 /dev/stdin ${dropIn}; systemctl daemon-reload`;
    await onAll(write, "[Service]\nGroup=users");
    await setFolders(["etcd:etcd 700", "etcd:etcd 700", "etcd:etcd 700"]);

    expect(await fails(lab, ...UP)).toContain("a new group of etcd.service would keep etcd out");
    await onAll(ETCD_ENTERS);

    await onAll(`rm ${dropIn}; systemctl daemon-reload`);
    await up(lab);
    await onAll(ETCD_ENTERS);
    expect(await folders()).toEqual(THREE.map(() => "root:etcd 750"));
  });

  test("up: names a folder that etcd cannot enter, and its advice opens it", async () => {
    for (const states of [
      ["root:etcd 701", "root:etcd 700", "root:root 750"],
      ["etcd:etcd 644", "etcd:root 655", "admin:etcd 705"],
    ] as const) {
      await setFolders(states);
      const output = await fails(lab, ...UP);
      const rows = output.split(/^(?=\W*etcd0\d\b.*cannot enter \/etc\/etcd)/m).slice(1);
      expect(rows).toHaveLength(3);
      expect(output).toContain("check that no secret in it is world-readable");

      for (const [index, name] of THREE.entries()) await lab.on(name, sudoCommands(rows[index]!)[0]!);
      await expectGivenToRoot();
    }
  });

  test("up: keeps the folder open to a running etcd whose user and group were deleted", async () => {
    await setFolders(["etcd:etcd 701", "root:root 755", "root:root 755"]);
    await lab.on("etcd01", "sed -i /^etcd:/d /etc/passwd /etc/shadow /etc/group /etc/gshadow");
    await up(lab);
    await onAll(ETCD_ENTERS);
  });

  test("etcd: starts after a reboot", async () => {
    await lab.reboot("etcd01");
    await lab.on("etcd01", "systemctl start etcd");
    expect(await readiness(lab)).toMatch(/^passed/);
  });
});
