/** `terraform validate` with the real AWS provider. It takes seconds, so one configuration contains all clusters. */
import { DataAwsAmi } from "@cdktf/provider-aws/lib/data-aws-ami";
import { KmsKey } from "@cdktf/provider-aws/lib/kms-key";
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { Route53Zone } from "@cdktf/provider-aws/lib/route53-zone";
import { RouteTable } from "@cdktf/provider-aws/lib/route-table";
import { SecurityGroup } from "@cdktf/provider-aws/lib/security-group";
import { Subnet } from "@cdktf/provider-aws/lib/subnet";
import { Vpc } from "@cdktf/provider-aws/lib/vpc";
import { App, TerraformStack } from "cdktf";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { EtcdCluster } from "../../lib";
import { aws, local, REGION, TLS, VARIANTS } from "../support/definitions";
import { addCertificates, synthesize, Synthesized } from "../support/synthesized";
import { Terraform } from "../support/terraform";
import { HANG_MS } from "../support/timeouts";
import { useProject } from "../support/use-project";

useProject();

/** Valid member names that could conflict with other constructs, or are not valid identifiers in Terraform. */
const UNUSUAL_NAMES = ["preflight", "verify", "network", "0", "a.b"].map((name) => ({ name }));

let terraform: Terraform;
beforeAll(async () => {
  terraform = await Terraform.create();
});
afterAll(() => terraform.remove());

/** Writes the stack to its usual folder, because it refers to the certificates by relative paths. */
async function diagnosticsOf({ text }: Synthesized, name: string) {
  const dir = join(process.cwd(), "cdktf.out", "stacks", name);
  await mkdir(dir, { recursive: true });
  await writeFile(join(dir, "cdk.tf.json"), text);
  return terraform.validate(dir);
}

/** A cluster with references to other resources of the app, which have no IDs yet. */
function addClusterWithReferences(stack: TerraformStack): void {
  const vpc = new Vpc(stack, "vpc", { cidrBlock: "10.9.0.0/16" });
  const subnet = new Subnet(stack, "subnet", { vpcId: vpc.id, cidrBlock: "10.9.1.0/24" });
  const key = new KmsKey(stack, "key", {});
  const etcd = new EtcdCluster(stack, "references", {
    dependsOn: [key],
    name: "inside",
    tls: false,
    aws: {
      tags: { network: `in ${vpc.id}` },
      amiId: new DataAwsAmi(stack, "image", { owners: ["self"], mostRecent: true }).id,
      network: {
        vpcId: vpc.id,
        subnets: [{ id: subnet.id, cidr: "10.9.1.0/24", availabilityZone: `${REGION}a` }],
        routeTableIds: [new RouteTable(stack, "routes", { vpcId: vpc.id }).id],
      },
      clientAccess: { securityGroupIds: [new SecurityGroup(stack, "clients", { vpcId: vpc.id }).id] },
      dataVolume: { kmsKeyId: key.arn },
      bucket: { kmsKeyId: key.arn },
      dns: {
        domain: "etcd.example.internal",
        zoneId: new Route53Zone(stack, "zone", { name: "example.internal" }).zoneId,
      },
    },
  });
  for (const peer of [vpc.cidrBlock, "pl-12345678"]) etcd.allowFrom(peer);
}

test(
  "terraform validate: accepts all variants in one stack, without warnings",
  { timeout: HANG_MS },
  async () => {
    const stack = new TerraformStack(new App(), "platform");
    new AwsProvider(stack, "aws", { region: REGION });
    for (const [index, definition] of Object.values(VARIANTS).entries()) {
      const cluster = aws({ members: 1, ...definition, name: `demo-${index}` });
      await addCertificates(cluster);
      new EtcdCluster(stack, `cluster-${index}`, { cluster });
    }
    addClusterWithReferences(stack);
    new EtcdCluster(stack, "west", {
      name: "demo",
      members: 1,
      tls: false,
      aws: { region: "us-west-2", sessionManager: true, dns: { domain: "etcd.example.internal" } },
      provider: new AwsProvider(stack, "aws_west", { region: "us-west-2", alias: "west" }),
    });
    const synthesized = Synthesized.of(stack);
    // References in expressions are not quoted.
    expect(synthesized.text).toContain('"condition": "${self.vpc_id == aws_vpc.vpc.id}"');
    expect(await diagnosticsOf(synthesized, "platform")).toEqual([]);
  },
);

test.each([
  ["aws", aws({ members: UNUSUAL_NAMES, tls: TLS })],
  ["local", local({ members: UNUSUAL_NAMES })],
])(
  "terraform validate: accepts the %s stack with unusual member names",
  { timeout: HANG_MS },
  async (target, cluster) => {
    expect(await diagnosticsOf(await synthesize(cluster), target)).toEqual([]);
  },
);
