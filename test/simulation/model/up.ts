/** Runs the real sequence of `up` against the model. */
import type { Backup, BackupKind, BackupStore } from "../../../lib/backups/backup";
import { backupTime } from "../../../lib/backups/take";
import type { Step } from "../../../lib/changes/compare";
import { TRAITS } from "../../../lib/cluster/traits";
import { ExternalError } from "../../../lib/common/errors";
import { change } from "../../../lib/operations/sequence";
import type { Deployment } from "../../../lib/targets/target";
import { ModelMachines, type Project } from "./machines";
import { askMembers, notModelled, poll, TIMEOUT_MS } from "./requests";
import type { Run } from "./run";

export const storeOf = ({ backups }: Project): BackupStore => ({
  location: "memory",
  list: () => Promise.resolve(backups),
  download: notModelled,
  add: notModelled,
});

export function addBackup({ backups }: Project, kind: BackupKind, revision: number): Backup {
  const facts = {
    kind,
    time: backupTime(new Date(Date.now())),
    member: "any",
    revision,
    keys: 1,
    release: "3.5.0",
  };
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
      situation: await run.read("look", () => machines.look()),
      machines,
      prepare: (_, { listed }) =>
        Promise.resolve({
          summary: [],
          run: () => machines.save(listed),
          // Like the targets, it stops former members that an interrupted run has left.
          finish: async (last) => {
            for (const { name } of project.network.running)
              if (last.hasQuorum && !last.listed.some((one) => one.name === name)) await machines.stop(name);
            return undefined;
          },
        }),
    }),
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
  const { steps } = await change(
    deploymentOf(project, run),
    {},
    {
      signal: run.signal,
      onLine: run.onLine,
      ask: () => Promise.resolve(),
      traits: TRAITS.ssh,
      timeoutMs: TIMEOUT_MS,
      allowDowntime,
      command: (words) => words,
      ensureCertificates: () => Promise.resolve([]),
      backUp,
    },
  );
  return steps;
}
