/** What `verify` reports about `etcd.backup.copyCommand`. */
import { backupName, type Backup, type BackupProblem } from "../../backups/backup";
import { isInFuture } from "../../backups/select";
import { quotedCommand } from "../../common/advice";
import type { Facts } from "./host";

/** A member's machine, with its backups and the status of the job that copies them away (`etcd.backup.copyCommand`). */
interface Machine {
  readonly name: string;
  readonly backups: readonly Backup[];
  readonly facts: Facts;
}

const KEY = "etcd.backup.copyCommand";
const RETRY = "`sudo systemctl start etcd-backup-copy`";
/** How long a backup may wait to be copied by `etcd.backup.copyCommand` before `verify` fails: two hourly runs. */
const MAX_WAIT_MS = 2 * 3_600_000;

/**
 * Returns the problems with `etcd.backup.copyCommand`, the user's command that copies backups off the machines: that it
 * has failed or has not run. The messages omit the command's output, which may contain secrets.
 */
export function copyProblems(machines: readonly Machine[]): BackupProblem[] {
  const problems = machines.flatMap((machine) => problemOf(machine) ?? []);
  if (problems.length > 0 || machines.some(({ facts }) => facts["copy"] !== undefined)) return problems;
  return [
    {
      message: `${KEY} has not run yet: losing the machines may lose the backups`,
      remedy: `Run ${quotedCommand("up")} if you have changed the key, then ${quotedCommand("backup take")}.`,
    },
  ];
}

function problemOf({
  name,
  backups,
  facts: { copy = "", copyUnit = "" },
}: Machine): BackupProblem | undefined {
  const [, copied = "", result = "0"] = /^(\S+) (\d{1,3}|started|retried)$/.exec(copy) ?? [];
  const isRunning = copyUnit.includes("activating");
  const failure = (what: string): BackupProblem => ({
    message: `${KEY} ${what} on ${name}`,
    remedy: `On ${name}, read its output with \`sudo journalctl -u etcd-backup-copy\`, fix the cause, and retry with ${RETRY}.`,
    isFailure: true,
  });

  if (Number(result) > 0) return failure(`failed with exit code ${result}`);
  if (isRunning) return result === "retried" ? failure("has failed, and is running again") : undefined;
  if (result !== "0") return failure("was killed, or timed out");
  if (copyUnit.includes("failed")) return failure("could not be started");

  const regular = backups.filter(({ kind, member }) => kind === "regular" && member === name);
  const waiting = regular.filter((backup) => !isInFuture(backup) && backupName(backup) > copied);
  if (waiting.length === 0) return undefined;
  return {
    isFailure: waiting.some(({ time }) => Date.now() - Date.parse(time) > MAX_WAIT_MS),
    message: `${KEY} has not run for the latest backup of ${name}`,
    remedy: `Run ${quotedCommand("up")} if you have changed the key, or else ${RETRY} on ${name}.`,
  };
}
