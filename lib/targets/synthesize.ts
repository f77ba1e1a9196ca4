import { App, type AppConfig } from "cdktf";
import { mkdirSync } from "node:fs";
import type { Cluster } from "../cluster/cluster";
import { targetOf } from "./index";

/** Creates an app with the cluster's stack. */
export async function buildApp(cluster: Cluster, config: AppConfig = {}): Promise<App> {
  const { outdir = process.env["CDKTF_OUTDIR"] ?? "cdktf.out" } = config;
  // CDKTF creates only the last folder of the path.
  mkdirSync(outdir, { recursive: true });
  const app = new App({ ...config, outdir });
  await (await targetOf(cluster)).addStack(app);
  return app;
}
