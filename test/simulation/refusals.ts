/** The reasons for which `up` may fail after the faults have ended, and what their advice tells the user to do. */
import type { CdktfEtcdError } from "../../lib/common/errors";
import { majorityOf, minorOf, RELEASES, Violation, type Host } from "./model/cluster";
import { QUOTA, withSetting } from "./model/edits";
import { BAD_SETTING, type Project } from "./model/machines";

export interface User {
  readonly project: Project;
  allowsDowntime: boolean;
}

interface Refusal {
  readonly pattern: RegExp;
  /** Asks the model, not the code under test. */
  isTrue(project: Project): boolean;
  /** @default - only a restore helps */
  follow?(user: User, error: CdktfEtcdError): void;
}

const wantedMinor = ({ definition }: Project): number => minorOf(definition.settings["etcd.release"]!);

/** The releases that have last opened the data of the members. */
function dataMinors({ network }: Project): number[] {
  const hosts = [...network.hosts.values()].filter(
    ({ disk, process, isOff }) => isOff !== true && (disk ?? process) !== undefined,
  );
  return hosts.map(({ folder }) => minorOf(folder!.dataRelease!));
}

export const isServing = ({ network }: Project): boolean =>
  network.current !== undefined && network.isServing(network.current);

function setAdvisedRelease({ project }: User, { remedy = "" }: CdktfEtcdError): void {
  project.definition = withSetting(project.definition, "etcd.release", /\d+\.\d+\.\d+/.exec(remedy)![0]);
}

/** Undoes the edit that went back by one minor version. */
function restoreNextRelease({ project }: User): void {
  const previous = RELEASES.find((one) => minorOf(one) === wantedMinor(project) + 1);
  project.definition = withSetting(project.definition, "etcd.release", previous);
}

const removeSetting =
  (key: string) =>
  ({ project }: User): void => {
    project.definition = withSetting(project.definition, key);
  };

/** Whether the voters with such a machine are too few for a quorum. */
function lacksMajority({ network }: Project, isUsable: (host: Host) => boolean): boolean {
  const clusters = network.current === undefined ? [...network.clusters.values()] : [network.current];
  return clusters.some(({ voters }) => {
    const usable = voters.filter(({ id, host: name }) => {
      const host = network.host(name);
      return host.isOff !== true && host.disk?.id === id && isUsable(host);
    });
    return usable.length < majorityOf(voters.length);
  });
}

const frozenHosts = ({ network }: Project): Host[] =>
  network.running.filter(({ process }) => process!.isFrozen);

/** Names that no edit uses. */
const SPARES = Array.from("klmnopqrst");

/**
 * Ends the freeze of these machines. For a hung disk, it follows docs/recovery.md#a-hung-disk: if the others have a
 * quorum, the machine is turned off, and a spare takes its place. Only otherwise is the disk repaired.
 */
export function endFreezes(project: Project, hosts: readonly Host[]): void {
  const { network } = project;
  const frozen = hosts.filter(({ process }) => process?.isFrozen);
  const hung = frozen.filter(({ process }) => process!.lastAnswer !== undefined);
  for (const host of frozen) if (!hung.includes(host)) host.process!.isFrozen = false;

  const haveOthersQuorum = network.current !== undefined && network.hasMajority(network.current);
  for (const host of hung) {
    if (haveOthersQuorum) replaceMachine(project, host);
    else host.process!.isFrozen = false;
  }
}

function replaceMachine(project: Project, host: Host): void {
  const { definition, network } = project;
  Object.assign(host, { isOff: true, process: undefined });
  const spare = SPARES.find((name) => !definition.members.includes(name) && !network.hosts.has(name))!;
  const members = definition.members.map((name) => (name === host.name ? spare : name));
  project.definition = { ...definition, members };
}

const endAllFreezes = ({ project }: User): void => endFreezes(project, frozenHosts(project));

const wantedHosts = ({ network, definition }: Project): Host[] =>
  definition.members.map((name) => network.host(name));

const isListed = ({ network }: Project, name: string): boolean =>
  network.current?.entries.some(({ host }) => host === name) === true;

/** The machines of wanted and listed members on which an old disk has returned. */
export const hostsWithOldLog = (project: Project): Host[] =>
  wantedHosts(project).filter(
    ({ name, disk, blocker }) =>
      disk?.hasReturned === true && blocker !== "its disk is not mounted" && isListed(project, name),
  );

export const hostsWithBlocker = (project: Project): Host[] =>
  wantedHosts(project).filter(({ blocker }) => blocker !== undefined);

/** Runs the first of the printed commands, because the advice is to repair one member at a time. */
function setOldLogAside({ project }: User, { remedy = "" }: CdktfEtcdError): void {
  const host = project.network.host(/`set aside (.)`/.exec(remedy)![1]!);
  if (!hostsWithOldLog(project).includes(host)) throw new Violation(`the log of ${host.name} is its own`);
  host.process = host.disk = undefined;
}

function unblock({ project }: User, { remedy = "" }: CdktfEtcdError): void {
  for (const [, name] of remedy.matchAll(/`unblock (.)`/g)) project.network.host(name!).blocker = undefined;
}

export const REFUSALS: Readonly<Record<string, Refusal>> = {
  // These two come first, because they list the steps that wait, whose text can match other patterns.
  "old log": {
    pattern: /^. has the data of member/,
    isTrue: (project) => hostsWithOldLog(project).length > 0,
    follow: setOldLogAside,
  },
  blocker: {
    pattern: /^. is blocked/,
    isTrue: (project) => hostsWithBlocker(project).length > 0,
    follow: unblock,
  },
  "bad setting": {
    pattern: /invalid authToken/,
    isTrue: ({ definition }) => BAD_SETTING in definition.settings,
    follow: removeSetting(BAD_SETTING),
  },
  "small quota": {
    pattern: /etcd would reject all writes/,
    isTrue: ({ definition }) => definition.settings[QUOTA] === "512MiB",
    follow: removeSetting(QUOTA),
  },
  downtime: {
    pattern: /the cluster is down during the restart|no quorum responds/,
    isTrue: (project) => project.definition.members.length < 3 || !isServing(project),
    follow: (user) => (user.allowsDowntime = true),
  },
  "upgrade by two versions": {
    pattern: /cannot be upgraded|directly/,
    isTrue: (project) => dataMinors(project).some((minor) => Math.abs(minor - wantedMinor(project)) > 1),
    follow: setAdvisedRelease,
  },
  "downgrade without a quorum": {
    pattern: /only a running cluster can return/,
    isTrue: (project) =>
      !isServing(project) && dataMinors(project).some((minor) => minor > wantedMinor(project)),
    follow: setAdvisedRelease,
  },
  "start with a different release": {
    pattern: /cannot start with etcd/,
    isTrue: (project) =>
      hostsWithOldLog(project).length + hostsWithBlocker(project).length > 0 &&
      dataMinors(project).some((minor) => minor !== wantedMinor(project)),
    follow: setAdvisedRelease,
  },
  "join during a downgrade": {
    pattern: /cannot join during a downgrade/,
    isTrue: (project) =>
      dataMinors(project).some((minor) => minor > wantedMinor(project)) &&
      project.definition.members.some((name) => {
        const { disk } = project.network.host(name);
        // A disk can be left from a first deploy that never formed a cluster.
        if (disk?.cluster !== project.network.current) return true;
        return disk?.cluster.entry(disk.id)?.isLearner !== false || disk.isCorrupt === true;
      }),
    follow: setAdvisedRelease,
  },
  // This takes an interrupted first deploy. No release is accepted until the removal is undone.
  "removal while the members are two versions apart": {
    pattern: /the last member with that version leaves/,
    isTrue: (project) =>
      Math.max(...dataMinors(project)) - Math.min(...dataMinors(project)) > 1 &&
      REFUSALS["removal of the old release"]!.isTrue(project),
  },
  "removal of the old release": {
    pattern: /the last member with that version leaves/,
    isTrue: (project) =>
      dataMinors(project).some((minor) => minor > wantedMinor(project)) &&
      project.definition.members.every((name) => {
        const { disk, folder } = project.network.host(name);
        const stays = disk?.cluster.entry(disk.id) !== undefined && disk.isCorrupt !== true;
        return !stays || minorOf(folder!.dataRelease!) > wantedMinor(project);
      }),
    follow: setAdvisedRelease,
  },
  // Without a quorum, `up` cannot know that the removal of the last old member has completed the upgrade.
  "undone upgrade after an interrupted removal": {
    pattern: /invalid downgrade/,
    isTrue: (project) =>
      !isServing(project) &&
      project.network.current!.version > wantedMinor(project) &&
      project.savedMembers.some(({ id }) => project.network.current!.entry(id) === undefined),
    follow: restoreNextRelease,
  },
  "downgrade without all members": {
    pattern: /not all members have prepared/,
    isTrue: ({ network }) => network.current!.entries.some((one) => !network.isConnected(one)),
    follow: restoreNextRelease,
  },
  "frozen members": {
    pattern: /no quorum, so|not healthy.*does not respond|unhealthy cluster|its data is damaged/,
    isTrue: (project) => frozenHosts(project).length > 0 && !isServing(project),
    follow: endAllFreezes,
  },
  // It seems to be available, so its removal comes after the steps that wait for it.
  "hung disk of a member that leaves": {
    pattern: /does not complete a request|no leader|unhealthy cluster|not all members have prepared/,
    isTrue: (project) => frozenHosts(project).some(({ process }) => process!.lastAnswer !== undefined),
    follow: endAllFreezes,
  },
  "lost data": {
    pattern: /is missing or not reachable|no quorum, so|(start|create).*is needed again/,
    isTrue: (project) => lacksMajority(project, () => true),
  },
  "blocker without a quorum": {
    pattern: /no quorum, so/,
    isTrue: (project) =>
      [...project.network.hosts.values()].some(({ name, blocker }) => blocker && isListed(project, name)) &&
      lacksMajority(project, ({ blocker, disk }) => blocker === undefined && disk?.isDamaged !== true),
    follow: unblock,
  },
  // The advice is to check that the disk is mounted, or etcd's own error is printed.
  "blocker of a member that leaves": {
    pattern: /is missing or not reachable/,
    isTrue: (project) =>
      !hostsWithBlocker(project).some(({ name }) => isListed(project, name)) &&
      [...project.network.hosts.values()].some(({ blocker }) => blocker !== undefined) &&
      lacksMajority(project, ({ blocker, disk }) => blocker === undefined && disk?.isDamaged !== true),
    follow: ({ project }) => project.network.hosts.forEach((host) => (host.blocker = undefined)),
  },
  "damaged data": {
    pattern: /its data is damaged|no quorum, so/,
    isTrue: (project) => lacksMajority(project, ({ disk }) => disk?.isDamaged !== true),
  },
  "corrupt member that was stopped": {
    pattern: /differs from the majority's/,
    isTrue: ({ network }) => network.running.some(({ process }) => process!.data.isCorrupt),
    follow: () => undefined,
  },
  "no majority with the same data": {
    pattern: /have different data|CORRUPT/,
    isTrue: (project) =>
      project.network.running.some(({ process }) => process!.data.isCorrupt) &&
      lacksMajority(project, ({ disk, process }) => process?.isFrozen === false && disk?.isCorrupt !== true),
  },
};
