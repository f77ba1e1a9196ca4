/** What replacements on AWS, defragmentation and backups do while members of a real cluster have failed. */
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { backUpFirst } from "../../lib/backups/take";
import { leaderAndFollowers } from "../../lib/changes/cluster-state";
import { StateChangedError } from "../../lib/changes/machines";
import { askMembers } from "../../lib/changes/membership";
import { ClusterClient } from "../../lib/client";
import type { MemberStatus } from "../../lib/client/member-status";
import { AwsMachines } from "../../lib/targets/aws/machines";
import { LocalBackupStore } from "../../lib/targets/local/backups";
import { findLocalTools } from "../../lib/targets/local/find-etcd";
import { raiseCorruptAlarm } from "../support/corruption";
import { local } from "../support/definitions";
import { defaultEtcd } from "../support/etcd";
import { cli, inEmptyFolder } from "../support/in-process";
import { RawCluster } from "../support/raw-cluster";
import { WAIT } from "../support/timeouts";

const progress = { signal: new AbortController().signal, onLine: () => undefined };

let cluster: RawCluster;
beforeAll(async () => {
  cluster = await RawCluster.start({ binaries: await defaultEtcd() });
});
beforeEach(async () => {
  for (const member of cluster.members) if (!member.isRunning) member.start();
  await Promise.all(cluster.members.map((member) => member.ready()));
});
afterAll(() => cluster?.stop());

/** Leaves a quorum with a leader. */
async function stopThird(): Promise<void> {
  await cluster.member("etcd-3").kill();
  await vi.waitFor(() => cluster.etcdctl(["put", "key", "value"]), WAIT);
}

async function loseQuorum(): Promise<void> {
  for (const member of cluster.members.slice(1)) await member.kill();
}

const APPLIED = "Terraform has replaced the instance";

/** Restarts etcd-1 as on AWS. The run ends where Terraform would apply the plan. */
const replaceFirst = (options?: Parameters<typeof awsMachines>[0]): Promise<void> =>
  awsMachines(options).start({ kind: "restart", member: "etcd-1", reason: "as requested" }, { timeoutMs: 0 });

function awsMachines({ planned = ["etcd-1"], duringPlan = () => Promise.resolve() } = {}): AwsMachines {
  const { members, expectation } = cluster;
  const wanted = members.map(({ name, peerUrl }) => ({
    name,
    peerUrl,
    settings: {},
    actualSettings: {},
    resource: `aws_instance.${name}`,
  }));
  const resources = planned.map((name) => ({
    type: "aws_instance",
    address: `aws_instance.${name}`,
    action: "replace",
  }));
  const options = {
    requested: ["etcd-1"],
    checkLock: () => Promise.resolve(),
    access: { connection: { expectation }, outputs: { members } },
    terraform: {
      plan: () => duringPlan().then(() => ({ resources })),
      apply: () => Promise.reject(new Error(APPLIED)),
    },
  } as unknown as ConstructorParameters<typeof AwsMachines>[1];
  return new AwsMachines(
    { wanted, learners: [], staying: [], leaving: [], instanceCount: 3 },
    options,
    progress,
  );
}

/** Like `roll`, this tries again after an election, which a busy machine can cause. */
const expectOutcome = (planned: string[], message: string): Promise<void> =>
  vi.waitFor(() => expect(replaceFirst({ planned })).rejects.toThrow(message), {
    timeout: 30_000,
    interval: 500,
  });

test("AwsMachines: replaces an instance while the others are healthy, but never two at once", async () => {
  await expectOutcome(["etcd-1"], APPLIED);
  await expectOutcome(["etcd-1", "etcd-2"], "would also change aws_instance.etcd-2");
});

test("AwsMachines: replaces no instance while another member is down, even if it fails during the plan", async () => {
  await expect(replaceFirst({ duringPlan: stopThird })).rejects.toThrow(StateChangedError);
  await stopThird();
  await expect(replaceFirst()).rejects.toThrow(StateChangedError);
  await loseQuorum();
  await expect(replaceFirst()).rejects.toThrow(StateChangedError);
});

test("AwsMachines: names the consoles before restore if no member starts", async () => {
  for (const member of cluster.members) await member.kill();
  const step = { kind: "start", member: "etcd-1", reason: "it is not running" } as const;
  await expect(awsMachines().start(step, { timeoutMs: 0 })).rejects.toMatchObject({
    remedy: expect.stringMatching(/^(to see why, run: aws .*\n){3}no member responds; .*restore/) as string,
  });
});

test("defrag: pauses no member while another is down", async () => {
  inEmptyFolder();
  await stopThird();
  const { stdout, stderr } = await cli("defrag", "--timeout", "1ms", ...cluster.cliOptions);
  expect(stderr).toContain("members can only be defragmented while all of them are healthy");
  expect(stdout).not.toMatch(/^etcd-\d:/m);
});

test("askMembers: one member with its own cluster and a higher term does not outvote two", async () => {
  await stopThird();
  const flags = ["--heartbeat-interval=10", "--election-timeout=50"];
  const alone = await RawCluster.start({
    binaries: await defaultEtcd(),
    size: 1,
    namePrefix: "alone",
    flags,
  });
  onTestFinished(() => alone.stop());
  const termOf = async (one: RawCluster) => Number((await one.statusOf(one.members[0]!)).raftTerm);
  while ((await termOf(alone)) <= (await termOf(cluster))) await alone.members[0]!.restart();

  // A busy machine can cause an election.
  await vi.waitFor(async () => {
    const answer = await askMembers([...alone.endpoints, ...cluster.endpoints], {});
    expect(answer?.listed.map(({ name }) => name).toSorted()).toEqual(["etcd-1", "etcd-2", "etcd-3"]);
  }, WAIT);
});

test("leaderAndFollowers: the higher term decides only a tie", () => {
  const member = (memberId: string, leaderId: string, raftTerm: bigint) => ({
    status: { memberId, leaderId, raftTerm, isLeader: memberId === leaderId } as MemberStatus,
  });
  const replaced = [member("a", "a", 2n), member("b", "a", 2n)];
  const elected = [member("c", "d", 3n), member("d", "d", 3n)];

  expect(leaderAndFollowers([...replaced, ...elected])).toEqual(elected.toReversed());
  expect(leaderAndFollowers([elected[1]!, ...replaced])).toEqual(replaced);
});

/** Takes a backup of etcd-1. By default, `restore` only selects the kind `regular`. */
async function kindOfBackup(): Promise<string> {
  const store = new LocalBackupStore(`${inEmptyFolder()}/demo`);
  const etcdPath = (await defaultEtcd()).etcd;
  const tools = await findLocalTools(local({ local: { etcdPath } }), progress.signal);
  const connection = { endpoints: cluster.endpoints.slice(0, 1), callTimeoutMs: 5000 };
  const backup = await ClusterClient.with(connection, (client) =>
    backUpFirst(client, "regular", { ...progress, store, tools }),
  );
  return backup.kind;
}

test("backup: is not a regular one if the member has no quorum", async () => {
  await loseQuorum();
  expect(await kindOfBackup()).toBe("no-quorum");
});

// This test is last, because the alarm stays.
test("backup: is not a regular one if the member may be corrupt", async () => {
  await raiseCorruptAlarm({ endpoints: cluster.endpoints });
  expect(await kindOfBackup()).toBe("suspect");
});
