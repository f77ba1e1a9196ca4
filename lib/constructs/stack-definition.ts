import { TerraformResource, TerraformStack, type TerraformOutput } from "cdktf";
import type { Construct } from "constructs";
import type { AwsCluster } from "../cluster/cluster";
import { pkiMistakes } from "../pki/mistakes";
import { writeStackFile, type StackContent } from "../project/stack-file";
import { unescapedProjectFolder } from "./cli-command";
import { afterSynthesis } from "./etcd-stack";
import { resolveTokens } from "./hcl-string";

const definitionsOf = new WeakMap<TerraformStack, (() => StackContent["clusters"][number])[]>();

/**
 * After synthesis, writes the definition of a cluster to the stack's folder, together with those of the others.
 *
 * @param clients can grow until then
 */
export function writeDefinition(
  scope: Construct & { readonly cluster: AwsCluster },
  { friendlyUniqueId: output }: TerraformOutput,
  clients: readonly string[],
): void {
  const stack = TerraformStack.of(scope);
  const definitions = definitionsOf.get(stack) ?? [];
  definitionsOf.set(stack, definitions);
  definitions.push(() => {
    const { cluster } = scope;
    const resources = scope.node
      .findAll()
      .filter((one) => TerraformResource.isTerraformResource(one))
      .map(({ terraformResourceType, friendlyUniqueId }) => `${terraformResourceType}.${friendlyUniqueId}`);
    const certificateProblems = pkiMistakes(cluster).length;
    return { ...cluster, stack: { output, clients, resources, certificateProblems } };
  });
  if (definitions.length > 1) return;
  afterSynthesis(stack, (folder) => {
    const clusters = definitions.map((define) => define());
    writeStackFile(folder, resolveTokens(stack, { projectFolder: unescapedProjectFolder(stack), clusters }));
  });
}
