import type { Phase } from "./phase";

/** Does the target's work after the last step, and reads what is deployed now. */
export const cleanUp: Phase = ({ preparation }) => ({
  ...preparation.cleanUp,
  async run({ clusterState, outcome }) {
    await preparation.cleanUp.run(clusterState);
    outcome.outputs = await preparation.outputs();
  },
});
