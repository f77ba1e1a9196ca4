/** Runs `restore` and `up`, and checks each run against the rules in docs/backups.md. */
import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";
import { backupName, type Restore } from "../../lib/backups/backup";
import { hasMixedData, resumeCommand } from "../../lib/backups/restore-record";
import { CdktfEtcdError, UsageError } from "../../lib/common/errors";
import { DAY_MS } from "../../lib/common/time";
import { Violation } from "./model/cluster";
import { runRestore, UNSAVED_USERS, type ModelRequest } from "./model/restore";
import { Restores } from "./model/restores";
import { Killed, type Run } from "./model/run";
import type { Interruption, Simulation } from "./simulation";
import { UsersRule } from "./users-rule";

const INCOMPLETE_UNDO = "lacks the last writes";
/** A restore has to finish in spite of these. */
const HARMLESS = ["change a user", "enable authentication"];

export const backupIn = (line: string): string => / restore --from (\S+)/.exec(line)![1]!;

export class Operator {
  readonly restores: Restores;
  /** The lines with a `restore` command that the last run has printed. */
  advice: string[] = [];
  private readonly rule: UsersRule;
  /** Whether the last run has continued a restore, instead of making a plan. */
  private hasContinued = false;
  /** The tokens of the restores for which the user has given `--with-users`. */
  private readonly withUsers = new Set<string | undefined>();
  private lastFinished: string | undefined;
  private lastRestoreAt = -Infinity;

  constructor(
    private readonly simulation: Simulation,
    private readonly trace: string[],
    private readonly covered: Set<string>,
  ) {
    this.restores = new Restores(simulation.project);
    this.rule = new UsersRule(this.restores, trace, covered);
    this.restores.observer = this.rule;
  }

  async up(interruption?: Interruption): Promise<Error | undefined> {
    const { project, network } = this.simulation;
    const error = await this.simulation.up(interruption);
    this.advice = [];
    if (error === undefined && interruption === undefined && network.isServing(network.current!))
      expect(pendingOf(project.restore), "the restore that up has canceled").toBeUndefined();
    return error;
  }

  /** Runs a printed command. */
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
    // A restore prints its command before it is recorded, and that command must not repeat a finished restore.
    const isNeedless = isUndo
      ? this.advice.indexOf(line) < this.ownAdviceFrom && name === this.lastFinished
      : line.includes("continue") && (pending && backupName(pending.backup)) !== name;
    const error = await this.restore(request, interruption);

    const isIncompleteUndo = isUndo && error?.message.includes(INCOMPLETE_UNDO) === true;
    if (error instanceof UsageError && !isNeedless && !isIncompleteUndo)
      throw new Violation(`refused advice: ${line}`);
    if (error === undefined) this.covered.add(isUndo ? "printed undo" : "printed restore");
    return error;
  }

  async restore(request: ModelRequest, interruption?: Interruption): Promise<Error | undefined> {
    const { simulation, covered } = this;
    const { project } = simulation;
    const last = project.restore;
    const isPlain = request.name === undefined;
    const latest = project.backups.findLast(({ kind }) => kind === "regular")!;
    const name = request.name ?? backupName(hasMixedData(last) ? last!.backup : latest);
    const isSame = pendingOf(last) !== undefined && backupName(last!.backup) === name;
    const isRepeat = name === this.lastFinished && !isSame && request.startOver !== true;
    const isTooSoon = isPlain && !hasMixedData(last) && Date.now() - this.lastRestoreAt < DAY_MS;
    this.rule.onRun(request);

    const error = await this.run(request, interruption);

    const record = project.restore;
    if (isRepeat || isTooSoon) {
      expect(record?.token, "lost write: a restore is repeated").toBe(last?.token);
      if (!(error instanceof Killed)) expect(error).toBeInstanceOf(UsageError);
      covered.add(isTooSoon ? "too soon" : `repeat after ${last?.isCanceled === true ? "up" : last?.phase}`);
    } else if (error instanceof UsageError) {
      expect(error.message).toContain(INCOMPLETE_UNDO);
    } else if (error?.message.startsWith(UNSAVED_USERS) === true) {
      expect([this.rule.mayLackUsers, request.withUsers === true], error.message).toEqual([true, false]);
      covered.add("users in no backup");
    } else if (!this.hasContinued && this.isUndisturbed(interruption)) {
      expect(error, "the error of a run without a fault").toBeUndefined();
    }
    if (record === undefined) return error;

    if (record.token !== last?.token || (record.phase === "done" && last.phase !== "done")) {
      expect(backupName(record.backup), "the restored backup").toBe(name);
      this.lastRestoreAt = Date.now();
      if (record.phase === "done") this.lastFinished = name;
      if (isPlain && last !== undefined)
        covered.add(hasMixedData(last) ? "plain continues" : "plain after a day");
    }
    if (record.token !== last?.token && request.withUsers === true) this.withUsers.add(record.token);
    this.checkAdvice(request, last, record);
    return error;
  }

  /**
   * Rewrites the record of an interrupted restore as commit a22a25ff would have written it.
   *
   * @param hadQuorum without one, that commit restored the users of the backup, and did not need `--with-users`
   */
  useOldRecord(hadQuorum: boolean): void {
    const { project } = this.simulation;
    const record = pendingOf(project.restore);
    if (record === undefined) return;

    const { backup, liveUndo, phase, token, keepsUsers = false } = record;
    const { users } = [...this.restores.sources.keys()].at(-1)!;
    const isInBackup = isDeepStrictEqual(users, project.usersInBackups.get(backupName(backup)));
    const usersIn = isInBackup ? backupName(backup) : liveUndo;
    project.restore = {
      ...record,
      withUsers: hadQuorum && record.withUsers === true,
      keepsUsers,
      usersIn: keepsUsers ? usersIn : undefined,
      replacesUsers: users.isEnabled && (phase === "stopping" ? !keepsUsers : record.replacesUsers),
    };
    this.trace.push(`the record is ${JSON.stringify(project.restore)}`);
    if (!hadQuorum) this.withUsers.delete(token);
    this.advice = [`to continue, run: ${resumeCommand(project.restore)}`];
  }

  /** The advice before this index is about the previous restore; -1 if the last run has not prepared its own. */
  private get ownAdviceFrom(): number {
    return this.advice.findIndex((line) => line.startsWith("if this is interrupted"));
  }

  private isUndisturbed(interruption: Interruption | undefined): boolean {
    if (this.restores.brokenWrite !== undefined) return false;
    return interruption === undefined || HARMLESS.includes(interruption.fault?.fault ?? "kill");
  }

  /** Checks that the printed commands have `--with-users` if they need it, and only then. */
  private checkAdvice(request: ModelRequest, last: Restore | undefined, record: Restore): void {
    const { ownAdviceFrom } = this;
    for (const [index, line] of this.advice.entries()) {
      if (line.startsWith("to undo")) {
        const { token } = index > ownAdviceFrom && ownAdviceFrom >= 0 ? record : last!;
        this.rule.checkUndo(line, backupIn(line), token);
      } else {
        const isAboutLast = this.hasContinued || line.startsWith("the last restore");
        const isWanted = isAboutLast ? this.withUsers.has(last!.token) : request.withUsers === true;
        expect(line.includes("--with-users"), line).toBe(isWanted);
      }
    }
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
    this.hasContinued = lines.some((line) => line.startsWith("continuing the restore"));
    this.advice = lines.filter((line) => line.includes(" restore --from "));
    return error;
  }
}

const pendingOf = (record: Restore | undefined): Restore | undefined =>
  record?.phase === "done" || record?.isCanceled === true ? undefined : record;
