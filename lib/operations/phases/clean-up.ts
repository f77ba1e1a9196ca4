import type { Phase } from "./phase";

/**
 * The deployment step that cleans up, e.g. after removed members, and then reads the cluster's updated outputs, such as
 * its endpoints.
 */
export const cleanUp: Phase = ({ preparation }) => ({
  ...preparation.cleanUp,
  async run({ clusterState, outcome }) {
    await preparation.cleanUp.run(clusterState);
    outcome.outputs = await preparation.outputs();
  },
});
