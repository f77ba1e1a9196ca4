/** Terraform deletes a resource whose address has changed. docs/CHANGELOG.md promises that these do not change. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { S3Bucket } from "@cdktf/provider-aws/lib/s3-bucket";
import { App, TerraformStack } from "cdktf";
import { expect, test } from "vitest";
import { ensurePki, EtcdCluster } from "../../../lib";
import { buildApp } from "../../support/build-app";
import { defaultCluster, REGION } from "../../support/definitions";
import { addCertificates, onlyStack, Synthesized } from "../../support/synthesized";
import { useProject } from "../../support/use-project";
import { pinned } from "./pinned";

useProject();

const TYPES = ["aws_ebs_volume", "aws_kms_key", "aws_network_interface", "aws_s3_bucket"];

const ADVICE =
  "A changed address deletes the resource and its data. Do not edit the list. Undo the change, or add a `moved` " +
  "block with `resource.moveFromId(OLD_ADDRESS)`. Compute the old address: it depends on the member's name, " +
  "and in a user's stack on the construct's path. Only a new resource gets a new line";

async function stackOfClusterYaml(): Promise<TerraformStack> {
  const cluster = defaultCluster("aws");
  await addCertificates(cluster);
  return onlyStack(await buildApp(cluster));
}

async function stackOfUser(): Promise<TerraformStack> {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  await ensurePki(new EtcdCluster(stack, "etcd", { name: "locks" }).cluster);
  return stack;
}

/** The addresses of the resources that hold data. For a resource with a `moved` block, this is its old address. */
function originalAddresses(stack: TerraformStack): string[] {
  const synthesized = Synthesized.of(stack);
  const { moved = [] } = synthesized.json;
  return TYPES.flatMap((type) => Object.keys(synthesized.resources(type)).map((name) => `${type}.${name}`))
    .map((address) => moved.find(({ to }) => to === address)?.from ?? address)
    .sort();
}

test.each([
  ["cluster.yaml", "addresses-cluster-yaml.txt", stackOfClusterYaml],
  ["a user's stack", "addresses-own-stack.txt", stackOfUser],
])("%s: resources that hold data keep their addresses", async (_, list, createStack) => {
  expect(originalAddresses(await createStack()), ADVICE).toEqual(pinned(list));
});

test("moveFromId: keeps the pinned address of a renamed resource, as the advice says", async () => {
  const stack = await stackOfClusterYaml();
  new S3Bucket(stack, "renamed").moveFromId("aws_s3_bucket.original");
  const addresses = originalAddresses(stack);
  expect(addresses).toContain("aws_s3_bucket.original");
  expect(addresses).not.toContain("aws_s3_bucket.renamed");
});
