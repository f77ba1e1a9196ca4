/** The CDKTF app of cdktf.json. It reads cluster.yaml, and synthesizes one stack. */
import { reportError } from "../lib/cli/report-error";
import { loadCluster } from "../lib/project/definition-file";
import { createOutdir } from "../lib/project/folders";
import { targetOf } from "../lib/targets";

async function main(): Promise<void> {
  const cluster = await loadCluster({});

  // CDKTF is an optional peer dependency. It is loaded here, so that reportError can say how to install it.
  // eslint-disable-next-line @typescript-eslint/no-require-imports
  const { App } = require("cdktf") as typeof import("cdktf");
  const app = new App({ outdir: createOutdir() });

  // On AWS, this is `new AwsStack(app, cluster)`, with a provider and an EtcdCluster: ../lib/targets/aws/aws-stack.ts
  // For a local cluster, it is a LocalStack: ../lib/targets/local/local-stack.ts
  const target = await targetOf(cluster);
  await target.addStack(app);

  app.synth();
}

main().catch((error: unknown) => {
  process.exitCode = reportError(error);
});
