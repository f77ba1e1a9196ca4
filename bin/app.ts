import { reportError } from "../lib/cli/report-error";
import { loadCluster } from "../lib/project/definition-file";

/** The CDKTF app (cdktf.json): reads the definition and writes the Terraform configuration of one stack. */
async function synthesize(): Promise<void> {
  try {
    const cluster = await loadCluster({});
    const { buildApp } = await import("../lib/targets/synthesize.js");
    const app = await buildApp(cluster);
    app.synth();
  } catch (error) {
    process.exitCode = reportError(error);
  }
}

void synthesize();
