import { existsSync, statSync } from "node:fs";
import { quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { counted, quote, quoteForShell } from "../common/messages";
import { printWarning } from "../common/print";
import { DAY_MS, formatDay, formatTime } from "../common/time";
import { backupName, parseBackupName, type Backup, type BackupStore } from "./backup";

export interface BackupQuery {
  /** File name of the backup to select. @default - the latest, ignoring special backups such as `before-restore` */
  readonly name?: string | undefined;
  /** Point in time after which backups are ignored. */
  readonly at?: Date | undefined;
}

export async function oldestFirst(store: BackupStore): Promise<Backup[]> {
  return (await store.list()).toSorted(
    (a, b) => Date.parse(a.time) - Date.parse(b.time) || a.revision - b.revision,
  );
}

/** How far in the future a backup's timestamp may be, to allow for clock differences between machines. */
const MAX_CLOCK_SKEW_MS = 300_000;

/**
 * Whether a backup is dated more than 5 minutes in the future, through forgery or a wrong clock. Such a backup must not
 * count as the latest, or it would hide newer ones.
 */
export const isInFuture = ({ time }: Backup): boolean => Date.parse(time) > Date.now() + MAX_CLOCK_SKEW_MS;

/** Returns a single warning about the backups that are dated in the future, or an empty list if there are none. */
export function futureWarnings(backups: readonly Backup[]): { message: string; remedy: string }[] {
  const ignored = backups.filter(isInFuture);
  return ignored.slice(0, 1).map((first) => ({
    message: `ignoring ${counted(ignored.length, "backup")} dated in the future, such as ${backupName(first)}`,
    remedy:
      "check the clocks of this machine and the members; a restore only uses such a backup with --from NAME",
  }));
}

/**
 * Finds a backup by `name`. Without a name, returns the latest regular backup (not, e.g., a safety copy from before a
 * restore) taken up to the time `at`.
 *
 * @throws {ExternalError} if no backup matches
 */
export async function selectBackup(store: BackupStore, { name, at }: BackupQuery): Promise<Backup> {
  const all = await oldestFirst(store);
  const matching = all.filter((backup) => {
    if (name !== undefined) return backupName(backup) === name;
    return backup.kind === "regular" && (at === undefined || new Date(backup.time) <= at);
  });
  if (name === undefined) futureWarnings(matching).forEach(printWarning);
  const found = matching.findLast((backup) => name !== undefined || !isInFuture(backup));
  if (found !== undefined) return found;

  const create = `check --cluster and --stack; ${quotedCommand("backup take")} creates a backup`;
  throw new ExternalError(`no ${describeQuery({ name, at })} found in ${store.location}`, {
    remedy: all.length === 0 ? create : `${quotedCommand("backup")} lists the backups`,
  });
}

function describeQuery({ name, at }: BackupQuery): string {
  if (name !== undefined) return `backup ${name}`;
  return at === undefined ? "regular backup" : `backup from ${formatTime(at)} or earlier`;
}

const TIME =
  /^(?:(?<date>\d{4}-\d\d-\d\d)[T ])?(?<time>\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(?<zone>UTC|Z|[+-]\d\d:\d\d)?$/;

/**
 * Parses a time such as `2026-12-25T14:05Z`. The default zone is UTC, as in the list of backups. A time without a date,
 * such as `14:05Z`, means its most recent occurrence.
 *
 * @throws {UsageError}
 */
export function parseTime(text: string, now = new Date()): Date {
  const { date, time, zone = "Z" } = TIME.exec(text)?.groups ?? {};
  const day = date ?? formatDay(now);
  const ms = Date.parse(`${day}T${time}${zone.replace("UTC", "Z")}`);
  // JavaScript accepts February 30.
  if (time === undefined || Number.isNaN(ms) || !new Date(day).toISOString().startsWith(day)) {
    throw new UsageError(`--at must be a time like 14:05Z or 2026-12-25T14:05+01:00, got ${quote(text)}`);
  }

  return new Date(date === undefined ? ms + Math.floor((now.getTime() - ms) / DAY_MS) * DAY_MS : ms);
}

/**
 * Parses the time given with `--at`. It needs a zone unless this machine uses UTC, because the wrong reading would
 * choose a backup whose time looks right.
 *
 * @throws {UsageError}
 */
export function parseBackupTime(text: string, now = new Date()): Date {
  const inUtc = parseTime(text, now);
  const { date = formatDay(now), time, zone } = TIME.exec(text)!.groups!;
  // London has no offset in January, and a script must not start to fail in summer.
  const usesUtc = [0, 6].every((month) => new Date(now.getFullYear(), month).getTimezoneOffset() === 0);
  if (zone !== undefined || usesUtc) return inUtc;

  // JavaScript reads a time without a zone as local time, and prints its offset as in `GMT+0100`.
  const [, hours, minutes] = /GMT([+-]\d\d)(\d\d)/.exec(new Date(`${date}T${time}`).toString())!;
  const reading = (offset: string): string => {
    const value = `${text.trimEnd()}${offset}`;
    return `--at ${quoteForShell(value)}, which is ${formatTime(parseTime(value, now))}`;
  };
  throw new UsageError(`--at ${quoteForShell(text)} has no time zone, and this machine does not use UTC`, {
    remedy: `for this machine's time, use ${reading(`${hours}:${minutes}`)}\nfor UTC, use ${reading("Z")}`,
  });
}

/**
 * Returns what the values of `--from` name: local files, or one stored backup.
 *
 * @throws {UsageError} if they are neither
 */
export function sourceOf<Files extends readonly string[]>(files: Files): { files: Files } | { name: string } {
  const from = files.find((file) => !existsSync(file) || !statSync(file).isFile());
  if (from === undefined) return { files };
  if (files.length > 1) {
    throw new UsageError(`--from ${quoteForShell(from)} is not a file`, {
      remedy: "name either files or one backup",
    });
  }
  if (parseBackupName(from) !== undefined) return { name: from };
  throw new UsageError(`--from ${quoteForShell(from)} is neither a file nor the name of a backup`, {
    remedy: `${quotedCommand("backup")} lists the names; in a data directory, the database is member/snap/db`,
  });
}
