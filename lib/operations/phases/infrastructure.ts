import type { Phase } from "./phase";

/**
 * The step of `cdktf-etcd up` and `roll` that prepares the machines without restarting a member. On AWS, it applies
 * Terraform's plan. Over SSH, it uploads etcd and certificates.
 */
export const infrastructure: Phase = ({ preparation: { infrastructure: work } }) => ({
  // See `prepare` in `targets/local/deployment.ts` and `targets/ssh/deployment.ts`, and `targets/aws/change.ts`.
  ...work,
  run: () => work.run(),
});
