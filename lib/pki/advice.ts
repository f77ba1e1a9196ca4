import type { Cluster } from "../cluster/cluster";

/**
 * How to create certificates. The commands need a `cluster.yaml`, so they do not work for clusters that are defined in
 * TypeScript.
 */
export interface PkiAdvice {
  readonly init: string;
  readonly rotate: string;
  /** For CAs that have expired. */
  readonly replaceExpired: string;
  /** For a member, the operator or an application. */
  readonly renew: (name: string) => string;
  readonly issueClient: (name: string) => string;
}

export const PKI_ADVICE: Readonly<Record<Cluster["definedIn"], PkiAdvice>> = {
  yaml: {
    init: "run cdktf-etcd pki init",
    rotate: "run cdktf-etcd pki rotate-ca",
    replaceExpired: "run cdktf-etcd pki rotate-ca --allow-downtime",
    renew: (name) => `run cdktf-etcd pki renew ${name}`,
    issueClient: (name) => `run cdktf-etcd pki issue --client ${name}`,
  },
  typescript: {
    init: "call ensurePki(cluster)",
    rotate: "call rotateCas(cluster)",
    replaceExpired: "call rotateCas(cluster, { step: 3 }), deploy, and roll with --allow-downtime",
    renew: (name) => `call renewCertificates(cluster, { names: ["${name}"] })`,
    issueClient: (name) => `call issueCertificates(cluster, { clients: ["${name}"] })`,
  },
};
