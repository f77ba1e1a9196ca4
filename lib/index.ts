/// <reference types="node" preserve="true" />
/**
 * The public API. Checks for running clusters are in `cdktf-etcd/verification`, service discovery is in
 * `cdktf-etcd/discovery`.
 */
export { EtcdCluster, type EtcdClusterProps, type ValidatedClusterProps } from "./targets/aws/etcd-cluster";
export type { MemberInstance } from "./targets/aws/member-instance";

export { ensurePki, issueCertificates, renewCertificates } from "./pki/issue";
export { rotateCas } from "./pki/rotate";

export { defineCluster, parseCluster } from "./cluster/define";
export type {
  AwsDataVolumeDefinition,
  AwsDefinition,
  AwsDnsDefinition,
  AwsNetworkDefinition,
  AwsStateDefinition,
  AwsSubnetDefinition,
  ClusterDefinition,
  EtcdDefinition,
  LocalDefinition,
  MemberDefinition,
} from "./cluster/definition";
export type { SettingsInput } from "./cluster/settings";
export type {
  Architecture,
  AwsCluster,
  AwsMember,
  Cluster,
  LocalCluster,
  Member,
  SshCluster,
  Target,
  Tls,
  TlsFiles,
} from "./cluster/cluster";
export { CLUSTER_OUTPUT, outputsOf, type ClusterOutputs, type MemberOutput } from "./cluster/outputs";

export { CdktfEtcdError, DefinitionError, ExternalError, UsageError, type Mistake } from "./errors";
