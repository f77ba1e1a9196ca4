/// <reference types="node" preserve="true" />
/**
 * The commands that change a cluster, as functions with typed results. They read the definition and the project's
 * files from the current folder, and load CDKTF only for AWS. See docs/commands.md for an example.
 */
import { withSelector } from "../common/advice";
import * as backups from "./backups";
import * as defragmenting from "./defrag";
import * as stopping from "./down";
import * as maintenance from "./maintain";
import * as restoring from "./restore";
import * as restoringPrefix from "./restore-prefix";
import * as deploying from "./up";

/**
 * Wraps an operation such as `up`, so that commands suggested in its messages include the `--cluster` or `--stack`
 * option with which it was called.
 */
const operation = <Run extends (options: never, io: never) => unknown>(run: Run): Run =>
  ((options, io) => withSelector(options, () => run(options, io))) as Run;

export const up = operation(deploying.up);
export const roll = operation(deploying.roll);
export const down = operation(stopping.down);
export const defrag = operation(defragmenting.defrag);
export const maintain = operation(maintenance.maintain);
export const backup = operation(backups.backup);
export const listBackups = operation(backups.listBackups);
export const restore = operation(restoring.restore);
export const restorePrefix = operation(restoringPrefix.restorePrefix);

export type { RollOptions, UpIo, UpOptions, UpResult } from "./up";
export type { DownOptions, DownResult } from "./down";
export type { DefragOptions } from "./defrag";
export type { MaintainIo, MaintainOptions, MaintenanceTask } from "./maintain";
export type { BackupOptions, TakeOptions } from "./backups";
export type { RestoreOptions, RestoreResult } from "./restore";
export type { RestorePrefixOptions, RestorePrefixResult } from "./restore-prefix";
export type { Verification } from "./verify";

export { backupName, type Backup, type BackupKind } from "../backups/backup";
export type { Step, StepKind } from "../changes/compare";
export type { DefragmentedMember } from "../changes/defragment";
export type { ClusterOutputs } from "../cluster/outputs";
export type { Io } from "../project/io";
export type { PlannedChange } from "../terraform/json-output";

export { CdktfEtcdError, DefinitionError, ExternalError, UsageError } from "../common/errors";
