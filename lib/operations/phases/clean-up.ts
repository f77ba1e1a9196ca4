import type { Phase } from "./phase";

/**
 * Phase of `up` and `roll` that cleans up leftovers, e.g. of removed members, and then reads the cluster's new outputs,
 * such as its endpoints.
 */
export const cleanUp: Phase = ({ preparation }) => ({
  ...preparation.cleanUp,
  async run({ clusterState, outcome }) {
    await preparation.cleanUp.run(clusterState);
    outcome.outputs = await preparation.outputs();
  },
});
