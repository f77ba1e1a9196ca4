/** Runs the real sequence of `up` against the model. */
import { backupName, type Backup, type BackupKind, type BackupStore } from "../../../lib/backups/backup";
import { backupTime } from "../../../lib/backups/take";
import { describeStep, type Step } from "../../../lib/changes/compare";
import { defineCluster } from "../../../lib/cluster/define";
import { ExternalError } from "../../../lib/common/errors";
import { change } from "../../../lib/operations/sequence";
import { trackChanges } from "../../../lib/operations/track-changes";
import { NO_WORK, type Deployment } from "../../../lib/targets/target";
import { ModelMachines, type Project } from "./machines";
import { askMembers, notModelled, poll, TIMEOUT_MS } from "./requests";
import type { Run } from "./run";
import { NO_USERS } from "./users";

/** The sequence takes only the target's traits from it. The members are those of the model. */
const cluster = defineCluster({
  name: "model",
  target: "ssh",
  tls: false,
  members: [{ name: "a", address: "192.0.2.1" }],
});

export const storeOf = ({ backups }: Project): BackupStore => ({
  location: "memory",
  list: () => Promise.resolve(backups),
  download: notModelled,
  add: notModelled,
});

export function addBackup(
  { backups, usersInBackups, network }: Project,
  kind: BackupKind,
  revision: number,
  users = network.current?.users ?? NO_USERS,
): Backup {
  const facts = {
    kind,
    time: backupTime(),
    member: "any",
    revision,
    keys: 1,
    release: "3.5.0",
  };
  usersInBackups.set(backupName(facts), users);
  backups.push({ ...facts, id: String(backups.length), sizeBytes: 1 });
  return backups.at(-1)!;
}

function deploymentOf(project: Project, run: Run): Deployment {
  const machines = new ModelMachines(project, run);
  return {
    backups: () => storeOf(project),
    readRestore: () => Promise.resolve(project.restore),
    preflight: () => Promise.resolve(),
    survey: async () => ({
      clusterState: await run.read("look", () => machines.look()),
      machines,
      scope: "all",
      leaving: [],
      users: undefined,
      databases: () => [],
      prepare: (_, { listed }) => ({
        infrastructure: { ...NO_WORK, run: () => machines.save(listed) },
        cleanUp: {
          ...NO_WORK,
          // Like the targets, it stops former members that an interrupted run has left.
          run: async (last) => {
            for (const { name } of project.network.running)
              if (last.hasQuorum && !last.listed.some((one) => one.name === name)) await machines.stop(name);
          },
        },
        describe: describeStep,
        outputs: () => undefined,
      }),
    }),
    unreachable: [],
    savedMembers: undefined,
    cancelRestore: (canceled) => ({
      ...NO_WORK,
      run: () => run.read("cancel the restore", () => void (project.restore = canceled)),
    }),
    certificates: notModelled,
    restoreMachines: notModelled,
    teardown: notModelled,
  };
}

/** @returns the steps of its plan */
export async function up(project: Project, run: Run, allowDowntime = false): Promise<readonly Step[]> {
  const { network } = project;
  run.allowsDowntime = allowDowntime;
  const backUp = async (kind: BackupKind): Promise<Backup> => {
    const canRead = (): boolean => askMembers(network) !== undefined && network.isServing(network.current!);
    if (!(await poll(() => run.read("take a backup", canRead))))
      throw new ExternalError("cannot take a backup: no leader");
    return addBackup(project, kind, network.current!.revision);
  };
  const deployment = deploymentOf(project, run);
  const options = {
    command: "up",
    restart: [],
    dryRun: false,
    endsWatches: true,
    allowDowntime,
    timeoutMs: TIMEOUT_MS,
    isTimeoutGiven: true,
  } as const;
  const io = { signal: run.signal, onLine: run.onLine, ask: () => Promise.resolve() };
  const { steps } = await trackChanges((onChange) =>
    change({ cluster, deployment, options, io, onChange, backUp }),
  );
  return steps;
}
