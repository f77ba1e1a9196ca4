import type { MemberPurpose } from "../cluster/pki-layout";
import { DAY_MS } from "../common/time";
import type { Usage } from "../x509/faults";

export type LeafPurpose = MemberPurpose | "client";

/**
 * Ten years and one year, as kubeadm uses for etcd.
 * https://kubernetes.io/docs/reference/config-api/kubeadm-config.v1beta4/ (`caCertificateValidityPeriod`,
 * `certificateValidityPeriod`)
 */
export const CA_LIFE_MS = 3650 * DAY_MS;
export const LEAF_LIFE_MS = 365 * DAY_MS;

/** Members also use their server certificate as clients, to join and to take backups. */
export function usagesOf(purpose: LeafPurpose): Usage[] {
  return purpose === "client" || purpose === "gateway" ? ["clientAuth"] : ["serverAuth", "clientAuth"];
}
