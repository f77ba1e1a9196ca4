/** Changes of the definition, which must not cost the quorum. */
import { expect, vi } from "vitest";
import type { CliResult } from "../../../support/cli";
import type { TestEtcd } from "../../../support/etcd";
import { lockHolder } from "../../../support/lab/bucket-objects";
import type { Lab } from "../../../support/lab/lab";
import { succeeds } from "../../../support/succeeds";
import { HANG_MS } from "../../../support/timeouts";
import { instanceIds, memberList } from "../support/shared-lab";
import type { Fault } from "./fault";

const WAIT = { timeout: 2 * HANG_MS, interval: 1000 };

/** Names of the members whose instances Terraform has created, in order. */
export const created = (output: string): string[] =>
  [...output.matchAll(/aws_instance\.(\S+)_instance\w*: Creation complete/g)].map(([, name = ""]) => name);

/** Waits until a command has replaced an instance. @returns the name of its member */
async function firstReplaced(lab: Lab, command: Promise<CliResult>): Promise<string> {
  const before = instanceIds(lab);
  let ended: CliResult | undefined;
  void command.then((result) => (ended = result));
  const find = () => lab.machines.find(({ instanceId }) => !before.includes(instanceId))?.name;
  await vi.waitUntil(() => find() ?? ended, WAIT);
  return find() ?? expect.fail(ended?.output);
}

async function expectRelease(lab: Lab, { release }: TestEtcd): Promise<void> {
  for (const machine of lab.machines) expect(await machine.run(["etcd", "--version"])).toContain(release);
}

export const oneReplaced: Fault = {
  title: "`roll` replaces the leader's instance; `up` is started meanwhile",
  isChange: true,
  async run({ lab, leader, causeFault, note }) {
    const name = await leader();
    const roll = causeFault(() => lab.change("roll", name));
    await vi.waitUntil(() => lockHolder(lab), WAIT);
    const others = ["up --yes", "restore --yes", "defrag", "pki rotate-ca --yes"];
    const refusals = await Promise.all(others.map((line) => lab.project.run(line.split(" "))));
    const output = await succeeds(roll);
    for (const refusal of refusals)
      expect(refusal.output).toMatch(/error: the cluster is being changed by .* on \S+ \(pid \d+, since /);
    expect(created(output)).toEqual([name]);
    expect(output).toContain("cluster demo on AWS is healthy");
    expect(output).not.toMatch(/for production|still to do/);
    note("`up` names the first run, and changes nothing");
  },
};

export const upgradeKilled = (etcd: TestEtcd): Fault => ({
  title: "etcd is upgraded; `up` is killed during the first replacement, and run again",
  isChange: true,
  async run({ lab, causeFault }) {
    await lab.define({ etcd });
    // Without its pauses, Terraform would be done before the kill.
    const killed = causeFault(() => lab.project.terraform.withRealWaits(() => lab.change("up")));
    const first = await firstReplaced(lab, killed);
    const lock = (await lockHolder(lab)) ?? "";
    await succeeds(lab.project.shell(`kill -KILL ${/pid (\d+)/.exec(lock)?.[1]}`));
    expect((await killed).output).toMatch(
      /: replace its instance, .* → .* \(leader, last\)[^]*saved before-upgrade_/,
    );
    // Terraform finishes its step, and has the lock of the state until then.
    let again: CliResult;
    do again = await lab.change("up");
    while (again.output.includes("Error acquiring the state lock"));
    expect(again.code, again.output).toBe(0);
    expect([first, ...created(again.output)].toSorted()).toEqual(await memberList(lab));
    await expectRelease(lab, etcd);
  },
});

export const upgradeWithSecondFailure = (etcd: TestEtcd): Fault => ({
  title: "`cdktf deploy` changes the release; during `roll --stack`, the leader's machine fails",
  isChange: true,
  async run({ lab, health, leader, causeFault, note }) {
    await lab.define({ etcd });
    const warnings = (await succeeds(lab.deploy("npx cdktf deploy demo-aws"))).replace(/[\s│]+/g, " ");
    expect(warnings).toMatch(new RegExp(`Outdated: etcd-0, etcd-1, etcd-2 .*? → ${etcd.release}`));
    const roll = causeFault(() => lab.change("roll", "--stack", "cdktf.out/stacks/demo-aws"));
    const first = await firstReplaced(lab, roll);
    await vi.waitUntil(() => health.last(lab.endpoint(first))?.isHealthy === false, WAIT);
    await health.healthy(lab.endpoints);
    const failed = await leader();
    await lab.machine(failed).cutPower();
    expect(created(await succeeds(roll))).toEqual([first, failed, expect.any(String)]);
    note("the failed machine is replaced before the next healthy one");
    await expectRelease(lab, etcd);
  },
});

export const grownAndShrunk: Fault = {
  title: "`up` changes 3 → 5 → 3 members; at first, a new machine cannot reach its peers",
  isChange: true,
  async run({ lab, causeFault, note }) {
    const before = instanceIds(lab);
    await lab.define({ members: 5 });
    lab.cutOffAtBoot.add("etcd-3");
    const growing = causeFault(() => lab.change("up"));
    let hasEnded = false;
    void growing.then(() => (hasEnded = true));
    const refusal = () => /etcd: REFUSED to start: [^.]*/.exec(lab.machines[3]?.console ?? "")?.[0];
    // The other new member does not have to wait for it.
    await vi.waitUntil(
      async () => hasEnded || (refusal() && (await memberList(lab)).includes("etcd-4")),
      WAIT,
    );
    await lab.network.endPartitions();
    expect(created(await succeeds(growing)).toSorted()).toEqual(["etcd-3", "etcd-4"]);
    expect((await growing).output).toMatch(/still to do:[^]*share the definition and pki\/demo /);
    note(`etcd-3: ${refusal()}`);
    expect(await memberList(lab)).toEqual(["etcd-0", "etcd-1", "etcd-2", "etcd-3", "etcd-4"]);

    await lab.define({ members: 3 });
    expect(await succeeds(lab.change("up"))).toMatch(/still to do:[^]*share the definition with /);
    expect(await memberList(lab)).toEqual(["etcd-0", "etcd-1", "etcd-2"]);
    expect(instanceIds(lab)).toEqual(before);
  },
};
