/** Runs `restore` and `up`, and checks each run against the rules in docs/backups.md. */
import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";
import type { Authentication } from "../../lib/backups/auth-buckets";
import { backupName, type Restore } from "../../lib/backups/backup";
import { hasMixedData } from "../../lib/backups/restore-record";
import { CdktfEtcdError, UsageError } from "../../lib/common/errors";
import { DAY_MS } from "../../lib/common/time";
import { Violation, type Cluster } from "./model/cluster";
import { Restores, runRestore, type ModelRequest } from "./model/restore";
import { Killed, type Run } from "./model/run";
import { CREATED_USERS, enableAuth, formatUsers } from "./model/users";
import type { Interruption, Simulation } from "./simulation";

/** What a restore must do about the users. It comes from the model, because the record may be wrong. */
interface Intent {
  /** The users that a quorum has shown to this restore, or that the interrupted one would have kept. */
  readonly shown: Authentication | undefined;
  /** Whether the users of the backup were asked for, with `--with-users` or an undo. */
  readonly wantsBackupUsers: boolean;
  /** Whether the restore may change the users, so that its undo brings back the earlier ones. */
  readonly replacesUsers: boolean;
}

const INCOMPLETE_UNDO = "lacks the last writes";

export const backupIn = (line: string): string => / restore --from (\S+)/.exec(line)![1]!;

const mustStay = (users: Authentication | undefined): boolean =>
  users?.isEnabled === true && !isDeepStrictEqual(users, CREATED_USERS);

export class Operator {
  readonly restores: Restores;
  /** The lines with a `restore` command that the last run has printed. */
  advice: string[] = [];
  /** By the token of the restore. */
  private readonly intents = new Map<string | undefined, Intent>();
  /** The undos of the restores that have replaced the users. */
  private readonly undosWithUsers = new Set<string>();
  private lastWantedBackupUsers = false;
  private lastFinished: string | undefined;
  private lastRestoreAt = -Infinity;

  constructor(
    private readonly simulation: Simulation,
    private readonly trace: string[],
    private readonly covered: Set<string>,
  ) {
    const { project, network } = simulation;
    this.restores = new Restores(project);
    const { onNewCluster } = network;
    network.onNewCluster = (cluster) => {
      onNewCluster(cluster);
      if (network.current !== undefined) this.checkUsers(network.current, cluster);
    };
  }

  async up(interruption?: Interruption): Promise<Error | undefined> {
    const { project, network } = this.simulation;
    const error = await this.simulation.up(interruption);
    this.advice = [];
    if (error === undefined && interruption === undefined && network.isServing(network.current!))
      expect(pendingOf(project.restore), "the restore that up has canceled").toBeUndefined();
    return error;
  }

  /** Runs a printed command. If that has `--with-users` for no reason, the option does not excuse a lost change. */
  async follow(line: string, interruption?: Interruption): Promise<Error | undefined> {
    const pending = pendingOf(this.simulation.project.restore);
    const name = backupIn(line);
    const request = {
      name,
      withUsers: line.includes("--with-users"),
      withoutUndo: line.includes("--without-undo"),
      startOver: line.includes("--start-over"),
    };
    const isUndo = line.startsWith("to undo");
    const asksForUsers = isUndo
      ? this.undosWithUsers.has(name)
      : request.withUsers && this.lastWantedBackupUsers;
    // A restore prints its command before it is recorded, and that command must not repeat a finished restore.
    const isNeedless = isUndo
      ? line.includes("the previous restore") && name === this.lastFinished
      : line.includes("continue") && (pending && backupName(pending.backup)) !== name;
    const error = await this.restore(request, interruption, asksForUsers);

    const isIncompleteUndo = isUndo && error?.message.includes(INCOMPLETE_UNDO) === true;
    if (error instanceof UsageError && !isNeedless && !isIncompleteUndo)
      throw new Violation(`refused advice: ${line}`);
    if (error === undefined) this.covered.add(isUndo ? "printed undo" : "printed restore");
    return error;
  }

  async restore(
    request: ModelRequest,
    interruption?: Interruption,
    asksForUsers = request.withUsers === true,
  ): Promise<Error | undefined> {
    const { simulation, covered } = this;
    const { project } = simulation;
    const last = project.restore;
    const isPlain = request.name === undefined;
    const latest = project.backups.findLast(({ kind }) => kind === "regular")!;
    const name = request.name ?? backupName(hasMixedData(last) ? last!.backup : latest);
    const isSame = pendingOf(last) !== undefined && backupName(last!.backup) === name;
    const isRepeat = name === this.lastFinished && !isSame && request.startOver !== true;
    const isTooSoon = isPlain && !hasMixedData(last) && Date.now() - this.lastRestoreAt < DAY_MS;
    this.watchPlan(name, asksForUsers, isSame && request.startOver !== true);

    const error = await this.run(request, interruption);

    const record = project.restore;
    if (isRepeat || isTooSoon) {
      expect(record?.token, "lost write: a restore is repeated").toBe(last?.token);
      if (!(error instanceof Killed)) expect(error).toBeInstanceOf(UsageError);
      covered.add(isTooSoon ? "too soon" : `repeat after ${last?.isCanceled === true ? "up" : last?.phase}`);
    } else if (error instanceof UsageError) {
      expect(error.message).toContain(INCOMPLETE_UNDO);
    }
    if (record === undefined) return error;

    if (record.token !== last?.token || (record.phase === "done" && last.phase !== "done")) {
      expect(backupName(record.backup), "the restored backup").toBe(name);
      this.lastRestoreAt = Date.now();
      if (record.phase === "done") this.lastFinished = name;
      if (isPlain && last !== undefined)
        covered.add(hasMixedData(last) ? "plain continues" : "plain after a day");
    }
    for (const line of this.advice.filter((one) => one.startsWith("to undo"))) {
      const { token } = line.includes("the previous restore") ? last! : record;
      if (this.intents.get(token)!.replacesUsers) this.undosWithUsers.add(backupIn(line));
    }
    return error;
  }

  private async run(request: ModelRequest, interruption?: Interruption): Promise<Error | undefined> {
    let printed: readonly string[] = [];
    const command = (run: Run): Promise<unknown> => {
      printed = run.lines;
      return runRestore(this.restores, run, request);
    };
    const options = Object.entries(request).flatMap(([key, value]) => (value === true ? key : []));
    const error = await this.simulation.run(
      ["restore", request.name, ...options].join(" "),
      command,
      interruption,
    );

    const remedy = error instanceof CdktfEtcdError ? error.remedy : undefined;
    const lines = [...printed, ...(remedy?.split("\n") ?? [])];
    this.trace.push(...lines.map((line) => `  > ${line}`));
    this.advice = lines.filter((line) => line.includes(" restore --from "));
    return error;
  }

  /** Records the intent of the next run, if that run makes a new plan. */
  private watchPlan(name: string, asksForUsers: boolean, resumes: boolean): void {
    const { restores } = this;
    const { project, network } = this.simulation;
    const last = project.restore;
    const previous = this.intents.get(last?.token);
    const mayHaveReplaced = (last?.phase === "done" || hasMixedData(last)) && previous!.replacesUsers;
    const isUndo = mayHaveReplaced && [last?.undo, last?.firstUndo].includes(name);
    const wantsBackupUsers = asksForUsers || isUndo || (resumes && previous!.wantsBackupUsers);
    const wouldHaveKept =
      pendingOf(last) !== undefined && !previous!.wantsBackupUsers && mustStay(previous!.shown);
    this.lastWantedBackupUsers = wantsBackupUsers;

    restores.onReview = (hasQuorum) => {
      const saved = wouldHaveKept && !wantsBackupUsers ? previous!.shown : undefined;
      const present = network.current!.users;
      const shown = hasQuorum ? present : saved;
      restores.onPrepare = ({ token, users }) => {
        this.trace.push(`  the new data has ${formatUsers(users)}`);
        // The interrupted restore may have saved a later change than its plan has seen.
        const stays = shown !== undefined && [shown, present].some((one) => isDeepStrictEqual(one, users));
        const differs = !stays || (hasMixedData(last) && mayHaveReplaced);
        this.intents.set(token, { shown, wantsBackupUsers, replacesUsers: users.isEnabled && differs });
        if (resumes && !hasQuorum && saved !== undefined) this.covered.add("resumed with saved users");
        if (isUndo && !asksForUsers) this.covered.add("undo implies users");
      };
    };
  }

  /** Checks the users with which a restored cluster begins to serve. */
  private checkUsers(old: Cluster, cluster: Cluster): void {
    const { auth, oldData, sources, project } = this.restores;
    const { shown, wantsBackupUsers } = this.intents.get(cluster.token)!;
    const [before, after] = [old.users, cluster.users];
    const fail = (problem: string): never => {
      throw new Violation(`${problem}: before, ${formatUsers(before)}; after, ${formatUsers(after)}`);
    };

    // A restore cannot know of a change after its plan if no disk has that change any more.
    const isOnDisk = [...oldData.values()].some((data) => data.cluster === old && data.users === before);
    const known = isOnDisk ? before : shown;
    if (!after.isEnabled && (auth ?? known?.isEnabled === true))
      fail("the members serve without authentication");

    if (wantsBackupUsers || shown === undefined || !mustStay(known)) {
      const inBackup = project.usersInBackups.get(sources.get(cluster)!)!;
      if (wantsBackupUsers && !isDeepStrictEqual(after, after.isEnabled ? enableAuth(inBackup) : inBackup))
        fail("the users are not those of the backup");
    } else {
      if (!isDeepStrictEqual(after, known) && !isDeepStrictEqual(after, before))
        fail("lost change of the users");
      this.covered.add("users kept");
    }
  }
}

const pendingOf = (record: Restore | undefined): Restore | undefined =>
  record?.phase === "done" || record?.isCanceled === true ? undefined : record;
