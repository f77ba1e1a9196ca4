/** What the locks of all targets have in common. */
import { hostname } from "node:os";
import { ExternalError } from "../common/errors";

/** Identifies this run for the user of another one. */
export function runName(): string {
  return `${process.env["USER"] ?? "a user"} on ${hostname()} (pid ${process.pid}, since ${new Date().toISOString()})`;
}

/** @param holder e.g. the {@link runName} of the other run */
export function lockedBy(holder: string): ExternalError {
  return new ExternalError(`the cluster is being changed by ${holder}`, {
    remedy: "wait until that run has finished, then run the same command again",
  });
}
