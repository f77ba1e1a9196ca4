/** A cluster in an existing VPC, together with other resources. README.md describes how to run it. */
import { IamRolePolicyAttachment } from "@cdktf/provider-aws/lib/iam-role-policy-attachment";
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { RouteTable } from "@cdktf/provider-aws/lib/route-table";
import { RouteTableAssociation } from "@cdktf/provider-aws/lib/route-table-association";
import { SecurityGroup } from "@cdktf/provider-aws/lib/security-group";
import { Subnet } from "@cdktf/provider-aws/lib/subnet";
import { Vpc } from "@cdktf/provider-aws/lib/vpc";
import { EtcdCluster } from "cdktf-etcd";
import { App, LocalBackend, TerraformStack } from "cdktf";
import type { Construct } from "constructs";

const region = "eu-central-1";

/** Literal values, because the members' addresses are assigned before the subnets exist. */
const SUBNETS = ["a", "b", "c"].map((zone, index) => ({
  cidr: `10.42.${index}.0/24`,
  availabilityZone: `${region}${zone}`,
}));

class PlatformStack extends TerraformStack {
  constructor(scope: Construct, id: string) {
    super(scope, id);
    // Relative to the stack's folder. CDKTF's default is an absolute path, which differs by checkout.
    new LocalBackend(this, { path: "../../../terraform.platform.tfstate" });
    new AwsProvider(this, "aws", { region, defaultTags: [{ tags: { team: "platform" } }] });

    const vpc = new Vpc(this, "vpc", { cidrBlock: "10.42.0.0/16", enableDnsHostnames: true });
    const routes = new RouteTable(this, "routes", { vpcId: vpc.id });
    const subnets = SUBNETS.map(({ cidr, availabilityZone }, index) => {
      const subnet = new Subnet(this, `subnet_${index}`, {
        vpcId: vpc.id,
        cidrBlock: cidr,
        availabilityZone,
      });
      new RouteTableAssociation(this, `subnet_${index}_routes`, {
        subnetId: subnet.id,
        routeTableId: routes.id,
      });
      return { id: subnet.id, cidr, availabilityZone };
    });
    const applications = new SecurityGroup(this, "applications", { vpcId: vpc.id });

    const etcd = new EtcdCluster(this, "etcd", {
      name: "discovery",
      aws: {
        instanceType: "r7i.large",
        network: { vpcId: vpc.id, subnets, routeTableIds: [routes.id] },
        dataVolume: { size: "50GiB", iops: 4000 },
      },
    });
    etcd.allowFrom(applications);
    // You can attach your own policies to the members' roles.
    for (const [name, { role }] of etcd.instances) {
      new IamRolePolicyAttachment(this, `metrics_of_${name}`, {
        role: role.name,
        policyArn: "arn:aws:iam::aws:policy/CloudWatchAgentServerPolicy",
      });
    }
  }
}

const app = new App();
new PlatformStack(app, "platform");
app.synth();
