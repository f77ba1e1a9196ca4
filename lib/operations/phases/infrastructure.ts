import type { Phase } from "./phase";

/**
 * Gives the machines what the steps need, and restarts no member. The work is that of the target: see `prepare` in
 * `targets/local/deployment.ts` and `targets/ssh/deployment.ts`, and `targets/aws/change.ts`.
 */
export const infrastructure: Phase = ({ preparation: { infrastructure: work } }) => ({
  ...work,
  run: () => work.run(),
});
