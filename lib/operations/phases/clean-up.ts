import type { Phase } from "./phase";

/** Runs the target's cleanup after the last member step, and reads the cluster's new outputs. */
export const cleanUp: Phase = ({ preparation }) => ({
  ...preparation.cleanUp,
  async run({ clusterState, outcome }) {
    await preparation.cleanUp.run(clusterState);
    outcome.outputs = await preparation.outputs();
  },
});
