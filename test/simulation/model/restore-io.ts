/** The file and etcd operations of `restore`, against the model. */
import type { Authentication } from "../../../lib/backups/auth-buckets";
import { backupName, type Backup, type BackupKind } from "../../../lib/backups/backup";
import type { PresentState } from "../../../lib/backups/present-state";
import type { RestoreIo } from "../../../lib/backups/restore";
import { DamagedSnapshotError, type Snapshot } from "../../../lib/backups/snapshot-file";
import { backupTime, type SourceMember } from "../../../lib/backups/take";
import { ExternalError } from "../../../lib/common/errors";
import { Violation, type Data } from "./cluster";
import { notModelled, poll, responder } from "./requests";
import type { Database, Restores } from "./restores";
import type { Run } from "./run";
import { addBackup } from "./up";
import { NO_USERS } from "./users";

interface File extends Database {
  readonly isDamaged?: boolean | undefined;
  /** Name of the backup that the file is a copy of. */
  readonly backup?: string | undefined;
}

/** The temporary folder of one run, and what that run has got from the running members. */
export class Workspace {
  /** Whether the run has stored a snapshot of a member with a quorum. */
  hasLiveUndo = false;
  /** The users that a member with a quorum has last shown. */
  usersOfQuorum: Authentication | undefined;
  private readonly files = new Map<string, File>();
  private names = 0;

  newName(): string {
    return `file-${++this.names}`;
  }

  write(file: string, { revision, users = NO_USERS, isDamaged, backup }: Partial<File>): Snapshot {
    this.files.set(file, { revision: revision!, users, isDamaged, backup });
    return this.snapshotOf(file);
  }

  read(file: string): File {
    const content = this.files.get(file);
    if (content === undefined) throw new Violation(`${file} is used, but does not exist`);
    return content;
  }

  snapshotOf(file: string): Snapshot {
    const { revision, backup } = this.read(file);
    return { label: backup ?? file, file, revision, keys: 1, sizeBytes: 1, version: undefined };
  }

  remove(file: string, force = false): void {
    if (!force) this.read(file);
    this.files.delete(file);
  }
}

export function ioOf(restores: Restores, run: Run, workspace: Workspace): RestoreIo {
  const { project } = restores;
  const { network } = project;
  const store = (kind: BackupKind, { revision, users }: Pick<Data, "revision" | "users">): Backup => {
    if (restores.isStoreFull && kind === "before-restore") throw new ExternalError("the undo is too large");
    return addBackup(project, kind, revision, users ?? NO_USERS);
  };

  /** The data of the most recent member that responds. */
  const presentData = (): Data | undefined =>
    network.running
      .flatMap(({ name, process }) => (responder(network, name) ? process!.data : []))
      .filter(({ revision }) => revision > 0)
      .sort((a, b) => b.revision - a.revision || (b.users?.revision ?? 0) - (a.users?.revision ?? 0))[0];
  const hasQuorum = (): boolean => presentData() !== undefined && network.isServing(network.current!);
  const memberWith = ({ revision }: Data): SourceMember => ({
    client: undefined as never,
    name: "any",
    release: "3.6.0",
    revision,
    sizeBytes: 1,
    hasQuorum: hasQuorum(),
  });
  const serves = (name: string, revision: number): boolean => {
    const { cluster, entry } = responder(network, name) ?? {};
    return (
      cluster !== undefined &&
      network.isServing(cluster) &&
      network.processOf(entry!)!.data.revision >= revision
    );
  };

  /** The downloads from a member with a quorum. */
  const currentDownloads = new Set<string>();
  /** Mirrors `readPresentState`. In the model, a member that responds always shows its users. */
  const presentState = (withoutUndo = false): PresentState => {
    const data = presentData();
    if (data === undefined) return { members: [], authentication: undefined, revision: 0, isCurrent: false };

    const { revision, users = NO_USERS } = data;
    const isCurrent = hasQuorum();
    if (isCurrent) workspace.usersOfQuorum = users;
    restores.observer?.onShow({ revision, users }, isCurrent);
    const state = { members: [memberWith(data)], authentication: users, revision, isCurrent };
    if (withoutUndo || restores.download === "no room") return state;

    const { file } = workspace.write(workspace.newName(), data);
    if (isCurrent) currentDownloads.add(file);
    return { ...state, download: { file, time: backupTime() } };
  };

  return {
    temporaryFile: () => workspace.newName(),
    requireTemporarySpace: () => undefined,
    rmSync: (file, options) => workspace.remove(String(file), options?.force),
    fetchSnapshot: (stored) =>
      run.read("fetch the backup", () => {
        const backup = backupName(stored);
        const users = project.usersInBackups.get(backup) ?? NO_USERS;
        return workspace.write(workspace.newName(), { revision: stored.revision, users, backup });
      }),
    unpack: notModelled,
    storeSnapshot: notModelled,
    fitIntoQuota: (snapshot) => Promise.resolve(snapshot),
    alarmsIn: () => Promise.resolve(new Set()),
    readAuthentication(file) {
      const { users, isDamaged = false } = workspace.read(file);
      return isDamaged ? Promise.reject(new Error("invalid page")) : Promise.resolve(users);
    },
    replaceUsers: ({ file }, users) =>
      run.read("replace the users", () => workspace.write(file, { ...workspace.read(file), users })),
    drill: ({ keys }) =>
      run.read("test the copy", () => ({ keys }) as Awaited<ReturnType<RestoreIo["drill"]>>),
    readPresentState: (_backup, _last, { withoutUndo }) =>
      run.read("read the present state", () => presentState(withoutUndo)),
    presentAuthRevision: () =>
      run.read("check the users", () => (hasQuorum() ? network.current!.users.revision : undefined)),
    sourceMembers: () =>
      run.read("ask the members", () => {
        const data = presentData();
        if (data === undefined) throw new ExternalError("no member responds");
        return [memberWith(data)];
      }),
    takeBackup: (member, kind) =>
      run.read("take a backup", () => {
        const data = presentData();
        if (data === undefined) throw new ExternalError("the member does not respond");
        workspace.hasLiveUndo = member.hasQuorum;
        return store(kind, data);
      }),
    checkAndStore: (file, label, factsOf) =>
      run.read(`check and store ${label}`, () => {
        const content = workspace.read(file);
        if (content.isDamaged === true) throw new DamagedSnapshotError(label, "cannot open it");
        const facts = factsOf(workspace.snapshotOf(file));
        workspace.hasLiveUndo ||= currentDownloads.has(file);
        return facts && store(facts.kind, content);
      }),
    untilServing: async (revision) => {
      const allServe = (): boolean => project.definition.members.every((name) => serves(name, revision));
      if (!(await poll(() => run.read("read the revisions", allServe)))) {
        throw new ExternalError("a member does not serve the restored data");
      }
    },
  };
}
