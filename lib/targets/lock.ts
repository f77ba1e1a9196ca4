/** What the locks of all targets have in common. */
import { hostname } from "node:os";
import { ExternalError } from "../common/errors";

/** Returns a text that identifies this process as the holder of a lock: user, host name, PID and current time. */
export function runName(): string {
  return `${process.env["USER"] ?? "a user"} on ${hostname()} (pid ${process.pid}, since ${new Date().toISOString()})`;
}

/**
 * Creates the error for a cluster that another run has locked.
 *
 * @param holder e.g. the {@link runName} of the other run
 */
export function lockedBy(holder: string): ExternalError {
  return new ExternalError(`the cluster is being changed by ${holder}`, {
    remedy: "wait until that run has finished, then run the same command again",
  });
}
