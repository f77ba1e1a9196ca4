import { TerraformResource, TerraformStack, type TerraformOutput } from "cdktf";
import type { Construct } from "constructs";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { AwsCluster } from "../cluster/cluster";
import { validatePki } from "../pki/validate";
import { writeStackFile, type StackContent } from "../project/stack-file";
import { renderUserData } from "../rendering/member-files";
import { unescapedProjectFolder } from "./cli-command";
import { afterSynthesis } from "./etcd-stack";
import { resolveTokens } from "./hcl-string";

const definitionsOf = new WeakMap<TerraformStack, (() => StackContent["clusters"][number])[]>();

/**
 * Writes a cluster's definition to the stack's output folder after synthesis, so that commands with `--stack` can read
 * it. Also writes the members' EC2 user data there, for review.
 *
 * @param clients client names passed to `EtcdCluster.grantClient`. The list can grow until synthesis.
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
      .filter((node) => TerraformResource.isTerraformResource(node))
      .map(({ terraformResourceType, friendlyUniqueId }) => `${terraformResourceType}.${friendlyUniqueId}`);
    const certificateProblems = validatePki(cluster).length;
    return { ...cluster, stack: { output, clients, resources, certificateProblems } };
  });

  // The first cluster of a stack writes the files for all of them.
  if (definitions.length > 1) return;
  afterSynthesis(stack, (folder) => {
    const clusters = definitions.map((define) => define());
    writeStackFile(folder, resolveTokens(stack, { projectFolder: unescapedProjectFolder(stack), clusters }));
    writeCloudInit(folder, clusters);
  });
}

/** Writes each member's EC2 user data to a `.cloud-init.yaml` file, so that users can review it. */
function writeCloudInit(folder: string, clusters: StackContent["clusters"]): void {
  // CDKTF does not empty the folder, which may have the files of removed members.
  for (const file of readdirSync(folder)) {
    if (file.endsWith(".cloud-init.yaml")) rmSync(join(folder, file), { force: true });
  }

  for (const cluster of clusters) {
    // Unlike the name of a cluster, that of its output is unique in the stack.
    const prefix = clusters.length > 1 ? `${cluster.stack.output}.` : "";
    for (const member of cluster.members) {
      writeFileSync(join(folder, `${prefix}${member.name}.cloud-init.yaml`), renderUserData(cluster, member));
    }
  }
}
