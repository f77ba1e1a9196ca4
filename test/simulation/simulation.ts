/** A user with a project, who runs the real commands against the model. */
import { expect } from "vitest";
import { CdktfEtcdError } from "../../lib/common/errors";
import { majorityOf, minorOf, Violation, type Network } from "./model/cluster";
import { applyEdits, formatDefinition, type Edit } from "./model/edits";
import { inject, type Fault } from "./model/faults";
import { Project, type Definition } from "./model/machines";
import { Killed, Run } from "./model/run";
import { up } from "./model/up";
import { endFreezes, hostsWithBlocker, hostsWithOldLog, isServing, REFUSALS, type User } from "./refusals";

/** Without a fault, the run is killed. */
export interface Interruption {
  readonly at: number | string;
  readonly fault?: Fault | undefined;
}

export class Simulation implements User {
  readonly project: Project;
  readonly network: Network;
  allowsDowntime = false;
  /** Whether the last run has reached the point of its interruption. */
  wasInterrupted = false;
  private readonly history: Definition[];
  /**
   * The leader became corrupt between the health check and a join, and forms a majority with its copies. No comparison
   * can show which data is sound, so `up` must be safe, but need not repair it.
   */
  private hasCorruptMajority = false;

  /** @param covered collects the kinds of steps and refusals of all sequences */
  constructor(
    definition: Definition,
    private readonly trace: string[],
    private readonly covered: Set<string>,
  ) {
    this.project = new Project(definition);
    this.network = this.project.network;
    this.history = [definition];
  }

  /** What happens between two commands. */
  change({ edits, faults }: { readonly edits: readonly Edit[]; readonly faults: readonly Fault[] }): void {
    this.project.definition = applyEdits(this.history, edits);
    this.trace.push(...faults.map((fault) => inject(fault, this.network)));
  }

  /** Members that are no longer wanted stay frozen. */
  endFaults(): void {
    const wanted = this.project.definition.members.map((name) => this.network.host(name));
    endFreezes(this.project, wanted);
    this.trace.push("the faults end");
    this.network.settle();
  }

  /** @returns the error with which the command has ended */
  async run(
    title: string,
    command: (run: Run) => Promise<unknown>,
    { at, fault }: Interruption = { at: -1 },
  ): Promise<CdktfEtcdError | Killed | undefined> {
    const { network, trace } = this;
    trace.push(`${title} ${formatDefinition(this.project.definition)}`);
    const run = new Run(network, trace, {
      at,
      isHang: fault?.fault === "hang the disk",
      fault: fault && (() => trace.push(`  ${inject(fault, network)}`)),
    });
    const error = await run.outcome(command(run));
    this.wasInterrupted = run.isInterrupted;
    if (error !== undefined && !(error instanceof CdktfEtcdError || error instanceof Killed)) throw error;
    if (error instanceof CdktfEtcdError && error.changed === "nothing") expect(run.changes).toEqual([]);
    run.changes.forEach((change) => this.covered.add(change.replace(/ (to )?\S+$/, "")));
    network.settle();
    this.hasCorruptMajority ||= fault?.fault === "corrupt the data" && isMajorityCorrupt(network);
    return error;
  }

  async up(interruption?: Interruption): Promise<Error | undefined> {
    const { project, allowsDowntime, covered } = this;
    const checkBlocked = watchBlocked(project);
    let changes: readonly string[] = [];
    const command = async (run: Run): Promise<void> => {
      changes = run.changes;
      (await up(project, run, allowsDowntime)).forEach(({ kind }) => covered.add(kind));
    };

    const error = await this.run(allowsDowntime ? "up --allow-downtime" : "up", command, interruption);
    // A fault can change what is blocked, and whether there is a quorum.
    if (interruption?.fault === undefined) checkBlocked(changes, error);
    return error;
  }

  /** One `up` must reach the definition, or fail for a true reason. Then the user follows its advice. */
  async repair(): Promise<void> {
    for (let attempt = 0; attempt < Object.keys(REFUSALS).length; attempt += 1) {
      const wasServing = isServing(this.project);
      const hadAllMembers = this.network.current?.entries.every((one) => this.network.isConnected(one));
      const releases = new Set(this.network.running.map(({ process }) => process!.settings["etcd.release"]));
      const knewVoters = this.network.current?.voters.every(({ id }) =>
        this.project.savedMembers.every((one) => one.id !== id || !one.isLearner),
      );
      const error = await this.up();
      if (this.hasCorruptMajority) return;
      // Without a quorum, `up` cannot recognize old logs. Its last check fails, because there is no leader.
      const hasOldLog = hostsWithOldLog(this.project).length > 0;
      if (error === undefined && hasOldLog && REFUSALS["lost data"]!.isTrue(this.project)) return;
      // In a first deploy, or after an interrupted removal, `up` cannot count on a quorum, and only reports damaged
      // data. Once the others serve, the next run replaces it.
      const hasFormed = !wasServing && knewVoters !== true && isServing(this.project);
      if (hasFormed && error?.message.includes("its data is damaged") === true) continue;
      // Data can only be compared while the members run. The check at the end of `up` reports it, and advises `up`.
      const mayBeCorruption = error === undefined || error.message.endsWith("CORRUPT");
      const hasAlarm = (this.network.current?.alarms.length ?? 0) > 0;
      if (mayBeCorruption && hasAlarm && !wasServing) continue;
      // Different releases may hash the same data differently, so the run starts the member that can decide.
      if (error !== undefined && mayBeCorruption && hadAllMembers === false && releases.size > 1) continue;
      // Stopped members cannot report a downgrade either, and the removal of a damaged member can complete an upgrade.
      // The next run refuses the join, and gives advice.
      if (error?.message.includes("incompatible") === true && hadAllMembers === false) continue;
      // Without a majority, `up` must not choose a version of the data. Its last check fails because of the alarm.
      if (error === undefined && hasAlarm && REFUSALS["no majority with the same data"]!.isTrue(this.project))
        return;
      if (error === undefined) {
        expectAsDefined(this.project);
        return;
      }
      const [name, refusal] =
        Object.entries(REFUSALS).find(
          ([, one]) => one.pattern.test(error.message) && one.isTrue(this.project),
        ) ?? [];
      if (name === undefined) throw new Violation(`not a true reason to fail: ${error.message}`);
      this.covered.add(name);
      if (refusal?.follow === undefined) return;
      if (error instanceof CdktfEtcdError) refusal.follow(this, error);
      this.network.settle();
    }
    throw new Violation("the advice does not help");
  }
}

/** Returns a function that checks what a run of `up`, which begins now, has done about the blocked members. */
function watchBlocked(project: Project): (changes: readonly string[], error: Error | undefined) => void {
  const { network, definition } = project;
  const hadQuorum = isServing(project) && network.hasConnectedMajority(network.current!);
  const withBlocker = hostsWithBlocker(project);
  const blocked = [...withBlocker, ...hostsWithOldLog(project)];

  return (changes, error) => {
    for (const host of blocked) {
      const { name } = host;
      // Only a quorum shows that a log is not the member's own.
      const isKnown = hadQuorum || withBlocker.includes(host);
      const forbidden = [`remove ${name}`, `set the data of ${name} aside`];
      if (isKnown) forbidden.push(`start ${name}`, `stop ${name}`);
      const change = changes.find((one) => forbidden.includes(one));
      if (change !== undefined) throw new Violation(`"${change}", although ${name} is blocked`);
      if (isKnown && error === undefined) throw new Violation(`${name} is blocked, but up succeeds`);
    }

    if (!hadQuorum || !/^. (is blocked|has the data of)/.test(error?.message ?? "")) return;
    const stopped = definition.members.filter((name) => {
      const host = network.host(name);
      // A corrupt member needs a replacement, which waits.
      const canStart = network.current!.entry(host.disk?.id) !== undefined && host.disk?.isCorrupt !== true;
      return canStart && host.process === undefined && !blocked.includes(host);
    });
    expect(stopped, "members that a blocked one has kept from starting").toEqual([]);
  };
}

function isMajorityCorrupt(network: Network): boolean {
  const voters = network.current?.voters ?? [];
  const corrupt = voters.filter((one) => network.processOf(one)?.data.isCorrupt);
  return corrupt.length > 1 && corrupt.length >= majorityOf(voters.length);
}

function expectAsDefined({ network, definition: { members, settings } }: Project): void {
  const cluster = network.current;
  const names = members.toSorted();
  expect({
    isServing: cluster && network.isServing(cluster),
    listed: cluster?.entries.map(({ host, isLearner }) => (isLearner ? `${host} (learner)` : host)).sort(),
    running: network.running
      .filter(({ process }) => process?.data.cluster === cluster)
      .map(({ name }) => name)
      .sort(),
    members: names.map((name) => {
      const { process, disk } = network.host(name);
      return [process?.settings, disk?.revision, disk?.isCorrupt];
    }),
    version: cluster?.version,
    downgradeTo: cluster?.downgradeTo,
    alarms: cluster?.alarms,
  }).toEqual({
    isServing: true,
    listed: names,
    running: names,
    members: names.map(() => [settings, cluster?.revision, undefined]),
    version: minorOf(settings["etcd.release"]!),
    downgradeTo: undefined,
    alarms: [],
  });
}
