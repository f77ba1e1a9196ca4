/** Changes over SSH while a disk hangs, or two followers cannot reach each other. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { endGroup, type RunningCli } from "../../support/captured-program";
import { ENDPOINT_STATUS, parseEndpointStatus } from "../../support/endpoint-status";
import { labProblem } from "../../support/lab/image/requirements";
import {
  etcdctl,
  expectVoters,
  printed,
  TIMEOUT,
  underLoad,
  unitProperty,
  up,
  UP,
  voters,
} from "../../support/lab/ssh/expectations";
import { CLI, SshLab, THREE } from "../../support/lab/ssh/ssh-lab";
import { hangDisk } from "../../support/slow-disk";
import { stopAfterFailure } from "../../support/stop-after-failure";
import { SLOW_MS, STEP_MS, WAIT } from "../../support/timeouts";

const STILL_WAITING = /etcd03: still waiting; if its disk hangs, see docs\/recovery.md#a-hung-disk/;

let lab: SshLab;

const processes = (): Promise<string[]> =>
  Promise.all(THREE.map((name) => unitProperty(lab, name, "MainPID")));
const hang = async (name: string) => hangDisk(await lab.machine(name).pidOf("etcd.service"));

/** Cuts the power of a machine whose disk hangs. The disk never completes another write. */
async function turnOff(name: string, endHang: () => Promise<void>): Promise<void> {
  await lab.machine(name).freeze();
  // etcd cannot exit while strace holds it.
  await Promise.all([lab.machine(name).cutPower(), endHang()]);
}

async function pressCtrlC(running: RunningCli): Promise<void> {
  endGroup(running.child, "SIGINT");
  console.log((await running.result).output);
}

async function leader(): Promise<string | undefined> {
  const { endpoint } =
    parseEndpointStatus(await etcdctl(lab, ...ENDPOINT_STATUS)).find((one) => one.isLeader) ?? {};
  return THREE.find((name) => lab.endpoint(name) === endpoint);
}

async function makeLeader(name: string): Promise<void> {
  await etcdctl(lab, "move-leader", (await voters(lab))[name]!);
}

/** Waits until no connection to the peer is waiting to send dropped packets again. */
async function untilReconnected(name: string, peer: string): Promise<void> {
  const connections = () => lab.on(name, `ss -Htin state established dst ${lab.address(peer)}`);
  await expect.poll(connections, { timeout: SLOW_MS, interval: 2000 }).not.toContain("backoff:");
}

/** Runs a command that must fail, and stop no member. @returns its output */
async function stopsNone(...args: string[]): Promise<string> {
  const before = await processes();
  const { code, output } = await lab.run(...args);
  console.log(`$ cdktf-etcd ${args.join(" ")}\n${output}`);
  expect(await processes(), "lost quorum").toEqual(before);
  expect(code).toBe(4);
  return output;
}

describe("three machines", { timeout: STEP_MS, skip: labProblem() !== undefined }, () => {
  stopAfterFailure();
  beforeAll(async () => {
    lab = await SshLab.create();
    await up(lab);
  }, STEP_MS);
  afterAll(() => lab?.dispose(), STEP_MS);

  test("roll and up: keep the leader while its followers cannot reach each other", async () => {
    await makeLeader("etcd01");
    await lab.firewall("etcd02", `ip saddr ${lab.address("etcd03")} drop`);
    await lab.firewall("etcd03", `ip saddr ${lab.address("etcd02")} drop`);

    const roll = ["roll", "etcd01", "--yes", "--timeout", TIMEOUT];
    expect(await stopsNone(...roll)).toMatch(/took the leadership back[^]*can reach each other's peer ports/);
    await vi.waitFor(async () => expect(await leader()).toBe("etcd01"), WAIT);

    await lab.define({ members: ["etcd02", "etcd03"] });
    expect(await stopsNone(...UP)).toMatch(/so etcd01 is not changed[^]*2 minutes to reconnect/);
    await expectVoters(lab, THREE);
    await lab.define({ members: THREE });

    await lab.firewall("etcd02");
    await lab.firewall("etcd03");
    await Promise.all([untilReconnected("etcd02", "etcd03"), untilReconnected("etcd03", "etcd02")]);
    expect(await underLoad(lab, () => lab.succeeds(...roll))).toContain("etcd01: moved the leadership to");
  });

  test("roll and up: change no other member while the disk of a follower hangs", async () => {
    await makeLeader("etcd01");
    await hang("etcd03");

    const stuck = `${lab.endpoint("etcd03")} does not complete a request through Raft`;
    expect(await stopsNone("roll", "etcd02", "--yes", "--timeout", "8s")).toContain(stuck);
    await lab.define({ members: ["etcd01", "etcd03"] });
    onTestFinished(() => lab.define({ members: THREE }));
    expect(await stopsNone("up", "--yes", "--timeout", "8s")).toContain(stuck);
  });

  test("up: names a replaced leader whose disk stays hung, and removes it when its machine is off", async () => {
    const healthy = ["etcd01", "etcd02"];
    await makeLeader("etcd03");
    const endHang = await hang("etcd03");
    await stopsNone("roll", "etcd02", "--yes", "--timeout", "8s");
    await lab.define({ members: healthy });

    const removeMember = async (): Promise<void> => {
      const inStep = lab.start([...CLI, ...UP]);
      await printed(inStep, /etcd03: removed from the member list/);
      await printed(inStep, STILL_WAITING);
      await pressCtrlC(inStep);

      const holder = (): Promise<string> => lab.on("etcd03", "cat /run/cdktf-etcd.lock");
      const firstHolder = await holder();
      const interrupted = lab.start([...CLI, ...UP]);
      await expect.poll(holder, WAIT).not.toBe(firstHolder);
      await pressCtrlC(interrupted);

      const atLock = lab.start([...CLI, ...UP]);
      await printed(atLock, STILL_WAITING);
      await turnOff("etcd03", endHang);
      const { code, output } = await atLock.result;
      console.log(output);
      expect(output).not.toMatch(/etcd0[12]: still waiting/);
      expect(output).toMatch(/etcd03: the SSH connection was lost\n *run the same command again/);
      expect(code).toBe(4);

      expect(await up(lab)).toContain("is healthy");
    };
    await underLoad(lab, removeMember, healthy);
    await expectVoters(lab, healthy);
  });

  test("up: removes two of five members whose disks stay hung, when their machines are off", async () => {
    const healthy = ["etcd01", "etcd02", "etcd04"];
    await lab.add("etcd04", "etcd05", "etcd06");
    await lab.define({ members: [...healthy, "etcd05", "etcd06"] });
    await up(lab);
    await makeLeader("etcd01");
    const endHangs = [await hang("etcd05"), await hang("etcd06")] as const;

    const refusal = await lab.run("roll", "etcd05", "--yes", "--timeout", "8s");
    expect(refusal.output).toContain("see docs/recovery.md#a-hung-disk");
    expect(refusal.code).toBe(4);

    const removeMembers = async (): Promise<void> => {
      await turnOff("etcd05", endHangs[0]);
      await turnOff("etcd06", endHangs[1]);
      await lab.define({ members: healthy });
      expect(await up(lab)).toContain("is healthy");
    };
    await underLoad(lab, removeMembers, healthy);
    await expectVoters(lab, healthy);
  });
});
