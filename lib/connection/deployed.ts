import { existsSync } from "node:fs";
import { DEFAULT_TARGET, TARGETS, type Cluster, type Target } from "../cluster/cluster";
import type { ClusterOutputs } from "../cluster/outputs";
import { TRAITS } from "../cluster/traits";
import { CdktfEtcdError, ExternalError } from "../common/errors";
import { joinOr } from "../common/messages";
import { parseJson } from "../common/parse-json";
import { printWarning } from "../common/print";
import {
  commandFor,
  definitionFile,
  ignoreOwnError,
  loadCluster,
  loadValidPart,
  selectedTarget,
  type DefinitionOptions,
} from "../project/definition-file";
import { outputsFrom, readOutputsFile } from "../project/outputs-file";
import { deployedOn, targetOf } from "../targets";
import { OUTPUTS_VARIABLE } from "../terraform/deploy-variables";
import type { StateLocation } from "../terraform/state";

/** Options that select a deployed cluster. */
export interface DeployedOptions extends DefinitionOptions {
  /** File with the Terraform outputs. @default - they are read from the state of the cluster in the definition */
  readonly outputsFile?: string | undefined;
  /** The outputs, if the caller has already read them. */
  readonly deployed?: ClusterOutputs | undefined;
  /** Do not warn about an invalid definition, because another step of the command does. @default false */
  readonly isWarned?: boolean | undefined;
}

/**
 * Reads the outputs of the deployed stack.
 *
 * @throws {ExternalError} if nothing is deployed, or a state cannot be read
 * @throws {DefinitionError} if the definition is invalid, and does not identify a deployed cluster
 */
export async function deployedOutputs(options: DeployedOptions): Promise<ClusterOutputs> {
  if (options.deployed !== undefined) return options.deployed;
  if (options.outputsFile !== undefined) return readOutputsFile(options.outputsFile);
  const passed = process.env[OUTPUTS_VARIABLE];
  if (passed !== undefined && passed !== "")
    return outputsFrom(
      parseJson(passed, OUTPUTS_VARIABLE, "unset it; it is only for the steps of a deploy"),
      OUTPUTS_VARIABLE,
    );
  const { cluster, error } = await loadLeniently(
    options,
    "for a cluster that was deployed elsewhere, use --outputs-file FILE or --endpoints URL,URL",
  );
  const target = selectedTarget(options);
  const others = target === undefined ? await otherDeployments(cluster, options) : [];
  const deployments = [{ state: (await targetOf(cluster)).state, error }, ...others];
  for (const { state, error: invalid } of deployments) {
    const outputs = await state.readOutput();
    if (outputs === undefined) continue;
    const found = outputsFrom(outputs, state.name);
    if (invalid === undefined) return found;
    warnAboutDefinition(invalid, found, options);
    return TRAITS[found.target].recordsOutputs ? found : { ...found, release: undefined };
  }
  if (error !== undefined) throw error;
  throw new ExternalError(
    `cluster ${cluster.name} is not deployed (no ${joinOr(deployments.map(({ state }) => state.name))})`,
    {
      remedy: `run \`${commandFor("up", { ...options, target })}\`, or go to the folder where you ran it; for other endpoints, \`verify\` and \`status\` have --endpoints URL,URL`,
    },
  );
}

/**
 * Loads the definition for a command that does not deploy it. If it is invalid, warns, and returns only what is needed
 * to use the deployed cluster.
 *
 * @param targets those on which the command accepts an invalid definition
 * @throws {DefinitionError} if the definition is invalid, and does not identify a deployed cluster
 */
export async function loadDeployedCluster(
  options: DeployedOptions,
  targets: readonly Target[] = TARGETS,
): Promise<Cluster> {
  const { cluster, error } = await loadLeniently(options);
  if (error === undefined) return cluster;
  const { state } = await targetOf(cluster);
  const folders = (await deployedOn(cluster.target)).folders?.(cluster.name);
  const files = folders === undefined ? [state.name] : [folders.state, folders.backups];
  if (!targets.includes(cluster.target) || !(state.isRemote || files.some(existsSync))) throw error;
  warnAboutDefinition(error, cluster, options);
  return cluster;
}

/**
 * The name in the outputs or the definition, whether the cluster is deployed or not.
 *
 * @throws {CdktfEtcdError} if they cannot be read
 */
export async function definedName(options: DeployedOptions): Promise<string> {
  if (options.outputsFile === undefined) return (await loadLeniently(options)).cluster.name;
  if (/(^|=)-$/.test(options.outputsFile)) throw new ExternalError("standard input can be read only once");
  return readOutputsFile(options.outputsFile).name;
}

/** @returns with an error, the valid part of the definition */
async function loadLeniently(
  options: DefinitionOptions,
  alternative?: string,
): Promise<{ cluster: Cluster; error?: CdktfEtcdError }> {
  try {
    return { cluster: await loadCluster(options, DEFAULT_TARGET, alternative) };
  } catch (error) {
    if (!(error instanceof CdktfEtcdError)) throw error;
    const cluster = await loadValidPart(options).catch(ignoreOwnError);
    if (cluster === undefined) throw error;
    return { cluster, error };
  }
}

function warnAboutDefinition(
  error: CdktfEtcdError,
  { name, target }: Pick<Cluster, "name" | "target">,
  options: DeployedOptions,
): void {
  if (options.isWarned === true) return;
  printWarning({
    message: `${definitionFile(options)} is invalid; using the deployed cluster ${name} (target ${target})`,
    remedy: error.message.replaceAll("\n", "\n  "),
  });
}

/** The state of the cluster on another target. */
interface OtherDeployment {
  readonly target: Target;
  readonly state: StateLocation;
  /** Why the definition is invalid for this target. */
  readonly error: CdktfEtcdError | undefined;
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
    const other = await loadLeniently({ ...options, target }).catch(ignoreOwnError);
    if (other === undefined) continue;
    found.push({ target, state: (await targetOf(other.cluster)).state, error: other.error });
  }
  return found;
}
