import type { Phase } from "./phase";

/**
 * Phase of `up` and `roll` that prepares the machines without restarting a member. For the AWS target, it applies
 * Terraform's plan. For the SSH target, it uploads etcd and certificates. See `prepare` in
 * `targets/local/deployment.ts` and `targets/ssh/deployment.ts`, and `targets/aws/change.ts`.
 */
export const infrastructure: Phase = ({ preparation: { infrastructure: work } }) => ({
  ...work,
  run: () => work.run(),
});
