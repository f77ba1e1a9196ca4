import {
  DefaultTokenResolver,
  StringConcat,
  TerraformResource,
  TerraformStack,
  Tokenization,
  type TerraformOutput,
} from "cdktf";
import type { Construct } from "constructs";
import { join } from "node:path";
import type { AwsCluster } from "../cluster/cluster";
import { pkiMistakes } from "../pki/mistakes";
import { writeStackFile, type StackContent } from "../project/stack-file";
import { unescapedProjectFolder } from "./cli-command";
import { EtcdStack } from "./etcd-stack";

/** A cluster when its stack is complete. */
interface Described {
  readonly scope: Construct;
  readonly cluster: AwsCluster;
  readonly output: TerraformOutput;
  readonly clients: readonly string[];
}

const clustersOf = new WeakMap<TerraformStack, (() => Described)[]>();

/** The value of `--stack` for advice; undefined in the stack of a `cluster.yaml`. */
export function stackOption(scope: Construct): string | undefined {
  const stack = TerraformStack.of(scope);
  return stack instanceof EtcdStack ? undefined : `cdktf.out/stacks/${stack.node.id}`;
}

/** After synthesis, writes the definition of a cluster to the stack's folder, together with those of the others. */
export function writeDefinition(stack: TerraformStack, describe: () => Described): void {
  const known = clustersOf.get(stack);
  if (known !== undefined) return void known.push(describe);
  const all = [describe];
  clustersOf.set(stack, all);
  const { synthesizer } = stack;
  stack.synthesizer = {
    synthesize(session) {
      synthesizer.synthesize(session);
      const clusters = all.map((one) => definitionOf(one()));
      const content = { projectFolder: unescapedProjectFolder(stack), clusters };
      const resolver = new DefaultTokenResolver(new StringConcat());
      writeStackFile(
        join(session.outdir, session.manifest.forStack(stack).workingDirectory),
        Tokenization.resolve(content, { scope: stack, resolver, preparing: false }) as StackContent,
      );
    },
  };
}

function definitionOf({ scope, cluster, output, clients }: Described): StackContent["clusters"][number] {
  const resources = scope.node
    .findAll()
    .filter((one) => TerraformResource.isTerraformResource(one))
    .map(({ terraformResourceType, friendlyUniqueId }) => `${terraformResourceType}.${friendlyUniqueId}`);
  const certificateProblems = pkiMistakes(cluster).length;
  return { ...cluster, stack: { output: output.friendlyUniqueId, clients, resources, certificateProblems } };
}
