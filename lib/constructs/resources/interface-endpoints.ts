import { SecurityGroup as AwsSecurityGroup } from "@cdktf/provider-aws/lib/security-group";
import { VpcEndpoint } from "@cdktf/provider-aws/lib/vpc-endpoint";
import { VpcSecurityGroupIngressRule } from "@cdktf/provider-aws/lib/vpc-security-group-ingress-rule";
import { Construct } from "constructs";
import type { AwsCluster } from "../../cluster/cluster";
import { tagsFor } from "../tags";
import type { Network } from "./network";
import { NewNetwork } from "./new-network";
import { HTTPS_PORT, tcpRule, type SecurityGroup } from "./security-group";

/** Adds VPC interface endpoints for AWS services such as `ssm`, but only if the cluster creates its own VPC. */
export function addInterfaceEndpoints(
  parent: Construct,
  cluster: AwsCluster,
  network: Network,
  members: SecurityGroup,
): VpcEndpoint[] {
  const services = cluster.aws.network.endpoints;
  if (!(network instanceof NewNetwork) || services.length === 0) return [];

  const scope = new Construct(parent, "endpoints");
  const name = `etcd-${cluster.name}-endpoints`;
  const group = new AwsSecurityGroup(scope, "group", {
    name,
    description: `endpoints of AWS services for the etcd cluster ${cluster.name}`,
    vpcId: network.vpcId,
    tags: tagsFor(cluster, name),
  });

  const incoming = new VpcSecurityGroupIngressRule(scope, "from_members", {
    ...tcpRule(cluster, "endpoints_from_members", HTTPS_PORT, "etcd members"),
    securityGroupId: group.id,
    referencedSecurityGroupId: members.id,
  });
  members.addEgressRule("to_endpoints", HTTPS_PORT, "endpoints of AWS services", {
    referencedSecurityGroupId: group.id,
  });

  return services.map(
    (service) =>
      new VpcEndpoint(scope, service, {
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

/** Returns the ID of the first subnet in each availability zone, because a VPC endpoint accepts only one per zone. */
function oneSubnetPerZone({ aws }: AwsCluster, network: NewNetwork): string[] {
  const { subnets } = aws.network;
  return subnets
    .filter(
      ({ availabilityZone }, index) =>
        subnets.findIndex((other) => other.availabilityZone === availabilityZone) === index,
    )
    .map((subnet) => network.subnet(subnet).id);
}
