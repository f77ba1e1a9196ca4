import type { MemberPurpose } from "../cluster/pki-layout";
import { DAY_MS } from "../common/time";
import type { Usage } from "../x509/faults";

export type LeafPurpose = MemberPurpose | "client";

/**
 * Lifetime of a CA: ten years, as kubeadm uses for etcd.
 * https://kubernetes.io/docs/reference/config-api/kubeadm-config.v1beta4/ (`caCertificateValidityPeriod`)
 */
export const CA_LIFE_MS = 3650 * DAY_MS;
/**
 * Default lifetime of member and client certificates (`tls.lifetime`): five years, because a cluster may run unattended
 * for years. For comparison, kubeadm uses one year (and renews at each upgrade), Talos ten, and Pigsty twenty
 * (`cert_validity`).
 */
export const LEAF_LIFE_MS = 1825 * DAY_MS;

/**
 * Returns the extended key usages for a kind of certificate. Server certificates include `clientAuth`, because a
 * member's machine uses its server certificate as a client certificate to join the cluster and to take backups.
 */
export function usagesOf(purpose: LeafPurpose): Usage[] {
  return purpose === "client" || purpose === "gateway" ? ["clientAuth"] : ["serverAuth", "clientAuth"];
}
