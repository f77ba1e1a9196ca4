import { DefaultSecurityGroup } from "@cdktf/provider-aws/lib/default-security-group";
import { Ec2SubnetCidrReservation } from "@cdktf/provider-aws/lib/ec2-subnet-cidr-reservation";
import { Eip } from "@cdktf/provider-aws/lib/eip";
import { InternetGateway } from "@cdktf/provider-aws/lib/internet-gateway";
import { NatGateway } from "@cdktf/provider-aws/lib/nat-gateway";
import { Route } from "@cdktf/provider-aws/lib/route";
import { RouteTable } from "@cdktf/provider-aws/lib/route-table";
import { RouteTableAssociation } from "@cdktf/provider-aws/lib/route-table-association";
import { Subnet } from "@cdktf/provider-aws/lib/subnet";
import { Vpc } from "@cdktf/provider-aws/lib/vpc";
import type { VpcEndpoint } from "@cdktf/provider-aws/lib/vpc-endpoint";
import { Construct } from "constructs";
import type { AwsCluster, AwsSubnet } from "../../cluster/cluster";
import { memberAddresses, natSubnetCidr } from "../../cluster/members";
import type { Account } from "../account";
import type { ZoneChecks } from "../plan-checks/zone-checks";
import { tagsFor } from "../tags";
import type { Storage } from "./bucket";
import { addS3Endpoint, addS3EndpointPolicy, type MemberSubnet, type Network } from "./network";

const ANYWHERE = "0.0.0.0/0";

interface CreatedSubnet {
  readonly subnet: Subnet;
  readonly association: RouteTableAssociation;
  readonly reservation: Ec2SubnetCidrReservation;
}

/** A VPC with a route to S3, and a route to the internet if the definition requires one. */
export class NewNetwork extends Construct implements Network {
  readonly vpcId: string;
  readonly s3PrefixListId: string;
  readonly routeTableIds: readonly string[];
  private readonly subnets: ReadonlyMap<string, CreatedSubnet>;
  private readonly endpoint: VpcEndpoint;
  private readonly internetRoute: Route | undefined;

  constructor(
    scope: Construct,
    id: string,
    private readonly cluster: AwsCluster,
    props: { storage: Storage; account: Account; cidr: string; zoneChecks: ZoneChecks },
  ) {
    super(scope, id);
    const { storage, account, cidr, zoneChecks } = props;
    const { subnets, internet } = cluster.aws.network;

    const vpc = new Vpc(this, "vpc", {
      cidrBlock: cidr,
      enableDnsSupport: true,
      enableDnsHostnames: true,
      tags: this.tags("vpc"),
    });
    this.vpcId = vpc.id;
    // Removes all rules from the VPC's default security group.
    new DefaultSecurityGroup(this, "default_security_group", {
      vpcId: vpc.id,
      tags: this.tags("unused"),
    });

    const routes = new RouteTable(this, "member_routes", { vpcId: vpc.id, tags: this.tags("members") });
    this.routeTableIds = [routes.id];
    this.subnets = new Map(
      subnets.map((subnet, index) => [
        subnet.cidr,
        this.addMemberSubnet(`subnet_${index}`, subnet, { routes, zoneChecks }),
      ]),
    );

    // With internet access, a policy would only block other buckets, such as the repositories of Amazon Linux.
    const policy = internet === "none" ? addS3EndpointPolicy(this, storage, cluster, account) : undefined;
    this.endpoint = addS3Endpoint(this, cluster, policy);
    this.s3PrefixListId = this.endpoint.prefixListId;
    this.internetRoute = this.addInternetRoute(routes, cidr);
  }

  /**
   * The CIDR reservations to put in `dependsOn` to wait until all members' IP addresses are reserved. The list has one
   * per subnet: the one that Terraform creates last.
   */
  get reservations(): readonly Ec2SubnetCidrReservation[] {
    return [...this.subnets.values()].map(({ reservation }) => reservation);
  }

  /** IDs of the members' subnets. A resource that uses them is created after the members' addresses are reserved. */
  get sharedSubnetIds(): readonly string[] {
    return this.reservations.map(({ subnetId }) => subnetId);
  }

  subnet({ cidr }: AwsSubnet): MemberSubnet {
    const created = this.subnets.get(cidr)!;
    const { id, availabilityZone } = created.subnet;
    const routes = [created.association, this.endpoint, this.internetRoute].filter(
      (route) => route !== undefined,
    );
    return { id, availabilityZone, checks: [], routes };
  }

  private addMemberSubnet(
    id: string,
    definition: AwsSubnet,
    { routes, zoneChecks }: { routes: RouteTable; zoneChecks: ZoneChecks },
  ): CreatedSubnet {
    const { cidr, availabilityZone } = definition;
    const { hasDefaultSubnets } = this.cluster.aws.network;

    const subnet = new Subnet(this, id, {
      vpcId: this.vpcId,
      cidrBlock: cidr,
      availabilityZone,
      mapPublicIpOnLaunch: false,
      tags: this.tags(availabilityZone),
      lifecycle: {
        postcondition: [zoneChecks.zoneCondition(), ...zoneChecks.instanceTypeConditions(definition)],
        // Existing subnets and their members keep their zone when this package gets other default zones.
        ...(hasDefaultSubnets ? { ignoreChanges: ["availability_zone", 'tags["Name"]'] } : {}),
      },
    });

    const association = new RouteTableAssociation(this, `${id}_routes`, {
      subnetId: subnet.id,
      routeTableId: routes.id,
    });
    const reservation = this.addAddressReservations(`${id}_members`, definition, subnet);
    return { subnet, association, reservation };
  }

  /**
   * Reserves the members' IP addresses in a subnet, so that AWS does not assign them to other new resources.
   * @returns the reservation that is created last; depend on it to wait for all of them
   * @see https://docs.aws.amazon.com/vpc/latest/userguide/subnet-cidr-reservation.html
   */
  private addAddressReservations(
    id: string,
    definition: AwsSubnet,
    { id: subnetId }: Subnet,
  ): Ec2SubnetCidrReservation {
    const { range, others } = memberAddresses(this.cluster, definition);
    // A resource that already has an address in a reserved range keeps it.
    const props = { subnetId, reservationType: "explicit" };
    return new Ec2SubnetCidrReservation(this, id, {
      ...props,
      cidrBlock: range,
      dependsOn: others.map(
        (address) =>
          new Ec2SubnetCidrReservation(this, `${id}_${address.replaceAll(".", "-")}`, {
            ...props,
            cidrBlock: `${address}/32`,
          }),
      ),
    });
  }

  private addInternetRoute(routes: RouteTable, vpcCidr: string): Route | undefined {
    const { internet } = this.cluster.aws.network;
    if (internet === "none") return undefined;
    const gateway = new InternetGateway(this, "internet_gateway", {
      vpcId: this.vpcId,
      tags: this.tags("internet"),
    });
    const via =
      internet === "public"
        ? { gatewayId: gateway.id }
        : { natGatewayId: this.addNatGateway(gateway, vpcCidr).id };
    return new Route(this, "members_out", {
      routeTableId: routes.id,
      destinationCidrBlock: ANYWHERE,
      ...via,
    });
  }

  /**
   * Adds a NAT gateway in its own small public subnet. All zones share it, because etcd keeps running without the
   * internet.
   */
  private addNatGateway(internetGateway: InternetGateway, vpcCidr: string): NatGateway {
    const { vpcId } = this;
    const tags = this.tags("nat");
    const subnet = new Subnet(this, "nat_subnet", {
      vpcId,
      cidrBlock: natSubnetCidr(vpcCidr),
      availabilityZone: this.subnet(this.cluster.aws.network.subnets[0]!).availabilityZone,
      mapPublicIpOnLaunch: false,
      tags,
    });

    const routes = new RouteTable(this, "nat_subnet_routes", { vpcId, tags });
    const association = new RouteTableAssociation(this, "nat_subnet_association", {
      subnetId: subnet.id,
      routeTableId: routes.id,
    });
    const route = new Route(this, "nat_subnet_out", {
      routeTableId: routes.id,
      destinationCidrBlock: ANYWHERE,
      gatewayId: internetGateway.id,
    });

    const address = new Eip(this, "nat_address", { domain: "vpc", tags, dependsOn: [internetGateway] });
    return new NatGateway(this, "nat_gateway", {
      allocationId: address.id,
      subnetId: subnet.id,
      tags,
      dependsOn: [association, route],
    });
  }

  private tags(suffix: string): Record<string, string> {
    return tagsFor(this.cluster, `${this.cluster.name}-${suffix}`);
  }
}
