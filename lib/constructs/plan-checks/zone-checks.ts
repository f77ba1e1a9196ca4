import { DataAwsAvailabilityZones } from "@cdktf/provider-aws/lib/data-aws-availability-zones";
import { DataAwsEc2InstanceTypeOfferings } from "@cdktf/provider-aws/lib/data-aws-ec2-instance-type-offerings";
import type { Postcondition } from "cdktf";
import { Construct } from "constructs";
import type { AwsCluster, AwsSubnet } from "../../cluster/cluster";

/**
 * Checks that the members' availability zones exist in the AWS account and offer the chosen EC2 instance type. The
 * checks are postconditions for the subnets, so that the plan fails instead of the apply.
 */
export class ZoneChecks extends Construct {
  /** Terraform expression for the names of the account's zones, without Local Zones and Wavelength Zones. */
  private readonly zones: string;
  /** Terraform expression for the names of the zones in which EC2 offers the instance type. */
  private readonly offering: string;

  constructor(
    scope: Construct,
    id: string,
    private readonly cluster: AwsCluster,
  ) {
    super(scope, id);
    const { region } = cluster.aws;

    const zones = new DataAwsAvailabilityZones(this, "zones", {
      filter: [{ name: "zone-type", values: ["availability-zone"] }],
      // Otherwise, the other checks would recommend the zones of the wrong region.
      lifecycle: {
        postcondition: [
          {
            // The ID is the region of the provider.
            condition: `\${self.id == ${JSON.stringify(region)}}`,
            errorMessage: `aws.region is ${region}, but the AWS provider of this cluster is for \${self.id}. Set the region of this provider to ${region}. If other resources need \${self.id}, create a second AwsProvider with an alias, and set it as provider of the EtcdCluster.`,
          },
        ],
      },
    });
    this.zones = `data.aws_availability_zones.${zones.friendlyUniqueId}.names`;

    const offerings = new DataAwsEc2InstanceTypeOfferings(this, "instance_type", {
      locationType: "availability-zone",
      filter: [{ name: "instance-type", values: [cluster.aws.instanceType] }],
    });
    this.offering = `data.aws_ec2_instance_type_offerings.${offerings.friendlyUniqueId}.locations`;
  }

  /** Returns a Terraform postcondition that checks that a new subnet's availability zone exists in the AWS account. */
  zoneCondition(): Postcondition {
    return {
      condition: `\${contains(${this.zones}, self.availability_zone)}`,
      errorMessage: `This account has no availability zone \${self.availability_zone}. Set aws.network.subnets, with a cidr and an availabilityZone for each subnet. The zones are \${join(", ", ${this.zones})}.`,
    };
  }

  /**
   * Returns a Terraform postcondition that EC2 offers the members' instance type in the subnet's availability zone. The
   * list is empty for a subnet without members.
   */
  instanceTypeConditions({ cidr }: AwsSubnet): Postcondition[] {
    const { aws, members } = this.cluster;
    if (!members.some(({ subnet }) => subnet.cidr === cidr)) return [];
    return [
      {
        // A missing zone is reported by the other check.
        condition: `\${contains(${this.offering}, self.availability_zone) || !contains(${this.zones}, self.availability_zone)}`,
        errorMessage: `EC2 does not offer ${aws.instanceType} in \${self.availability_zone}. Set another aws.instanceType. For a new cluster, you can also choose other zones in aws.network.subnets.`,
      },
    ];
  }
}
