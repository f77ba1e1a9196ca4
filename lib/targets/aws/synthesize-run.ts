import { AnnotationMetadataEntryType, App } from "cdktf";
import { existsSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { join, relative } from "node:path";
import { stackId, type AwsCluster } from "../../cluster/cluster";
import { ExternalError } from "../../common/errors";
import { ignoreInGit, makePrivateFolder } from "../../common/private-folder";
import { readInputText } from "../../common/read-input";
import { PLANNED_FILES } from "../../constructs/resources/bucket-objects";
import { AwsStack } from "./aws-stack";

interface SynthesizedStack {
  /** Temporary folder with the synthesized Terraform configuration, which only the current command uses. */
  readonly folder: string;
  /** Folder to which `cdktf` synthesizes this stack. */
  readonly sharedFolder: string;
  readonly warnings: readonly string[];
}

/**
 * Synthesizes the cluster's stack to a new folder, so that other deploys and `cdktf synth` cannot change the files
 * while Terraform runs.
 *
 * @param plannedFiles in a dry run, the certificate files that a real run would create; see {@link PLANNED_FILES}
 */
export async function synthesizeRun(
  cluster: AwsCluster,
  plannedFiles: readonly string[],
): Promise<SynthesizedStack> {
  const { output = "cdktf.out", context } = readProject();
  makePrivateFolder(join(output, "runs"));
  // A run that fails or is killed can leave its plan and state here.
  ignoreInGit(join(output, "runs"));
  // The folder is nested as deep as `cdktf.out/stacks/NAME`, so that relative paths in the state stay valid.
  const folder = await mkdtemp(join(output, "runs", `${stackId(cluster)}-`));
  // The planned files do not exist yet. This context makes the plan show them as new, instead of failing.
  const app = new App({ outdir: output, context: { ...context, [PLANNED_FILES]: plannedFiles } });
  const stack = new AwsStack(app, cluster);
  const manifest = app.manifest.forStack(stack);
  const sharedFolder = join(output, manifest.workingDirectory);
  const workingDirectory = relative(output, folder);
  Object.assign(manifest, { workingDirectory, synthesizedStackPath: join(workingDirectory, "cdk.tf.json") });
  stack.synthesizer.synthesize({ outdir: output, manifest: app.manifest, skipValidation: false });
  const warnings = manifest.annotations
    .filter(({ level }) => level === AnnotationMetadataEntryType.WARN)
    .map(({ message }) => message);
  return { folder, sharedFolder, warnings };
}

/** Reads the optional `cdktf.json`. */
function readProject(): { readonly output?: string; readonly context?: Record<string, unknown> } {
  if (!existsSync("cdktf.json")) return {};
  const text = readInputText("cdktf.json");
  try {
    const { output, context } = JSON.parse(text) as ReturnType<typeof readProject>;
    return { ...(typeof output === "string" && { output }), ...(context && { context }) };
  } catch {
    throw new ExternalError("cdktf.json is not a JSON object", {
      remedy: "fix it, or delete it if you do not use cdktf in this folder",
    });
  }
}
