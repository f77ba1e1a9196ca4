import { WAIT_LONGER } from "../changes/time-limit";
import { isAboutUser, readRevision, settle } from "../client";
import { ExternalError } from "../common/errors";
import { pollUntil } from "../common/poll";
import { verify } from "../verification";
import { disarmRestoredAlarms } from "./alarms";
import type { RestoreContext } from "./restore-context";
import { PROBE_KEY } from "./take";

const POLL_MS = 200;

/**
 * Waits until all members serve the restored data, and clears any etcd alarms that the backup contained. Then compares
 * the members' data hashes, unless the database is large.
 *
 * @param revision the etcd revision that each member must reach
 * @throws {ExternalError} on a timeout, or if the hashes differ
 */
export async function untilServing(
  revision: number,
  { withClient, signal, timeoutMs, onLine }: RestoreContext,
): Promise<void> {
  await withClient(async ({ all }, connection) => {
    for (const member of all) {
      let problem = "";
      const serves = async (): Promise<boolean> => {
        const alarms = await settle(disarmRestoredAlarms(member, onLine));
        const mustRetry = !alarms.ok && !isAboutUser(alarms.problem.kind);
        const read = mustRetry ? alarms : await settle(readRevision(member, PROBE_KEY));
        problem = read.ok ? "still serves the old data" : read.problem.message;
        // The backup may have different users. A member checks them only after it has joined a quorum.
        return read.ok ? read.value >= revision : isAboutUser(read.problem.kind);
      };

      if (!(await pollUntil(serves, { signal, timeoutMs, intervalMs: POLL_MS }))) {
        throw new ExternalError(`${member.endpoint.label}: ${problem}`, { remedy: WAIT_LONGER });
      }
    }

    // The members have skipped their initial corruption check.
    const { checks } = await verify({ ...connection, checks: ["same-data"], evenIfLarge: false });
    const { results = [] } = checks.find(({ id }) => id === "same-data") ?? {};
    const differing = results.find(({ outcome }) => outcome === "failed");
    if (differing !== undefined) {
      throw new ExternalError(`${differing.endpoint ?? "the restored members"}: ${differing.reason}`, {
        remedy: "to restore the data again, add --start-over",
      });
    }
  });
}
