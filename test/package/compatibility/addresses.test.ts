/** Terraform deletes a resource whose address has changed. docs/CHANGELOG.md promises that these do not change. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack } from "cdktf";
import { expect, test } from "vitest";
import { ensurePki, EtcdCluster } from "../../../lib";
import { hasManagedPki, type AwsCluster, type Cluster } from "../../../lib/cluster/cluster";
import { buildApp } from "../../support/build-app";
import { aws, defaultCluster, REGION, VARIANTS } from "../../support/definitions";
import { addCertificates, onlyStack, Synthesized } from "../../support/synthesized";
import { useProject } from "../../support/use-project";
import { pinned } from "./pinned";

useProject();

const ADVICE =
  "A rename needs a `moved` block. Otherwise, Terraform replaces the resource, which can delete data or stop all " +
  "members at once. Do not edit the list: undo the change, or call `resource.moveFromId(OLD_ADDRESS)`. Compute the " +
  "old address: it depends on the member's name, and in a user's stack on the construct's path. " +
  "Only a new resource gets a new line";

const ON_AWS = [
  defaultCluster("aws"),
  ...Object.values(VARIANTS).map((variant) => aws({ members: 1, ...variant })),
];

async function stackOfClusterYaml(cluster: Cluster): Promise<TerraformStack> {
  await addCertificates(cluster);
  return onlyStack(await buildApp(cluster));
}

async function stackOfUser(cluster: AwsCluster): Promise<TerraformStack> {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  const etcd = new EtcdCluster(stack, "etcd", { cluster });
  for (const peer of ["10.1.0.0/16", "sg-0aaaaaaaaaaaaaaa1", "pl-12345678"]) {
    etcd.allowFrom(peer);
    if (cluster.members[0]?.metricsUrl !== undefined) etcd.allowMetricsFrom(peer);
  }
  if (hasManagedPki(cluster)) {
    await ensurePki(cluster);
    etcd.grantClient("app", "app-role");
  }
  return stack;
}

/** The addresses of all resources. For a resource with a `moved` block, this is its old address. */
function originalAddresses(stack: TerraformStack): string[] {
  const { resource = {}, moved = [] } = Synthesized.of(stack).json;
  return Object.entries(resource)
    .flatMap(([type, byName]) => Object.keys(byName).map((name) => `${type}.${name}`))
    .map((address) => moved.find(({ to }) => to === address)?.from ?? address);
}

async function expectPinned<C>(
  list: string,
  clusters: readonly C[],
  createStack: (cluster: C) => Promise<TerraformStack>,
): Promise<void> {
  const addresses: string[] = [];
  for (const cluster of clusters) addresses.push(...originalAddresses(await createStack(cluster)));
  expect([...new Set(addresses)].sort(), `${ADVICE} in ${list}`).toEqual(pinned(list));
}

test("cluster.yaml: all resources keep their addresses", () =>
  expectPinned("addresses-cluster-yaml.txt", [...ON_AWS, defaultCluster("local")], stackOfClusterYaml));

test("a user's stack: all resources keep their addresses", () =>
  expectPinned("addresses-own-stack.txt", ON_AWS, stackOfUser));
