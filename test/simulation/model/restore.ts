/** Runs the real sequence of `restore` against the model. */
import { planAccess, type PresentAccess } from "../../../lib/backups/access";
import type { Authentication } from "../../../lib/backups/auth-buckets";
import {
  backupName,
  type Backup,
  type BackupKind,
  type OldDatabase,
  type Restore,
  type RestoreMachines,
} from "../../../lib/backups/backup";
import { dryRunRestore, restore, type RestoreIo } from "../../../lib/backups/restore";
import { isPending } from "../../../lib/backups/restore-record";
import type { RestoreRequest } from "../../../lib/backups/restore-source";
import type { RestoreContext } from "../../../lib/backups/review";
import { DamagedSnapshotError, type Snapshot } from "../../../lib/backups/snapshot-file";
import { placeholderMember } from "../../../lib/changes/cluster-state";
import { ExternalError } from "../../../lib/common/errors";
import { minorOf, peerUrlOf, Violation, type Cluster, type Data, type Host, type Network } from "./cluster";
import { ModelMachines, type Project } from "./machines";
import { notModelled, poll, responder, TIMEOUT_MS } from "./requests";
import type { Run } from "./run";
import { addBackup, storeOf } from "./up";
import { NO_USERS } from "./users";

interface ModelSnapshot extends Snapshot {
  readonly users: Authentication;
}

const usersOf = (snapshot: Snapshot): Authentication => (snapshot as ModelSnapshot).users;

const snapshotOf = (file: string, revision: number, users = NO_USERS): ModelSnapshot => ({
  label: file,
  file,
  revision,
  keys: 1,
  sizeBytes: 1,
  version: undefined,
  users,
});

/** A write of the record that fails. Over SSH, enough machines may have got it, so that the next run reads it. */
interface BrokenWrite {
  /** How many writes succeed before it. */
  readonly after: number;
  readonly isStored: boolean;
}

/** What restores leave on the machines, and the invariants that span several runs. */
export class Restores {
  /** The new data directories, by token and member. */
  prepared = new Map<string, Data>();
  /** The old data directories, by token and member. */
  readonly oldData = new Map<string, Data>();
  /** The name of the backup from which each cluster was restored. */
  readonly sources = new Map<Cluster, string>();
  /** For each restore that has moved data aside, the highest revision on the members' disks before that. */
  readonly replaced: { readonly token: string; readonly revision: number }[] = [];
  /** Whether a restore has moved data, and its members have not served since. */
  isMixed = false;
  /** It applies to each run. */
  brokenWrite: BrokenWrite | undefined;
  /** Whether the store has no room for an undo. */
  isStoreFull = false;
  /** The key `auth` of the definition. */
  auth: RestoreContext["cluster"]["auth"];
  /** Is called when a restore makes its plan. */
  onReview: ((hasQuorum: boolean) => void) | undefined;
  /** Is called when a restore creates the data of a cluster. */
  onPrepare: ((cluster: Cluster) => void) | undefined;

  constructor(readonly project: Project) {
    const { network } = project;
    network.onNewCluster = (cluster) => {
      if (network.current === undefined) return;
      // Until a later restore moves data, it can still save these writes in its undo, which `setAside` checks.
      if (cluster.token !== this.replaced.at(-1)?.token)
        throw new Violation(`lost write: ${cluster.key} serves, but is not the latest restore`);
      if (cluster.revision <= network.current.revision)
        throw new Violation(`the revision goes back from ${network.current.revision} to ${cluster.revision}`);
      this.isMixed = false;
    };
  }
}

export const UNSAVED_USERS = "cannot read the users that the interrupted restore would have kept";

const readableDisks = ({ hosts }: Network): Host[] =>
  [...hosts.values()].filter(({ disk }) => disk !== undefined && disk.isDamaged !== true);

class ModelRestoreMachines implements RestoreMachines {
  readonly databaseBytes = 1;
  /** The database in the temporary folder. */
  copy: Data | undefined;
  /** Whether this run has stored a snapshot of a member with a quorum. */
  hasLiveUndo = false;
  /** The users at the time of the plan, or those that an interrupted restore has saved. */
  plannedUsers: Authentication | undefined;
  /** Whether clients wait for the start, and nothing justifies a delay. */
  mustHurry = false;
  private writes = 0;
  private readonly project: Project;
  private readonly network: Network;

  constructor(
    private readonly restores: Restores,
    private readonly run: Run,
  ) {
    this.project = restores.project;
    this.network = run.network;
  }

  async write(record: Restore): Promise<void> {
    if (record.phase === "done") await new ModelMachines(this.project, this.run).observe();
    await this.run.read(`write the phase ${record.phase}`, () => {
      const { after, isStored = true } = this.restores.brokenWrite ?? {};
      const isBroken = this.writes++ === after;
      if (isStored || !isBroken) this.project.restore = record;
      if (isBroken) throw new ExternalError("the record is partly written");
    });
  }

  async prepare({ token, bumpRevision }: Restore, snapshot: Snapshot): Promise<void> {
    const { project, restores, run } = this;
    const { members, settings } = project.definition;
    await run.read("delete the prepared data", () => restores.prepared.clear());
    const cluster = project.clusterOf(members, token, snapshot.revision + bumpRevision);
    cluster.users = usersOf(snapshot);
    restores.sources.set(cluster, snapshot.file);
    restores.onPrepare?.(cluster);
    for (const { id, host } of cluster.entries) {
      const { revision, users } = cluster;
      const data = { cluster, id, revision, users, version: minorOf(settings["etcd.release"]!) };
      await run.read(`prepare ${host}`, () => restores.prepared.set(`${token}/${host}`, data));
    }
  }

  async stop({ token, revision }: Restore): ReturnType<RestoreMachines["stop"]> {
    const { project, network, restores } = this;
    for (const host of network.running)
      await this.run.read(`stop ${host.name}`, () => {
        if (!project.definition.members.every((name) => restores.prepared.has(`${token}/${name}`)))
          throw new Violation(`${host.name} is stopped before all members have the new data`);
        host.process = undefined;
      });
    const { current } = network;
    this.mustHurry = this.plannedUsers === current!.users && this.hasLiveUndo && current!.revision < revision;
    // The damage may be in pages that the machine does not read for the revision.
    return [...network.hosts.values()].map(({ name, disk }, index) => ({
      state: disk === undefined ? "no-data" : "clean",
      database: disk && { member: name, revision: disk.isDamaged && index % 2 ? undefined : disk.revision },
      authRevision: disk?.users?.isEnabled === true ? disk.users.revision : undefined,
    }));
  }

  oldDataOf({ token }: Restore): string {
    return `data.before-${token}`;
  }

  copyOldDatabase({ token }: Restore, { member }: OldDatabase): Promise<void> {
    return this.run.read(`copy the database of ${member}`, () => {
      if (this.mustHurry) throw new Violation("a database is copied before the restore is reported");
      const data = this.restores.oldData.get(`${token}/${member}`) ?? this.network.host(member).disk;
      if (data === undefined) throw new ExternalError(`the database of ${member} is gone`);
      if (data.isDamaged === true && member < "c") throw new ExternalError("dd: Input/output error");
      this.copy = { ...data };
    });
  }

  async start({ token }: Restore): Promise<void> {
    const { project, network, restores, run } = this;
    const { members } = project.definition;
    const preparedFor = (name: string): Data | undefined => restores.prepared.get(`${token}/${name}`);
    const missing = members.filter((name) => (preparedFor(name) ?? network.host(name).disk) === undefined);
    if (missing.length > 0) throw new ExternalError(`the restored data of ${missing.join()} is missing`);
    for (const host of network.hosts.values())
      if (!members.includes(host.name) && host.process === undefined) await this.setAside(host, token);
    for (const host of members.filter(preparedFor).map((name) => network.host(name))) {
      await this.setAside(host, token);
      await run.read(`move the new data of ${host.name} in`, () => {
        const { settings } = project.definition;
        host.folder = {
          initialCluster: "",
          settings: {},
          ...host.folder,
          dataRelease: settings["etcd.release"],
        };
        host.disk = preparedFor(host.name);
        restores.prepared.delete(`${token}/${host.name}`);
      });
    }
    const machines = new ModelMachines(project, run);
    await machines.save(members.map((name) => placeholderMember(name, peerUrlOf(name))));
    for (const member of members) await machines.start({ member, kind: "start" });
  }

  private setAside(host: Host, token: string): Promise<void> {
    const { project, network, restores } = this;
    return this.run.read(`set the data of ${host.name} aside`, () => {
      if (host.process !== undefined) throw new Violation(`the data of ${host.name} is moved while it runs`);
      if (!restores.replaced.some((one) => one.token === token)) {
        const revision = Math.max(0, ...readableDisks(network).map(({ disk }) => disk!.revision));
        const undo = project.backups.find((one) => backupName(one) === project.restore?.undo);
        const isPending = project.restore?.unsaved?.some((one) => one.revision === revision) === true;
        const isLost = (undo?.revision ?? 0) < revision && (undo === undefined || !isPending);
        if (isLost && project.restore?.withoutUndo !== true)
          throw new Violation(`lost write: no undo has revision ${revision}`);
        restores.replaced.push({ token, revision });
        restores.isMixed = true;
      }
      if (host.disk !== undefined) restores.oldData.set(`${token}/${host.name}`, host.disk);
      host.disk = undefined;
      if (host.folder !== undefined) host.folder.dataRelease = undefined;
    });
  }
}

function ioOf(restores: Restores, run: Run, machines: ModelRestoreMachines): RestoreIo {
  const { project } = restores;
  const { network } = project;
  const store = (kind: BackupKind, revision: number, users?: Authentication): Backup => {
    if (restores.isStoreFull && kind === "before-restore") throw new ExternalError("the undo is too large");
    return addBackup(project, kind, revision, users);
  };
  /** The data of the most recent member that responds. */
  const presentData = (): Data | undefined =>
    network.running
      .flatMap(({ name, process }) => (responder(network, name) ? process!.data : []))
      .sort((a, b) => b.revision - a.revision || (b.users?.revision ?? 0) - (a.users?.revision ?? 0))[0];
  const hasQuorum = (): boolean => presentData() !== undefined && network.isServing(network.current!);
  /** Mirrors `readPresentState`. In the model, a quorum always shows its users. */
  const presentAccess = (last: Restore | undefined, { withUsers }: RestoreContext): PresentAccess => {
    if (hasQuorum() || withUsers === true || !isPending(last) || last.keepsUsers !== true)
      return { authentication: presentData()?.users, isCurrent: hasQuorum() };
    const { usersIn } = last;
    if (usersIn === undefined) throw new ExternalError(UNSAVED_USERS);
    return { authentication: project.usersInBackups.get(usersIn), isCurrent: true, usersIn };
  };
  const readDatabase = (_: string, label: string): Promise<Snapshot> =>
    run.read(`read ${label}`, () => {
      const { revision, users, isDamaged } = machines.copy!;
      if (isDamaged === true) throw new DamagedSnapshotError(label, "cannot open it");
      return snapshotOf(label, revision, users);
    });
  const serves = (name: string, revision: number): boolean => {
    const { cluster, entry } = responder(network, name) ?? {};
    return (
      cluster !== undefined &&
      network.isServing(cluster) &&
      network.processOf(entry!)!.data.revision >= revision
    );
  };
  return {
    temporaryFile: () => "memory",
    requireTemporarySpace: () => undefined,
    rmSync: () => undefined,
    fetchSnapshot: (backup) =>
      run.read("fetch the backup", () => {
        const name = backupName(backup);
        return snapshotOf(name, backup.revision, project.usersInBackups.get(name));
      }),
    review: (source, last, context) =>
      run.read("review", () => {
        restores.onReview?.(hasQuorum());
        const present = presentAccess(last, context);
        machines.plannedUsers = present.authentication;
        const access = planAccess(usersOf(source.snapshot), present, last, context);
        return { ...source, presentRevision: presentData()?.revision ?? 0, access };
      }),
    replaceUsers: (snapshot, users) => run.read("replace the users", () => ({ ...snapshot, users })),
    drill: ({ keys }) =>
      run.read("test the copy", () => ({ keys }) as Awaited<ReturnType<RestoreIo["drill"]>>),
    readAuthRevision: async () => {
      if (!(await poll(() => run.read("check the users", hasQuorum))))
        throw new ExternalError("cannot check the users: no leader");
      return network.current!.users.revision;
    },
    sourceMembers: () =>
      run.read("ask the members", () => {
        const revision = presentData()?.revision ?? 0;
        if (revision === 0) throw new ExternalError("no member responds");
        return [
          {
            client: undefined as never,
            name: "any",
            release: "3.6.0",
            revision,
            sizeBytes: 1,
            hasQuorum: hasQuorum(),
          },
        ];
      }),
    takeBackup: ({ revision, hasQuorum }, kind) =>
      run.read("take a backup", () => {
        machines.hasLiveUndo = hasQuorum;
        return store(kind, revision, presentData()?.users);
      }),
    checkSnapshot: readDatabase,
    unpack: notModelled,
    storeSnapshot: (snapshot, { kind }) =>
      run.read(`store ${snapshot.label}`, () => store(kind, snapshot.revision, usersOf(snapshot))),
    untilServing: async (revision) => {
      const allServe = (): boolean => project.definition.members.every((name) => serves(name, revision));
      if (!(await poll(() => run.read("read the revisions", allServe))))
        throw new ExternalError("a member does not serve the restored data");
    },
  };
}

export interface ModelRequest extends RestoreRequest {
  readonly withUsers?: boolean;
  readonly withoutUndo?: boolean;
  readonly dryRun?: boolean;
}

export function runRestore(restores: Restores, run: Run, request: ModelRequest): Promise<unknown> {
  const { project } = restores;
  const release = project.definition.settings["etcd.release"]!;
  const machines = new ModelRestoreMachines(restores, run);
  const command = request.dryRun === true ? dryRunRestore : restore;
  return command(request, project.restore, {
    io: ioOf(restores, run, machines),
    withUsers: request.withUsers,
    withoutUndo: request.withoutUndo,
    machines,
    store: storeOf(project),
    cluster: {
      target: "ssh",
      name: "demo",
      auth: restores.auth,
      tls: { pkiFolder: "pki" },
      members: project.definition.members.map((name) => ({ name, peerUrl: peerUrlOf(name) })),
    } as unknown as RestoreContext["cluster"],
    tools: { release } as RestoreContext["tools"],
    folder: "memory",
    signal: run.signal,
    onLine(line) {
      if (line.startsWith("restored cluster") && project.restore?.phase === "done")
        machines.mustHurry = false;
      run.onLine(line);
    },
    timeoutMs: TIMEOUT_MS,
    confirm: () => Promise.resolve(),
    operator: notModelled,
    withClient: (use) => use(undefined as never, undefined as never),
  });
}
