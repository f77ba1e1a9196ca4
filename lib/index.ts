/// <reference types="node" preserve="true" />
/**
 * The public API. Commands like `up` are in `cdktf-etcd/operations`, checks for running clusters in
 * `cdktf-etcd/verification`, and service discovery is in `cdktf-etcd/discovery`.
 */
export { EtcdCluster } from "./constructs/etcd-cluster";
export type { EtcdClusterProps, ValidatedClusterProps } from "./constructs/cluster-props";
export type { ClientFiles } from "./constructs/resources/client-certificate";
export type { ClientPeer } from "./constructs/client-peer";
export type { MemberInstance } from "./constructs/resources/member-instance";

export { ensurePki, issueCertificates, renewCertificates } from "./pki/issue";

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
export type { CloudInitDefinition } from "./cluster/definition-cloud-init";
export type { Architecture } from "./cluster/etcd-release";
export type { SettingsInput } from "./cluster/settings";
export type {
  AwsCluster,
  AwsMember,
  Cluster,
  LocalCluster,
  Member,
  OwnStack,
  SshCluster,
  Target,
  Tls,
  TlsFiles,
} from "./cluster/cluster";
export { CLUSTER_OUTPUT, outputsOf, type ClusterOutputs, type MemberOutput } from "./cluster/outputs";

export {
  CdktfEtcdError,
  DefinitionError,
  ExternalError,
  UsageError,
  type ValidationIssue,
} from "./common/errors";
