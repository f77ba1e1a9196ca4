import type { Phase } from "./phase";

/**
 * Phase of `up` and `roll` that runs the target-specific cleanup after all members have been changed, e.g. for removed
 * members. It then stores the cluster's new outputs in the run's result.
 */
export const cleanUp: Phase = ({ preparation }) => ({
  ...preparation.cleanUp,
  async run({ clusterState, outcome }) {
    await preparation.cleanUp.run(clusterState);
    outcome.outputs = await preparation.outputs();
  },
});
