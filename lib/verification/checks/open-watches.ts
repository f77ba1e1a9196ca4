import { openWatchesWarning, readWatchMark } from "../../access/watch-mark";
import { settle } from "../../client";
import { checkTogether, passed, skipped, warned, type Check } from "../check";

/** Warns while watches may have outlived their access, because their members have not restarted since. */
export const openWatches: Check = {
  id: "open-watches",
  title: "watches without access",
  run: checkTogether(async (responding, { members, expectation }) => {
    const leader = responding.find(({ status }) => status.isLeader) ?? responding[0];
    const { client } = members.find(({ endpoint }) => endpoint === leader?.endpoint)!;

    const mark = await settle(readWatchMark(client));
    // Other checks report a missing quorum, and a user without the role root.
    if (!mark.ok) return [skipped(mark.problem.message)];
    if (mark.value?.isObsolete !== false) return [passed("none known")];

    const { message, remedy } = openWatchesWarning(expectation?.restartNeedsDowntime);
    return [warned(message, remedy)];
  }),
};
