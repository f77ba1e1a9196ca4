import { App, type AppConfig } from "cdktf";
import type { Cluster } from "../../lib/cluster/cluster";
import { createOutdir } from "../../lib/project/folders";
import { targetOf } from "../../lib/targets";

/** An app with the cluster's stack, in this process. test/constructs/app.integration.test.ts runs bin/app.ts itself. */
export async function buildApp(cluster: Cluster, config: AppConfig = {}): Promise<App> {
  const app = new App({ ...config, outdir: createOutdir(config.outdir) });
  const target = await targetOf(cluster);
  await target.addStack(app);
  return app;
}
