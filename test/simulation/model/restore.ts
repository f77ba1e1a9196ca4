/** Runs the real sequence of `restore` against the model. */
import { isDeepStrictEqual } from "node:util";
import type { Authentication } from "../../../lib/backups/auth-buckets";
import {
  backupName,
  type OldDatabase,
  type Restore,
  type RestoreMachines,
} from "../../../lib/backups/backup";
import { dryRunRestore, restore } from "../../../lib/backups/restore";
import type { RestoreRequest } from "../../../lib/backups/restore-source";
import type { RestoreContext } from "../../../lib/backups/restore-context";
import type { Snapshot } from "../../../lib/backups/snapshot-file";
import { placeholderMember } from "../../../lib/changes/cluster-state";
import { ExternalError } from "../../../lib/common/errors";
import { advance } from "./clock";
import { minorOf, peerUrlOf, Violation, type Cluster, type Data, type Host, type Network } from "./cluster";
import { ModelMachines, type Project } from "./machines";
import { TIMEOUT_MS } from "./requests";
import { ioOf, Workspace } from "./restore-io";
import type { Restores } from "./restores";
import type { Run } from "./run";
import { storeOf } from "./up";

export const UNSAVED_USERS = "cannot read the users from before the unfinished restore";

const readableDisks = ({ hosts }: Network): Host[] =>
  [...hosts.values()].filter(({ disk }) => disk !== undefined && disk.isDamaged !== true);

class ModelRestoreMachines implements RestoreMachines {
  readonly databaseBytes = 1;
  /** Whether clients wait for the start, and nothing justifies a delay. */
  mustHurry = false;
  /** Whether the members are stopped, and have not been started with the new data. */
  private isStopped = false;
  /** The members whose databases were copied during the outage. */
  private readonly copied = new Set<string>();
  /** The cluster whose data this run has prepared last. */
  private prepared: Cluster | undefined;
  /** The users when the first preparation ended. There is time to keep a change before then without an outage. */
  private usersAfterPreparing: Authentication | undefined;
  private writes = 0;
  private readonly project: Project;
  private readonly network: Network;

  constructor(
    private readonly restores: Restores,
    private readonly run: Run,
    private readonly workspace: Workspace,
  ) {
    this.project = restores.project;
    this.network = run.network;
  }

  async write(record: Restore): Promise<void> {
    if (record.phase === "done") await new ModelMachines(this.project, this.run).observe();
    await this.run.read(`write the phase ${record.phase}`, () => {
      const { after, isStored = true } = this.restores.brokenWrite ?? {};
      const isBroken = this.writes++ === after;
      if (isStored || !isBroken) this.store(record);
      if (isBroken) throw new ExternalError("the record is partly written");
    });
  }

  private store(record: Restore): void {
    const { project, prepared } = this;
    const { observer } = this.restores;
    const isNewPhase = record.phase !== project.restore?.phase;
    project.restore = record;
    if (!isNewPhase) return;

    if (record.phase === "done") observer?.onDone();
    if (record.phase !== "switching") return;
    if (record.token !== prepared?.token) throw new Violation("the record does not name the prepared data");
    observer?.onSwitch(prepared);
  }

  async prepare({ token, bumpRevision }: Restore, snapshot: Snapshot): Promise<void> {
    const { project, restores, run } = this;
    const { members, settings } = project.definition;
    const { users, backup } = this.workspace.read(snapshot.file);
    await run.read("delete the prepared data", () => {
      if (this.mustHurry) throw new Violation("the data is prepared again during the outage");
      if (token === this.prepared?.token) throw new Violation("a token is used for two preparations");
      if (isDeepStrictEqual(users, this.prepared?.users))
        throw new Violation("the same data is prepared twice");
      restores.prepared.clear();
    });

    const cluster = project.clusterOf(members, token, snapshot.revision + bumpRevision);
    cluster.users = users;
    restores.sources.set(cluster, backup!);
    for (const { id, host } of cluster.entries) {
      const { revision, users } = cluster;
      const data = { cluster, id, revision, users, version: minorOf(settings["etcd.release"]!) };
      await run.read(`prepare ${host}`, () => restores.prepared.set(`${token}/${host}`, data));
    }
    this.prepared = cluster;
    this.usersAfterPreparing ??= this.network.current?.users;
    restores.observer?.onPrepare();
  }

  async stop({ token, revision }: Restore): ReturnType<RestoreMachines["stop"]> {
    const { project, network, restores, workspace } = this;
    const wasServing = network.isServing(network.current!);
    for (const host of network.running)
      await this.run.read(`stop ${host.name}`, () => {
        if (!project.definition.members.every((name) => restores.prepared.has(`${token}/${name}`)))
          throw new Violation(`${host.name} is stopped before all members have the new data`);
        host.process = undefined;
      });

    const { users, revision: lastRevision } = network.current!;
    const areUsersKnown =
      workspace.usersOfQuorum === users ||
      (workspace.usersOfQuorum !== undefined && wasServing && this.usersAfterPreparing === users);
    const isSaved = workspace.hasLiveUndo || project.restore?.withoutUndo === true;
    this.mustHurry = areUsersKnown && isSaved && lastRevision < revision;
    this.isStopped = true;
    restores.observer?.onStop();

    return [...network.hosts.values()].map(({ name, disk }, index) => {
      // The damage may be in pages that the machine does not read for the revisions.
      const reported = disk?.isDamaged === true && index % 2 === 1 ? undefined : disk;
      return {
        state: disk === undefined ? "no-data" : "clean",
        database: disk && { member: name, revision: reported?.revision },
        authRevision: reported?.users?.isEnabled === true ? reported.users.revision : undefined,
      };
    });
  }

  oldDataOf({ token }: Restore): string {
    return `data.before-${token}`;
  }

  copyOldDatabase({ token }: Restore, { member }: OldDatabase, file: string): Promise<void> {
    return this.run.read(`copy the database of ${member}`, () => {
      if (this.mustHurry) throw new Violation("a database is copied before the restore is reported");
      const data = this.restores.oldData.get(`${token}/${member}`) ?? this.network.host(member).disk;
      if (data === undefined) throw new ExternalError(`the database of ${member} is gone`);
      if (data.isDamaged === true && member < "c") throw new ExternalError("dd: Input/output error");
      if (this.isStopped && data.isDamaged !== true) {
        if (this.copied.has(member))
          throw new Violation(`the database of ${member} is copied twice in the outage`);
        this.copied.add(member);
      }
      this.workspace.write(file, data);
    });
  }

  async start({ token }: Restore): Promise<void> {
    const { project, network, restores, run } = this;
    const { members } = project.definition;
    this.isStopped = false;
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

const SLOW_ANSWER_MS = 120_000;

export interface ModelRequest extends RestoreRequest {
  readonly withUsers?: boolean;
  readonly withoutUndo?: boolean;
  readonly dryRun?: boolean;
}

export function runRestore(restores: Restores, run: Run, request: ModelRequest): Promise<unknown> {
  const { project } = restores;
  const release = project.definition.settings["etcd.release"]!;
  const workspace = new Workspace();
  const machines = new ModelRestoreMachines(restores, run, workspace);
  const command = request.dryRun === true ? dryRunRestore : restore;
  return command(request, project.restore, {
    io: ioOf(restores, run, workspace),
    withUsers: request.withUsers,
    withoutUndo: request.withoutUndo,
    machines,
    store: storeOf(project),
    savedMembers: project.savedMembers,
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
    confirm: () => run.read("ask", () => advance(restores.download === "too old" ? SLOW_ANSWER_MS : 0)),
    administrators: { names: ["root", "operator"], operator: "operator" },
    operator: () => ({ name: "operator", hasPassword: false, grantRoot: () => [] }),
    withClient: (use) => use(undefined as never, undefined as never),
  });
}
