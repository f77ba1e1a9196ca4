/** Runs drawn steps against a cluster, like a user who repeats a failed command and follows its advice. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";
import { parseBackupName } from "../../../../lib/backups/backup";
import { pollUntil } from "../../../../lib/common/poll";
import { endGroup, type CliResult, type RunningCli } from "../../../support/captured-program";
import { STACK } from "../../../support/cli";
import type { TestEtcd } from "../../../support/etcd";
import { CLI } from "../../../support/lab/ssh/ssh-lab";
import type { AcknowledgedWrite } from "../../../support/load/write-program";
import { HANG_MS } from "../../../support/timeouts";
import { findDifference, Writes } from "./invariants";
import { nameOf, type ObservingDriver } from "./members";
import type { Definition, Operation, Step } from "./steps";

const COMMANDS: Partial<Record<Operation, string>> = {
  roll: "roll --all",
  defrag: "defrag",
  renew: "pki renew --all",
  "rotate-ca": "pki rotate-ca",
  backup: "backup take",
  // A run that has no backup to restore yet takes one.
  restore: "backup take",
  down: "down",
};
/** By hand, for `auth: keep`. After the first time, some of these fail, because the users exist. */
const ENABLE_AUTHENTICATION = [
  "user add root --no-password",
  "user grant-role root root",
  "user add operator --no-password",
  "user grant-role operator root",
  "auth enable",
];
const ADVICE = /`cdktf-etcd ((?:restore --from \w+[_\d]|pki renew|pki init|roll |up)[^`]*)`/g;
const ASKS = /^(up|down|roll|restore|pki rotate-ca)\b/;
const RESTARTS = /^(up|roll|defrag|pki rotate-ca)\b/;

interface KnownBackup {
  readonly name: string;
  readonly release: number;
  /** The writes that it must contain. */
  readonly writes: readonly AcknowledgedWrite[];
}

export class Run {
  private readonly backups: KnownBackup[] = [];
  /** Whether the cluster may have only one member, whose restart is an outage. */
  private allowsDowntime = false;

  constructor(
    private readonly driver: ObservingDriver,
    private readonly releases: readonly TestEtcd[],
    private definition: Definition,
    private readonly log: (line: string) => void,
  ) {}

  /** @throws AssertionError at the first invariant that does not hold */
  async run(steps: readonly Step[]): Promise<void> {
    await this.define(this.definition);
    await this.repair("up", 2);
    const writes = new Writes(this.driver);
    onTestFinished(() => writes.stop());
    for (const [index, step] of steps.entries()) {
      const { operation, fault, moment } = step;
      this.log(
        `step ${index + 1}: ${operation}; fault: ${fault} (line ${moment.lines} + ${moment.delayMs} ms)`,
      );
      await this.step(step, writes);
    }
    await this.repair("down", 1);
  }

  private async step(step: Step, writes: Writes): Promise<void> {
    const { operation, fault } = step;
    const { release, members } = this.definition;
    this.allowsDowntime = members.length === 1;
    const restorable = this.backups.filter((backup) => backup.release <= release);
    const backup = operation === "restore" ? step.pick(restorable) : undefined;
    const command = backup === undefined ? (COMMANDS[operation] ?? "up") : `restore --from ${backup.name}`;
    await this.define(step.definition);
    if (operation === "auth") for (const line of ENABLE_AUTHENTICATION) await this.command(`etcdctl ${line}`);

    const first = await this.commandWithFault(command, step);
    const isAbandoned = fault === "kill and undo" || fault === "kill and edit";
    let { output } = first;
    if (isAbandoned) await this.define(step.final);
    else if (first.code !== 0 && command !== "up") {
      // These two commands do not start members.
      if (command === "defrag" || command === "backup take") await this.repair("up", 2);
      output = await this.repair(command, 2);
    } else if (command === "down") expect(await this.problemAfter(command)).toBeUndefined();
    const isUnfinished = first.code !== 0 && (isAbandoned || command === "up");
    // After an abandoned command, the first run may only advise finishing it.
    if (isUnfinished || fault === "delete data" || (await this.problemAfter("up")) !== undefined)
      await this.repair("up", isAbandoned ? 3 : 2);

    const replaced = await writes.check(backup?.writes);
    const [, saved = ""] = /^saved (\d\S+)/m.exec(output) ?? [];
    const revision = parseBackupName(saved)?.revision;
    if (revision !== undefined)
      this.backups.push({
        name: saved,
        release,
        writes: writes.expected.filter((one) => one.revision <= revision),
      });
    const [, undo] = /to undo this.*--from (\S+)/.exec(output) ?? [];
    // After a crash, the last writes may be only in the write-ahead log, which the undo does not have.
    if (undo !== undefined && replaced !== undefined && first.code === 0 && !/^(crash|run twice)/.test(fault))
      this.backups.push({ name: undo, release, writes: replaced });
  }

  private async commandWithFault(command: string, step: Step): Promise<CliResult> {
    const { fault, moment } = step;
    const isBefore = fault.endsWith("before") || fault === "delete data";
    let harm = isBefore ? await this.harmMember(step) : undefined;
    const result = await this.command(command, async (running) => {
      const { child } = running;
      if (isBefore || fault === "none") return;
      const hasExited = (): boolean => child.exitCode !== null || child.signalCode !== null;
      await pollUntil(() => hasExited() || running.output().split("\n").length > moment.lines, {
        timeoutMs: HANG_MS,
        intervalMs: 20,
      });
      await sleep(moment.delayMs);
      if (fault === "run twice") await this.command(command);
      else if (fault.startsWith("kill")) endGroup(child, step.signal);
      else harm = await this.harmMember(step);
    });
    await harm?.ended;
    return result;
  }

  /** @returns the end of a freeze, which lasts while the command runs */
  private async harmMember(step: Step): Promise<{ ended: Promise<void> } | undefined> {
    const { fault } = step;
    const members = (await this.driver.runningMembers()).toSorted((a, b) =>
      nameOf(a).localeCompare(nameOf(b)),
    );
    const member = step.pick(members);
    // The data of a single member cannot be repaired.
    if (member === undefined || (fault === "delete data" && members.length < 3)) return undefined;
    this.log(`${fault}: ${nameOf(member)}`);
    if (fault.startsWith("freeze")) {
      await member.freeze();
      return { ended: sleep(step.freezeMs).then(() => member.thaw()) };
    }
    await (fault === "delete data" ? member.deleteData(step.keepsRunning) : member.crash());
    return undefined;
  }

  /**
   * Runs a command until it succeeds and has had its effect. Between the runs, follows its advice.
   * @returns the output of the last run
   */
  private async repair(command: string, runs: number): Promise<string> {
    for (let run = 1; ; run += 1) {
      const { code, output } = await this.command(command);
      // The check of the writes shows whether the backup was really restored, and only once.
      if (code === 2 && output.includes("is already restored")) return output;
      const problem = code === 0 ? await this.problemAfter(command) : `exit code ${code}`;
      if (problem === undefined) return output;
      if (run === runs) expect.fail(`\`${command}\` does not repair the cluster: ${problem}\n${output}`);
      for (const [, advice = ""] of code === 0 ? [] : output.matchAll(ADVICE)) {
        if (advice === command) continue;
        const followed = await this.command(advice);
        if (followed.code !== 0 && followed.output.includes("add --start-over"))
          await this.command(`${advice} --start-over`);
      }
    }
  }

  private async problemAfter(command: string): Promise<string | undefined> {
    if (command === "up") return findDifference(this.driver, this.definition, this.releases);
    const left = command === "down" ? (await this.driver.runningMembers()).map(nameOf) : [];
    return left.length === 0 ? undefined : `still running after down: ${left.join(", ")}`;
  }

  private async command(
    line: string,
    meanwhile?: (running: RunningCli) => Promise<void>,
  ): Promise<CliResult> {
    const args = [
      ...line.split(" "),
      ...(ASKS.test(line) ? ["--yes"] : []),
      ...(RESTARTS.test(line) && this.allowsDowntime ? ["--allow-downtime"] : []),
    ];
    const running = this.driver.start([...CLI, ...args]);
    await meanwhile?.(running);
    const result = await running.result;
    const { code, output, tookMs } = result;
    this.log(`$ cdktf-etcd ${args.join(" ")}\n${output}(exit code ${code})`);
    if (tookMs >= HANG_MS) expect.fail(`\`${line}\` hangs:\n${output}`);
    expect(output).not.toMatch(STACK);
    return result;
  }

  private async define(definition: Definition): Promise<void> {
    const { members, release, settings } = (this.definition = definition);
    this.allowsDowntime ||= members.length === 1;
    const etcd = this.releases[release]!;
    await this.driver.define({ members, settings, etcd, auth: "keep" });
    this.log(`definition: [${members.join(", ")}], etcd ${etcd.release}, ${JSON.stringify(settings)}`);
  }
}
