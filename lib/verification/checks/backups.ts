import { quotedCommand } from "../../common/advice";
import { humanizeDuration } from "../../common/time";
import {
  allMetrics,
  failed,
  firstLineOf,
  noDefinition,
  notApplicable,
  passed,
  warned,
  type Check,
  type CheckContext,
  type Finding,
} from "../check";
import type { BackupReport } from "../options";
import { processAgeMs } from "../probes/metrics";

const HOUR_MS = 3_600_000;
/**
 * The age at which the latest hourly backup causes a warning. It allows for one missed hour: members take turns at
 * backups, so a member that is down can miss its turn.
 */
const WARN_AFTER_MS = 2 * HOUR_MS;
const FAIL_AFTER_MS = 4 * HOUR_MS;

/** Checks that the latest backup is intact and, if backups are hourly, recent. */
export const latestBackup: Check = {
  id: "snapshot-age",
  title: "latest backup",
  run: checkBackups,
};

async function checkBackups(context: CheckContext): Promise<Finding[]> {
  const report = await context.backups?.().catch((error: unknown) => ({ error }));
  if (report === undefined || report === "disabled") return [notApplicable("backups are not checked")];
  if (report === "no-definition") return [noDefinition];
  if ("error" in report) {
    return [
      warned(
        `cannot read the backups: ${firstLineOf(report.error)}`,
        `Run ${quotedCommand("backup")} for details. Without access to them, use --skip snapshot-age.`,
      ),
    ];
  }

  const uptimeMs = Math.max(0, ...(await allMetrics(context)).map((metrics) => processAgeMs(metrics) ?? 0));
  return [
    checkLatestBackup(report, uptimeMs),
    ...report.problems.map(({ message, remedy, isFailure }) =>
      (isFailure ? failed : warned)(message, remedy),
    ),
  ];
}

export function checkLatestBackup({ latest, location, isHourly }: BackupReport, uptimeMs: number): Finding {
  const take = `Run ${quotedCommand("backup take")}`;
  const stopped = `${take}. To see why backups stopped, run \`sudo journalctl -u etcd-backup\` on a member.`;
  if (latest === undefined) {
    return isHourly && uptimeMs > WARN_AFTER_MS
      ? failed(`no backup found in ${location}`, stopped)
      : notApplicable("no backup yet");
  }

  const { name, time, state } = latest;
  if (state === "broken" || state === "no-checksum") {
    return failed(`the latest backup is damaged or incomplete (${name})`, `${take}, and check ${location}.`);
  }

  const ageMs = Date.now() - time.getTime();
  const reason = `the latest backup is ${humanizeDuration(Math.max(0, ageMs))} old (${name})`;
  if (isHourly && ageMs > WARN_AFTER_MS) return (ageMs > FAIL_AFTER_MS ? failed : warned)(reason, stopped);
  if (state === "whole") return passed(reason);
  return passed(
    `${reason}; checked only for truncation because of its size; for a full check, run ${quotedCommand("backup drill")}`,
  );
}
