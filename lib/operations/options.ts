import type { TimeLimit } from "../changes/time-limit";
import { userOption } from "../project/credentials";
import type { DefinitionOptions } from "../project/definition-file";
import type { Io } from "../project/io";
import { durationMs } from "../project/options";
import type { OpenOptions } from "../targets/target";

/** Options of the commands that change a cluster. They have the same formats as on the command line. */
export interface ClusterOptions extends DefinitionOptions {
  /** How long to wait until members are healthy, e.g. `2m`. @default - 60s, or 10m on AWS, plus 2m per GB of data */
  readonly timeout?: string | undefined;
  /** A user with the role `root`, as `NAME` or `NAME:PASSWORD`, for a cluster with authentication. */
  readonly user?: string | undefined;
  /** Whether to take the cluster's lock in the S3 bucket. Only used on AWS. @default true */
  readonly lock?: boolean | undefined;
  /** Report the full output of Terraform. @default false */
  readonly verbose?: boolean | undefined;
}

/**
 * Returns the time limit from `--timeout`, or else the default.
 *
 * @throws {UsageError} if the option is not a duration
 */
export const timeoutOf = ({ timeout }: ClusterOptions, defaultMs: number): TimeLimit => ({
  timeoutMs: timeout === undefined ? defaultMs : durationMs("--timeout", timeout),
  isTimeoutGiven: timeout !== undefined,
});

/**
 * Returns a copy of `options` with `user` parsed and `timeoutMs` added, from `--timeout` or else `defaultTimeoutMs`.
 *
 * @throws {UsageError} if an option is invalid; the signal's reason if it is aborted
 */
export function openOptions(options: ClusterOptions, { signal }: Io, defaultTimeoutMs: number): OpenOptions {
  signal.throwIfAborted();
  return {
    ...options,
    user: userOption(options.user),
    ...timeoutOf(options, defaultTimeoutMs),
  };
}
