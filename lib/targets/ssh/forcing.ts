/**
 * Finds `--force-new-cluster`, which an admin may have left behind. At each start with it, a member removes all others
 * from its member list, and drops the writes that it has missed.
 */
import type { Diagnostic } from "../../common/errors";
import { MACHINE } from "../../rendering/machine-layout";
import { lines, type Facts } from "./host";

/** Where a machine has `--force-new-cluster`. */
export interface Forcing {
  /** Whether our env file sets it. `up` deletes that line. */
  readonly isInEnvFile: boolean;
  /** The problem if the unit or a drop-in sets it, which only the user can change; otherwise undefined. */
  readonly blocker: Diagnostic | undefined;
  /** The files that set it for the next start. */
  readonly files: readonly string[];
  /** Whether it is set for the next start, or the running etcd was started with it. */
  readonly isFound: boolean;
}

/** Parses the output of the remote shell function `inspect_forcing`. */
export function parseForcing({ forcedByEnvFile, forcedByUnit, wasForced }: Facts): Forcing {
  const isInEnvFile = forcedByEnvFile !== undefined;
  const [unitFile] = lines(forcedByUnit);
  const files = [isInEnvFile ? MACHINE.envFile : undefined, unitFile].filter((file) => file !== undefined);
  return {
    isInEnvFile,
    blocker: unitFile === undefined ? undefined : forcedByUnitFile(unitFile),
    files,
    isFound: files.length > 0 || wasForced !== undefined,
  };
}

const forcedByUnitFile = (file: string): Diagnostic => ({
  message: `${file} sets --force-new-cluster, which would split the cluster at the next start`,
  remedy: [
    "remove that flag or ETCD_FORCE_NEW_CLUSTER, and run `sudo systemctl daemon-reload`, but do not restart etcd",
    "then run the same command again",
  ].join("\n"),
});
