/// <reference types="node" preserve="true" />
/**
 * The public API. Commands like `up` are in `cdktf-etcd/operations`, checks for running clusters in
 * `cdktf-etcd/verification`, and service discovery is in `cdktf-etcd/discovery`.
 */
export { EtcdCluster } from "./constructs/etcd-cluster";
export type {
  AwsProps,
  EtcdClusterProps,
  EtcdProps,
  ValidatedClusterProps,
} from "./constructs/cluster-props";
export type { ClientFiles } from "./constructs/resources/client-certificate";
export type { ClientPeer } from "./constructs/client-peer";
export type { MemberInstance } from "./constructs/resources/member-instance";

export { ensurePki } from "./pki/issue";

export { defineCluster, parseCluster, type ParseOptions } from "./cluster/define";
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
  TlsDefinition,
} from "./cluster/definition";
export type { ClientDefinition } from "./cluster/definition-clients";
export type { CloudInitDefinition } from "./cluster/definition-cloud-init";
export type { Architecture } from "./cluster/etcd-release";
export type { SettingsInput } from "./cluster/settings";
export type {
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
export type { ClusterOutputs, MemberOutput } from "./cluster/outputs";

export {
  CdktfEtcdError,
  DefinitionError,
  ExternalError,
  UsageError,
  type ValidationIssue,
} from "./common/errors";
