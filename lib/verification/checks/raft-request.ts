import { isAboutUser, settle } from "../../client";
import { passThroughRaft } from "../../client/member-status";
import { checkEach, failed, passed, skipped, type Check } from "../check";

/**
 * Checks that each voting member completes a request through Raft. Unlike a status request, this detects a hung disk.
 * Unlike a test write, it works while an etcd alarm blocks writes.
 */
export const raftRequest: Check = {
  id: "raft-request",
  title: "requests through Raft",
  run: (context) =>
    checkEach(context, async ({ client }, { isLearner, leaderId }) => {
      if (isLearner) return skipped("learners do not accept this request");
      // The request would wait for its whole timeout, and `one-leader` fails anyway.
      if (leaderId === undefined) return skipped("has no leader");

      const answer = await settle(passThroughRaft(client));
      if (answer.ok) return passed("completed");

      const { kind, message, remedy } = answer.problem;
      if (isAboutUser(kind)) return { ...failed(message, remedy), permanent: true };
      return failed(
        "does not complete a request through Raft",
        "Check the member's disk, and the network between the members: see docs/recovery.md#a-hung-disk.",
      );
    }),
};
