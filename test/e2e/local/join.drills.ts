/** The peer list that a new member gets. The targets local and ssh build it in the same way. */
import { Etcd3 } from "etcd3";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { CliProject } from "../../support/cli";
import { freePorts } from "../../support/free-ports";
import { RawMember } from "../../support/raw-member";
import { SLOW_MS, WAIT } from "../../support/timeouts";

async function deployOneMember(): Promise<CliProject> {
  const project = await CliProject.create({ members: 1, tls: false });
  await project.succeeds("up");
  return project;
}

/** Adds a voter by hand. etcd accepts any name when a member restarts. */
async function addMemberNamed(name: string, project: CliProject): Promise<void> {
  const first = project.running()["etcd-0"]!;
  const [endpoint = "", peerUrl = ""] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const start = async (nameFlag: string): Promise<RawMember> => {
    const flags = [
      nameFlag,
      `--data-dir=${join(project.folder, "other")}`,
      `--listen-client-urls=${endpoint}`,
      `--advertise-client-urls=${endpoint}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster=etcd-0=${first.peerUrl},other=${peerUrl}`,
      "--initial-cluster-state=existing",
    ];
    const member = new RawMember("other", endpoint, peerUrl, first.etcd, flags, undefined, undefined);
    onTestFinished(() => member.kill());
    member.start();
    await member.ready();
    return member;
  };

  await project.succeeds("etcdctl", "member", "add", "other", `--peer-urls=${peerUrl}`);
  await (await start("--name=other")).kill();
  await start(`--name=${name}`);
  await vi.waitUntil(async () => (await project.etcdctl(["member", "list"])).output.includes(name), SLOW_MS);
}

describe("a new member", { timeout: SLOW_MS }, () => {
  test("up: adds it although the name of a member has a line feed, a comma and `=`", async () => {
    const project = await deployOneMember();
    await addMemberNamed("a,b\nLD_PRELOAD=/c", project);
    await project.define({ members: 2, tls: false });

    const up = project.start(["up"]);
    // The final check would keep waiting, because one member is not in the definition.
    await vi.waitUntil(() => up.child.exitCode !== null || up.output().includes("promoted"), SLOW_MS);
    up.child.kill();

    expect((await up.result).output).toContain("etcd-1: promoted to a voting member");
  });

  test("up: refuses a peer URL that would add an entry to the list, and its advice helps", async () => {
    const project = await deployOneMember();
    const { clientUrl, peerUrl } = project.running()["etcd-0"]!;
    // etcdctl would split the URL at its comma.
    const etcd = new Etcd3({ hosts: clientUrl });
    onTestFinished(() => etcd.close());
    const { members } = await etcd.cluster.memberList({});
    await etcd.cluster.memberUpdate({ ID: members[0]!.ID, peerURLs: [peerUrl, "http://a,b=c:1"] });
    await project.define({ members: 2, tls: false });

    const { stderr } = await project.run(["up"]);

    expect(stderr).toContain('invalid peer URL "http://a,b=c:1"');
    const [advice = ""] = /etcdctl member update [^`]+/.exec(stderr) ?? [];
    await project.succeeds(...advice.replace("URL", peerUrl).split(" "));
    await project.succeeds("up");
  });

  test("up: says in the plan that it moves the data of a removed member aside, and that it may be newer", async () => {
    const project = await deployOneMember();
    await project.define({ members: 2, tls: false });
    expect(await project.succeeds("up")).not.toMatch(/moved|may be newer/);
    const [, id = ""] =
      /^(\w+), started, etcd-1,/m.exec(await project.succeeds("etcdctl", "member", "list")) ?? [];
    // etcd refuses this until the members have been connected for five seconds. The removed one may exit too early to
    // respond.
    const remove = ["member", "remove", id, `--endpoints=${project.running()["etcd-0"]!.clientUrl}`];
    await expect
      .poll(async () => (await project.etcdctl(remove)).output, WAIT)
      .toMatch(/removed from|member not found/);

    const output = await project.succeeds("up");

    expect(output).toMatch(/^warning: the data of etcd-1 may be newer.*\n.*#data-of-an-unknown-member$/m);
    expect(output).toMatch(/^etcd-1: add, .*; its existing data is moved aside\n[^]*etcd-1: moved its data/m);
  });

  test("up: counts the peers in its list as voters if all other files are lost", async () => {
    const project = await deployOneMember();
    await project.define({ members: 2, tls: false });
    await project.succeeds("up");
    await project.succeeds("down");
    rmSync(project.memberFolder("etcd-0").path, { recursive: true });
    expect((await project.shell("rm .cdktf-etcd/e2e/*.json")).code).toBe(0);

    const { stderr } = await project.run(["up", "--dry-run"]);

    expect(stderr).toContain("the data of etcd-0 is missing");
  });
});
