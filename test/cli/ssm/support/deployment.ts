/** Terraform's outputs and state for a cluster on AWS that has the certificates of a test cluster. */
import type { ClusterOutputs } from "../../../../lib/cluster/outputs";
import type { RawCluster } from "../../../support/raw-cluster";

export const INSTANCES = ["i-0aaaaaaaaaaaaaaa0", "i-0aaaaaaaaaaaaaaa1", "i-0aaaaaaaaaaaaaaa2"];
export const ADDRESSES = ["10.40.0.10", "10.40.1.10", "10.40.2.10"];

export function outputs(cluster: RawCluster, aws: Partial<ClusterOutputs["aws"]> = {}) {
  const { operator, clientAuthority } = cluster.secrets!;
  return {
    schemaVersion: 2,
    name: "demo",
    target: "aws",
    members: ADDRESSES.map((address, index) => ({
      name: `etcd-${index}`,
      endpoint: `https://${address}:2379`,
      peerUrl: `https://${address}:2380`,
      address,
      aws: {
        instanceId: INSTANCES[index],
        networkInterfaceId: "eni-0",
        dataVolumeId: "vol-0",
        availabilityZone: "eu-central-1a",
        installedAt: new Date().toISOString(),
      },
    })),
    learners: [],
    tls: { caFile: clientAuthority.caFile, certFile: operator.certFile, keyFile: operator.keyFile },
    aws: {
      ...{ region: "eu-central-1", vpcId: "vpc-0", securityGroupId: "sg-0", bucket: "demo" },
      ...{ subnetIds: [], routeTableIds: [], ...aws },
    },
  };
}

export function state(cluster: RawCluster, aws: Partial<ClusterOutputs["aws"]> = {}): string {
  const output = { value: outputs(cluster, aws), type: "dynamic" };
  return JSON.stringify({ version: 4, outputs: { etcd_cluster: output }, resources: [] });
}
