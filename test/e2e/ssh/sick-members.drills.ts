/** Changes over SSH while a disk hangs, or two followers cannot reach each other. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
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

let lab: SshLab;

const processes = (): Promise<string[]> =>
  Promise.all(THREE.map((name) => unitProperty(lab, name, "MainPID")));
const hang = async (name: string) => hangDisk(await lab.machine(name).pidOf("etcd.service"));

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

  test("up: removes a replaced leader whose disk hangs, and adds it again when the disk has recovered", async () => {
    await makeLeader("etcd03");
    const endHang = await hang("etcd03");
    await stopsNone("roll", "etcd02", "--yes", "--timeout", "8s");

    await lab.define({ members: ["etcd01", "etcd02"] });
    const removal = lab.start([...CLI, ...UP]);
    await printed(removal, /etcd03: removed from the member list/);
    await endHang();
    const { code, output } = await removal.result;
    expect(code, output).toBe(0);

    await lab.define({ members: THREE });
    await up(lab);
    await expectVoters(lab, THREE);
  });
});
