import type { Phase } from "./phase";

/**
 * Prepares the machines for the member steps, without restarting a member. The target does the work: see `prepare` in
 * `targets/local/deployment.ts` and `targets/ssh/deployment.ts`, and `targets/aws/change.ts`.
 */
export const infrastructure: Phase = ({ preparation: { infrastructure: work } }) => ({
  ...work,
  run: () => work.run(),
});
