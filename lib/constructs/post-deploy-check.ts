import { DataAwsPartition } from "@cdktf/provider-aws/lib/data-aws-partition";
import { Annotations, Aspects, Lazy, TerraformResource, TerraformStack } from "cdktf";
import { Construct } from "constructs";
import { createHash } from "node:crypto";
import { managesAccess, type AwsCluster } from "../cluster/cluster";
import type { ClusterOutputs } from "../cluster/outputs";
import { accessWarning } from "../project/deploy-warnings";
import { AUTH_PENDING_VARIABLE, IS_NEW_VARIABLE, OUTPUTS_VARIABLE } from "../terraform/deploy-variables";
import { cliCommand } from "./cli-command";
import { addLocal } from "./hcl-string";
import { addPlannedClients } from "./planned-clients";
import { authTrigger, TerraformData } from "./terraform-data";

/**
 * Makes Terraform run `cdktf-etcd verify` at the end of an apply that creates, changes or deletes an AWS resource in
 * `parent`. This includes resources that are added to `parent` after this call.
 *
 * @param isNew Terraform expression for whether this apply creates the cluster
 * @returns the check's address, for the `depends_on` of resources that wait for it. Their changes do not trigger it.
 * @see https://developer.hashicorp.com/terraform/language/data-sources#dependencies
 */
export function addPostDeployCheck(
  parent: Construct,
  cluster: AwsCluster,
  outputs: ClusterOutputs,
  isNew: string,
): string {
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
  const addresses = (): string[] => resources().map(addressOf).toSorted();
  const beforeCheck = (): string[] =>
    resources()
      .filter(({ dependsOn = [] }) => !dependsOn.includes(addressOf(check)))
      .map(addressOf)
      .toSorted();

  // The trigger is a data source with all resources in `depends_on`. If one changes, the data source is unknown during
  // the plan, so Terraform replaces the resource that runs `verify`. Direct references as triggers would make plans
  // report harmless drift, such as `tags = {}`.
  // This data source sends no request.
  const afterChanges = new DataAwsPartition(scope, "after_changes");
  afterChanges.dependsOn = Lazy.listValue({ produce: beforeCheck });
  const digest = (): string => createHash("sha256").update(addresses().join()).digest("hex").slice(0, 12);

  // Only the IDs of the instances: Terraform reports outdated members itself.
  const members = outputs.members.map(({ aws, ...member }) => ({
    ...member,
    aws: { ...aws, settings: undefined, definedSettings: undefined, installedAt: undefined },
  }));
  const input = addLocal(scope, "input", Lazy.anyValue({ produce: () => ({ ...outputs, members }) }));

  // Otherwise, the check would advise commands for the cluster in `cluster.yaml`.
  const stack =
    cluster.stackOption === undefined ? [] : ["--stack", `${cluster.name}=${cluster.stackOption}`];
  const isPending = managesAccess(cluster) ? addPendingVariable(scope, cluster) : undefined;
  const clients = addPlannedClients(scope, cluster, isPending);
  const check = new TerraformData(scope, "endpoints", {
    triggersReplace: {
      changes: afterChanges.partition,
      // A removed block is no longer in `depends_on`, and `-target` can replace a member without the check.
      resources: Lazy.stringValue({ produce: () => `${digest()}-\${sha1(jsonencode(${input}.members))}` }),
      ...(cluster.auth === true ? { auth: `\${${isPending} ? "pending" : "true"}` } : authTrigger(cluster)),
      ...clients.trigger,
    },
    provisioners: [
      {
        ...cliCommand(scope, ["verify", "--post-deploy", ...stack]),
        environment: {
          [OUTPUTS_VARIABLE]: `\${jsonencode(${input})}`,
          [IS_NEW_VARIABLE]: `\${${isNew}}`,
          ...clients.environment,
        },
      },
    ],
  });
  return addressOf(check);
}

/** Returns the Terraform expression for whether this apply leaves the check due for the next deploy. */
function addPendingVariable(scope: Construct, { name }: AwsCluster): string {
  // An override, because all clusters of a stack share it.
  TerraformStack.of(scope).addOverride(`variable.${AUTH_PENDING_VARIABLE}`, {
    default: "",
    description: "Only for cdktf-etcd, which enables authentication after Terraform has finished",
  });
  return `var.${AUTH_PENDING_VARIABLE} == "${name}"`;
}

const addressOf = ({ terraformResourceType, friendlyUniqueId }: TerraformResource): string =>
  `${terraformResourceType}.${friendlyUniqueId}`;
