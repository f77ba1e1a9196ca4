import { Annotations, Aspects, Lazy, TerraformResource } from "cdktf";
import { Construct } from "constructs";
import type { AwsCluster } from "../cluster/cluster";
import type { ClusterOutputs } from "../cluster/outputs";
import { accessWarning } from "../project/deploy-warnings";
import { OUTPUTS_VARIABLE } from "../terraform/deploy-variables";
import { TARBALL_OBJECT_ID } from "./bucket-objects";
import { cliCommand } from "./cli-command";
import { addLocal } from "./hcl-string";
import { authTrigger, TerraformData } from "./terraform-data";

/**
 * Runs `cdktf-etcd verify` at the end of each deploy that creates, changes or deletes a resource in `parent`, including
 * resources that are added later.
 *
 * `replace_triggered_by` only detects changed and replaced resources. The IDs detect created and deleted ones.
 * @see https://developer.hashicorp.com/terraform/language/meta-arguments/lifecycle#replace_triggered_by
 */
export function addPostDeployCheck(parent: Construct, cluster: AwsCluster, outputs: ClusterOutputs): void {
  const scope = new Construct(parent, "verify");
  // During synthesis, because `allowFrom` can add the network of this machine.
  Aspects.of(scope).add({
    visit: (node) => {
      const warning = node === scope ? accessWarning(outputs) : undefined;
      if (warning !== undefined) Annotations.of(parent).addWarning(warning);
    },
  });
  // Our own `terraform_data` has no property `id`, so the check does not refer to itself.
  const resources = (): TerraformResource[] =>
    parent.node
      .findAll()
      .filter(
        (node): node is TerraformResource => TerraformResource.isTerraformResource(node) && "id" in node,
      );
  // With `[*]`, Terraform does not warn about resources whose `id` is deprecated.
  const idOf = (one: TerraformResource): string =>
    `\${${one.forEach === undefined ? addressOf(one) : `values(${addressOf(one)})`}[*].id}`;
  const ids = addLocal(scope, "ids", Lazy.anyValue({ produce: () => resources().map(idOf).toSorted() }));
  // `replace_triggered_by` fails for a resource without instances.
  const hasInstances = (one: TerraformResource): boolean =>
    (one.forEach ?? one.count) === undefined ||
    (one.node.id === TARBALL_OBJECT_ID && cluster.etcd.source === "bucket");
  // Only the IDs of the instances: Terraform reports outdated members itself.
  const members = outputs.members.map(({ aws, ...member }) => ({
    ...member,
    aws: { ...aws, settings: undefined, definedSettings: undefined, installedAt: undefined },
  }));
  const input = addLocal(scope, "input", Lazy.anyValue({ produce: () => ({ ...outputs, members }) }));
  // Otherwise, the check would advise commands for the cluster in `cluster.yaml`.
  const stack =
    cluster.stackOption === undefined ? [] : ["--stack", `${cluster.name}=${cluster.stackOption}`];
  new TerraformData(scope, "endpoints", {
    // A digest is one line in the plan.
    triggersReplace: { resources: `\${sha1(jsonencode(${ids}))}`, ...authTrigger(cluster) },
    lifecycle: {
      replaceTriggeredBy: Lazy.listValue({ produce: () => resources().filter(hasInstances).map(addressOf) }),
    },
    provisioners: [
      {
        ...cliCommand(scope, ["verify", "--post-deploy", ...stack]),
        environment: { [OUTPUTS_VARIABLE]: `\${jsonencode(${input})}` },
      },
    ],
  });
}

const addressOf = (one: TerraformResource): string => `${one.terraformResourceType}.${one.friendlyUniqueId}`;
