import { applyChanges } from "../../changes/apply";
import { votersOf, type ClusterState } from "../../changes/cluster-state";
import { quorum } from "../../cluster/cluster";
import { quotedCommand } from "../../common/advice";
import { ExternalError } from "../../common/errors";
import { NO_WORK } from "../../targets/target";
import type { Phase, RunState } from "./phase";

/**
 * Phase of `up` and `roll` that removes members from etcd before Terraform destroys their instances, so that they no
 * longer count toward the quorum.
 */
export const leavingMembers: Phase = ({ scope, machines, leaving, users }, { options, io }) => {
  if (scope === "infrastructure" || leaving.length === 0) return NO_WORK;

  const run = async ({ clusterState: { compared } }: RunState): Promise<void> => {
    requireRemainingQuorum(await machines.observe(), leaving);
    const removals = { ...options, allowDowntime: false, onlyRemovals: true, planned: { compared } };
    const { listed } = await applyChanges(machines, removals, io);
    // After the deploy, nothing has their names any more.
    if (users !== undefined) await machines.etcd.updateUsers(listed, { wanted: [], former: leaving });
  };
  // This phase has no summary, because the plan already lists the removals among its steps.
  return { ...NO_WORK, run };
};

function requireRemainingQuorum(
  { hasQuorum, listed, wanted }: ClusterState,
  leaving: readonly string[],
): void {
  if (!hasQuorum) {
    throw new ExternalError("the members have no quorum, so none of them can be removed", {
      remedy: "put the removed members back in the definition, and repair the cluster first",
    });
  }

  const voters = votersOf(listed);
  const remaining = voters.filter(({ name }) => !leaving.includes(name));
  if (remaining.length < quorum(Math.min(voters.length, wanted.length))) {
    throw new ExternalError("too few of the remaining members have joined the cluster", {
      remedy: `put the removed members back in the definition, and first run ${quotedCommand("roll")}`,
    });
  }
}
