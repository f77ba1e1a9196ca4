/** The command `restore --prefix`. */
import type { Restore } from "../backups/backup";
import { restoreKeys, type RestorePrefixResult } from "../backups/restore-prefix";
import { hasMixedData, isPending, resumeCommand } from "../backups/restore-record";
import { sourceOf } from "../backups/select";
import { quotedCommand } from "../common/advice";
import { ExternalError, UsageError } from "../common/errors";
import { withHeartbeat } from "../common/heartbeat";
import { joinAnd } from "../common/messages";
import { parsePrefix, prefixProblem } from "../common/prefix";
import { loadCluster } from "../project/definition-file";
import { applyQuestion, type Io } from "../project/io";
import { targetOf } from "../targets";
import type { Deployment } from "../targets/target";
import { backupOpenOptions, queryOf, throwAccessError, withContext } from "./backups";
import { optionsToRepeat, type RestoreOptions } from "./restore";
import { trackChanges, type OnChange } from "./track-changes";

export type { RestorePrefixResult };

/** The options that only a restore of all keys has, with their names on the command line. */
const WHOLE_RESTORE_OPTIONS = {
  withUsers: "--with-users",
  startOver: "--start-over",
  withoutUndo: "--without-undo",
  timeout: "--timeout",
} as const;

export interface RestorePrefixOptions extends Omit<
  RestoreOptions,
  keyof typeof WHOLE_RESTORE_OPTIONS | "from" | "prefix" | "overwrite"
> {
  /** One or more prefixes, each ending in `/` or `*`. Unlike `/shop/`, `/shop*` also covers `/shop-admin/`. */
  readonly prefix: string | readonly string[];
  /**
   * Where the keys are from: the name of a backup, or the paths of snapshot files, of which the one with the highest
   * revision is used.
   * @default - the latest backup
   */
  readonly from?: string | readonly string[] | undefined;
  /** Whether to replace values that differ too, after a backup of the present state. @default false */
  readonly overwrite?: boolean | undefined;
  /** Only print the plan. @default false */
  readonly dryRun?: boolean | undefined;
}

/**
 * Writes a backup's keys with a prefix into the running cluster. It stops no member, deletes no key, and skips keys
 * with a lease. If a client changes a key after the plan, that change stays.
 *
 * @throws {UsageError} if a prefix is invalid or matches no key, or if the user declines the confirmation prompt
 * @throws {ExternalError} before any write, if the cluster is locked, half restored or too full, or the backup is
 * damaged; after the other keys are written, if a key is too large for the cluster
 */
export async function restorePrefix(options: RestorePrefixOptions, io: Io): Promise<RestorePrefixResult> {
  const { from = [], overwrite = false, dryRun = false } = options;
  const prefixes = parsePrefixes(options.prefix);
  refuseWholeRestoreOptions(options);
  const [first, ...others] = [from].flat();
  const source = first === undefined ? queryOf(options) : sourceOf([first, ...others] as const);

  const cluster = await loadCluster(options);
  const open = backupOpenOptions(cluster, options, io);
  const target = await targetOf(cluster);
  const repeated = optionsToRepeat(options);

  const run = async (deployment: Deployment, onChange: OnChange, io: Io): Promise<RestorePrefixResult> => {
    refuseUnfinished(await deployment.readRestore(), repeated.otherOptions);
    return withContext(cluster, deployment.backups({ leavesReserve: true }), options, io, (context) =>
      restoreKeys(
        { ...source, prefixes, overwrite, dryRun },
        {
          ...context,
          ...repeated,
          cluster,
          confirm: () => io.ask(applyQuestion(cluster)),
          onWrite: () => onChange("cluster"),
        },
      ),
    );
  };

  return trackChanges((onChange) =>
    withHeartbeat(io, (progress) =>
      target.open(dryRun ? "read" : "change", open, progress, (deployment) =>
        run(deployment, onChange, progress),
      ),
    ),
  ).catch(throwAccessError);
}

/** Returns what the selected keys start with, sorted, and without the prefixes that a different one covers. */
function parsePrefixes(given: RestorePrefixOptions["prefix"] | undefined): string[] {
  const texts = [given ?? []].flat();
  const remedy = "for example, --prefix /shop/ restores the keys below /shop/";
  if (texts.length === 0) throw new UsageError("--prefix is missing", { remedy });

  const prefixes = [...new Set(texts.map(parsePrefix))].sort();
  if (prefixes.includes("")) throw new UsageError("--prefix must not be empty or only *", { remedy });
  const problems = texts.flatMap((text) => prefixProblem(text) ?? []);
  if (problems.length > 0) throw new UsageError(problems.join("\n"));

  return prefixes.filter((prefix) => !prefixes.some((other) => other !== prefix && prefix.startsWith(other)));
}

function refuseWholeRestoreOptions(options: object): void {
  const values: Record<string, unknown> = { ...options };
  const given = Object.entries(WHOLE_RESTORE_OPTIONS).flatMap(([key, name]) =>
    values[key] === undefined || values[key] === false ? [] : name,
  );
  if (given.length > 0) throw new UsageError(`--prefix cannot be combined with ${joinAnd(given)}`);
}

/** Throws during a restore of all keys, which would discard the written ones when it continues. */
function refuseUnfinished(last: Restore | undefined, otherOptions: readonly string[] | undefined): void {
  if (!isPending(last)) return;

  const choices = [`to finish it, run: ${resumeCommand(last, otherOptions)}`];
  if (!hasMixedData(last)) {
    choices.unshift(`to cancel it and keep the present data, run ${quotedCommand("up")}`);
  }
  throw new ExternalError("a restore of this cluster is not finished", { remedy: choices.join("\n") });
}
