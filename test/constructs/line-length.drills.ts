/** A person has to be able to review `cdk.tf.json`. To shorten a line, name parts of its expression as locals. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack } from "cdktf";
import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { EtcdCluster } from "../../lib";
import type { AwsCluster } from "../../lib/cluster/cluster";
import { parseCluster } from "../../lib/cluster/define";
import { aws, defaultCluster, local, VARIANTS } from "../support/definitions";
import { longLines, synthesize, Synthesized } from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

const examples = readdirSync("examples")
  .filter((file) => file.endsWith(".yaml"))
  .map((file) => ({ file, text: readFileSync(`examples/${file}`, "utf8") }))
  .filter(({ text }) => /^aws:/m.test(text))
  .map(({ file, text }): [string, AwsCluster] => [file, parseCluster(text, { file }) as AwsCluster]);

/** Names of resources are longer here: they contain the construct's ID and a hash. */
function ownStack(cluster: AwsCluster): Synthesized {
  const stack = new TerraformStack(new App(), "platform-production");
  new AwsProvider(stack, "aws", { region: cluster.aws.region });
  new EtcdCluster(stack, "service-registry", { cluster });
  return Synthesized.of(stack);
}

describe("cdk.tf.json: has no line of more than 400 characters", () => {
  // Own stacks come first, and have no certificates yet, which adds conditions.
  test.each<[string, AwsCluster]>([
    ["seven members", aws({ name: "registry-production", members: 7 })],
    ["the newest release", aws({ etcd: { release: "3.7.0", sha256: { arm64: "a".repeat(64) } } })],
    ["cluster.yaml", defaultCluster("aws")],
    ...Object.entries(VARIANTS).map(([name, definition]): [string, AwsCluster] => [
      name,
      aws({ members: 1, ...definition }),
    ]),
    ...examples,
  ])("in your own stack: %s", (_, cluster) => {
    expect(longLines(ownStack(cluster).text)).toEqual([]);
  });

  test.each([
    ["on AWS", aws({ members: 7 })],
    ["locally", local({ members: 7 })],
  ])("with seven members %s", async (_, cluster) => {
    expect(longLines((await synthesize(cluster)).text)).toEqual([]);
  });
});
