import { stateFileName, TARGETS, type Cluster, type Target } from "../cluster/cluster";
import { parseOutputs, type ClusterOutputs } from "../cluster/outputs";
import { DefinitionError, ExternalError, UsageError } from "../errors";
import { joinOr } from "../messages";
import { parseJson } from "../parse-json";
import { OUTPUTS_VARIABLE } from "../targets/deploy-variables";
import { targetOf } from "../targets/target";
import { stateInFile, type StateLocation } from "../terraform/state";
import { commandFor, selectedTarget, loadCluster, type DefinitionOptions } from "./definition-file";
import { readOutputsFile } from "./outputs-file";

/** Options that select a deployed cluster. */
export interface DeployedOptions extends DefinitionOptions {
  /** File with the Terraform outputs. @default - they are read from the state of the cluster in the definition */
  readonly outputs?: string | undefined;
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
  if (options.outputs !== undefined) {
    const { value, origin } = readOutputsFile(options.outputs);
    return outputsFrom(value, origin);
  }
  const passed = process.env[OUTPUTS_VARIABLE];
  if (passed !== undefined && passed !== "")
    return outputsFrom(
      parseJson(passed, OUTPUTS_VARIABLE, "unset it; it is only for the steps of a deploy"),
      OUTPUTS_VARIABLE,
    );
  const cluster = await loadCluster(
    options,
    "local",
    "for an EtcdCluster in TypeScript, use --outputs FILE; for a cluster that was deployed elsewhere, use --endpoints URL,URL",
  );
  const target = selectedTarget(options);
  const others = target === undefined ? await otherDeployments(cluster, options) : [];
  const states = [(await targetOf(cluster)).state, ...others.map(({ state }) => state)];
  for (const state of states) {
    const outputs = await state.readOutput();
    if (outputs !== undefined) return outputsFrom(outputs, state.name);
  }
  throw new ExternalError(
    `cluster ${cluster.name} is not deployed (no ${joinOr(states.map(({ name }) => name))})`,
    {
      remedy: `run \`${commandFor("up", { ...options, target })}\`, or go to the folder where you ran it; to use other endpoints, use --endpoints URL,URL or --from definition`,
    },
  );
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
  const targets = TARGETS.filter((target) => target !== cluster.target);
  const found = await Promise.all(
    targets.map(async (target) => {
      const other = await clusterOn(target, options);
      if (other !== undefined) return { target, state: (await targetOf(other)).state };
      return target === "ssh"
        ? []
        : { target, state: stateInFile(stateFileName({ name: cluster.name, target })) };
    }),
  );
  return found.flat();
}

/** The cluster on another target; undefined if the definition is not valid for it. */
export async function clusterOn(target: Target, options: DefinitionOptions): Promise<Cluster | undefined> {
  try {
    return await loadCluster({ ...options, target }, target);
  } catch (error) {
    if (error instanceof DefinitionError || error instanceof UsageError) return undefined;
    throw error;
  }
}

/** @throws {ExternalError} if the value is not the output of a cluster */
export function outputsFrom(value: unknown, origin: string): ClusterOutputs {
  const outputs = parseOutputs(value);
  if (outputs === undefined) {
    throw new ExternalError(`this version of cdktf-etcd cannot read the outputs in ${origin}`, {
      remedy: "deploy the cluster again with this version",
    });
  }
  return outputs;
}
