import type { Phase } from "./phase";

/** Does the target's work after the last step, and reads what is deployed now. */
export const cleanUp: Phase = ({ preparation }) => ({
  ...preparation.cleanUp,
  async run({ situation, outcome }) {
    await preparation.cleanUp.run(situation);
    outcome.outputs = await preparation.outputs();
  },
});
