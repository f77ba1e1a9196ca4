import { DEFAULT_TARGET, TARGETS, type Cluster, type Target } from "../cluster/cluster";
import type { ClusterOutputs } from "../cluster/outputs";
import { addToSelection, quotedCommand } from "../common/advice";
import { ExternalError } from "../common/errors";
import { joinOr } from "../common/messages";
import { parseJson } from "../common/parse-json";
import { clusterOn, loadCluster, selectedTarget, type DefinitionOptions } from "../project/definition-file";
import { outputsFrom, readOutputsFile } from "../project/outputs-file";
import { targetOf } from "../targets";
import { OUTPUTS_VARIABLE } from "../terraform/deploy-variables";
import type { StateLocation } from "../terraform/state";

/** Options that select a deployed cluster. */
export interface DeployedOptions extends DefinitionOptions {
  /** File with the Terraform outputs. @default - they are read from the state of the cluster in the definition */
  readonly outputsFile?: string | undefined;
  /** The outputs, if the caller has already read them. */
  readonly deployed?: ClusterOutputs | undefined;
}

/**
 * Reads the outputs of the deployed stack.
 *
 * @throws {ExternalError} if nothing is deployed, or a state cannot be read
 * @throws {DefinitionError} if the definition is invalid
 */
export async function deployedOutputs(options: DeployedOptions): Promise<ClusterOutputs> {
  if (options.deployed !== undefined) return options.deployed;
  const outputs = await findOutputs(options);
  // After `cdktf deploy`, only the outputs name the target.
  if (outputs.target !== DEFAULT_TARGET) addToSelection({ target: outputs.target });
  return outputs;
}

async function findOutputs(options: DeployedOptions): Promise<ClusterOutputs> {
  if (options.outputsFile !== undefined) return readOutputsFile(options.outputsFile);
  const passed = process.env[OUTPUTS_VARIABLE];
  if (passed !== undefined && passed !== "")
    return outputsFrom(
      parseJson(passed, OUTPUTS_VARIABLE, "unset it; it is only for the steps of a deploy"),
      OUTPUTS_VARIABLE,
    );
  const cluster = await loadCluster(
    options,
    DEFAULT_TARGET,
    "for a cluster that was deployed elsewhere, use --outputs-file FILE or --endpoints URL,URL",
  );
  const target = selectedTarget(options);
  const others = target === undefined ? await otherDeployments(cluster, options) : [];
  const deployments = [await targetOf(cluster), ...others];
  for (const { state } of deployments) {
    const outputs = await state.readOutput();
    if (outputs === undefined) continue;
    const found = outputsFrom(outputs, state.name);
    if (found.target !== cluster.target) addToSelection({ target: found.target });
    return found;
  }
  // A definition that is invalid only on AWS or over SSH hides the cluster there, so its errors are the answer.
  await loadCluster(options, "remote-first");
  throw new ExternalError(
    `cluster ${cluster.name} is not deployed (no ${joinOr(deployments.map(({ state }) => state.name))})`,
    {
      remedy: `run ${quotedCommand("up")}, or go to the folder where you ran it; for other endpoints, \`verify\` and \`status\` have --endpoints URL,URL`,
    },
  );
}

/**
 * The name in the outputs or the definition, whether the cluster is deployed or not.
 *
 * @throws {CdktfEtcdError} if they cannot be read
 */
export async function definedName(options: DeployedOptions): Promise<string> {
  if (options.outputsFile === undefined) return (await loadCluster(options)).name;
  if (/(^|=)-$/.test(options.outputsFile)) throw new ExternalError("standard input can be read only once");
  return readOutputsFile(options.outputsFile).name;
}

/** The state of the cluster on another target. */
interface OtherDeployment {
  readonly target: Target;
  readonly state: StateLocation;
}

/**
 * Other targets on which the cluster is, or may be, deployed. Remote states are not read, because this is only for a
 * hint.
 *
 * @throws {ExternalError} if a state cannot be read
 */
export async function alsoDeployedOn(
  cluster: Cluster,
  options: DefinitionOptions,
): Promise<OtherDeployment[]> {
  const found: OtherDeployment[] = [];
  for (const other of await otherDeployments(cluster, options))
    if (other.state.isRemote || (await other.state.readOutput()) !== undefined) found.push(other);
  return found;
}

async function otherDeployments(cluster: Cluster, options: DefinitionOptions): Promise<OtherDeployment[]> {
  const found: OtherDeployment[] = [];
  for (const target of TARGETS.filter((known) => known !== cluster.target)) {
    const other = await clusterOn(target, options);
    if (other !== undefined) found.push({ target, state: (await targetOf(other)).state });
  }
  return found;
}
