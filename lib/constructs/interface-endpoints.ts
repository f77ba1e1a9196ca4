import { SecurityGroup as AwsSecurityGroup } from "@cdktf/provider-aws/lib/security-group";
import { VpcEndpoint } from "@cdktf/provider-aws/lib/vpc-endpoint";
import { VpcSecurityGroupIngressRule } from "@cdktf/provider-aws/lib/vpc-security-group-ingress-rule";
import type { ITerraformDependable } from "cdktf";
import { Construct } from "constructs";
import type { AwsCluster } from "../cluster/cluster";
import type { NewNetwork } from "./new-network";
import { HTTPS_PORT, tcpRule, type SecurityGroup } from "./security-group";
import { tagsFor } from "./tags";

interface InterfaceEndpointsProps {
  readonly cluster: AwsCluster;
  readonly network: NewNetwork;
  readonly members: SecurityGroup;
  /** Names of AWS services, e.g. `ssm`. */
  readonly services: readonly string[];
}

/** Interface endpoints for AWS services in a new VPC. */
export class InterfaceEndpoints extends Construct {
  readonly endpoints: readonly ITerraformDependable[];

  constructor(
    scope: Construct,
    id: string,
    { cluster, network, members, services }: InterfaceEndpointsProps,
  ) {
    super(scope, id);
    const name = `etcd-${cluster.name}-endpoints`;
    const group = new AwsSecurityGroup(this, "group", {
      name,
      description: `endpoints of AWS services for the etcd cluster ${cluster.name}`,
      vpcId: network.vpcId,
      tags: tagsFor(cluster, name),
    });
    const incoming = new VpcSecurityGroupIngressRule(this, "from_members", {
      ...tcpRule(cluster, "endpoints_from_members", HTTPS_PORT, "etcd members"),
      securityGroupId: group.id,
      referencedSecurityGroupId: members.id,
    });
    members.allowOut("to_endpoints", HTTPS_PORT, "endpoints of AWS services", {
      referencedSecurityGroupId: group.id,
    });
    this.endpoints = services.map(
      (service) =>
        new VpcEndpoint(this, service, {
          vpcId: network.vpcId,
          vpcEndpointType: "Interface",
          serviceName: `com.amazonaws.${cluster.aws.region}.${service}`,
          subnetIds: oneSubnetPerZone(cluster, network),
          securityGroupIds: [group.id],
          privateDnsEnabled: true,
          tags: tagsFor(cluster, `${cluster.name}-${service}`),
          // AWS chooses the addresses of the endpoints.
          dependsOn: [...network.reservations, incoming],
        }),
    );
  }
}

/** An endpoint supports only one subnet per zone. */
function oneSubnetPerZone({ aws }: AwsCluster, network: NewNetwork): string[] {
  const { subnets } = aws.network;
  return subnets
    .filter(
      ({ availabilityZone }, index) =>
        subnets.findIndex((other) => other.availabilityZone === availabilityZone) === index,
    )
    .map((subnet) => network.subnetId(subnet));
}
