import type { ClusterOutputs } from "../cluster/outputs";
import { ExternalError } from "../common/errors";
import { parseJson } from "../common/parse-json";
import { loadCluster, type DefinitionOptions } from "../project/definition-file";
import { requireOutput } from "../project/not-deployed";
import { outputsFrom, readOutputsFile } from "../project/outputs-file";
import { targetOf } from "../targets";
import { OUTPUTS_VARIABLE } from "../terraform/deploy-variables";

/** Options that select a deployed cluster. */
export interface DeployedOptions extends DefinitionOptions {
  /** Path of a file with the cluster's Terraform outputs. @default - the outputs are read from the Terraform state */
  readonly outputsFile?: string | undefined;
  /** The cluster's Terraform outputs, if the caller has already read them. */
  readonly deployed?: ClusterOutputs | undefined;
}

/**
 * Returns the Terraform outputs of the deployed cluster.
 *
 * @throws {ExternalError} if nothing is deployed, or its state cannot be read
 * @throws {DefinitionError} if the definition is invalid
 */
export async function deployedOutputs(options: DeployedOptions): Promise<ClusterOutputs> {
  if (options.deployed !== undefined) return options.deployed;
  if (options.outputsFile !== undefined) return readOutputsFile(options.outputsFile);
  const passed = process.env[OUTPUTS_VARIABLE];
  if (passed !== undefined && passed !== "") {
    return outputsFrom(
      parseJson(passed, OUTPUTS_VARIABLE, "unset it; it is only for the steps of a deploy"),
      OUTPUTS_VARIABLE,
    );
  }

  const cluster = await loadCluster(
    options,
    "for a cluster that was deployed elsewhere, use --outputs-file FILE or --endpoints URL,URL",
  );
  const { state } = await targetOf(cluster);
  return outputsFrom(await requireOutput(cluster, state), state.name);
}

/**
 * Returns the cluster's name from the outputs file or the definition, whether the cluster is deployed or not.
 *
 * @throws {CdktfEtcdError} if the file cannot be read
 */
export async function definedName(options: DeployedOptions): Promise<string> {
  if (options.outputsFile === undefined) return (await loadCluster(options)).name;
  if (/(^|=)-$/.test(options.outputsFile)) throw new ExternalError("standard input can be read only once");
  return readOutputsFile(options.outputsFile).name;
}
