import { lstatSync } from "node:fs";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { gunzipSync } from "node:zlib";
import { stackId, type Cluster, type ClusterIdentity } from "../cluster/cluster";
import type { Clients } from "../cluster/definition-clients";
import { labelOf } from "../cluster/traits";
import { addToRunContext, DEFAULT_DEFINITION_FILE } from "../common/advice";
import { CdktfEtcdError, tryOrUndefined, UsageError } from "../common/errors";
import { readInputText } from "../common/read-input";
import {
  CLIENTS_VARIABLE,
  isRunByTerraform,
  OUTPUTS_VARIABLE,
  STACK_ID_VARIABLE,
} from "../terraform/deploy-variables";
import { stateDirOf } from "./folders";
import { readLocalRecord } from "./local-record";

/** Options that say where to read the cluster definition: from a YAML file, or from a synthesized stack. */
export interface DefinitionOptions {
  /** Path of the definition. @default - `$CDKTF_ETCD_CLUSTER`, else `cluster.yaml` */
  readonly cluster?: string | undefined;
  /**
   * Folder of a synthesized CDKTF stack with an `EtcdCluster`, to use instead of a definition file. `NAME=FOLDER`
   * selects one of several clusters in the stack.
   */
  readonly stack?: string | undefined;
}

export function definitionFile(options: DefinitionOptions): string {
  return options.stack ?? options.cluster ?? (process.env["CDKTF_ETCD_CLUSTER"] || DEFAULT_DEFINITION_FILE);
}

/** Returns the CLI option that says where the cluster is defined, e.g. `{ cluster: "cluster.yaml" }` by default. */
export const explicitDefinition = (options: DefinitionOptions): DefinitionOptions =>
  // With an explicit option, a command connects to that cluster even if ETCDCTL_ENDPOINTS is set.
  options.stack === undefined ? { cluster: definitionFile(options) } : { stack: options.stack };

/**
 * Loads the cluster definition: parses and validates its YAML file, or reads it from a synthesized stack (`--stack`).
 *
 * @param alternative advice to append to the error if the file cannot be read
 * @throws {UsageError} if the file cannot be read
 * @throws {DefinitionError} with all errors in the definition
 */
export async function loadCluster(options: DefinitionOptions, alternative?: string): Promise<Cluster> {
  const file = definitionFile(options);
  if (options.stack !== undefined) {
    if (options.cluster !== undefined) throw new UsageError("--stack cannot be combined with --cluster");
    return withPlannedClients((await import("./stack-file.js")).readStackFile(options.stack), file);
  }

  const text = readDefinition(options, alternative);
  const { readMembers } = await import("./outputs-file.js");
  const { parseCluster } = await import("../cluster/define.js");
  const cluster = parseCluster(text, {
    file,
    localMembers: (name) => readLocalRecord(stateDirOf(name))?.indexes ?? [],
    readMembers: (path) => readMembers(besideDefinition(file, path)),
  });
  requireSameStack(cluster, file);
  return withPlannedClients(
    cluster.target === "aws" ? { ...cluster, stackName: stackId(cluster) } : cluster,
    file,
  );
}

/**
 * Replaces `clients` with those of Terraform's plan, if a provisioner runs this command. The user has approved only
 * those, and may have edited the definition since.
 */
function withPlannedClients(cluster: Cluster, file: string): Cluster {
  if (!isRunByTerraform() && !process.env[OUTPUTS_VARIABLE]) return cluster;

  const planned = process.env[CLIENTS_VARIABLE];
  if (planned === undefined) return { ...cluster, clients: undefined };
  if (cluster.auth === false || cluster.tls === undefined || cluster.isAccessUnset === true) {
    throw new UsageError(`cannot apply the clients: ${file} has changed since the plan`, {
      remedy: "deploy again",
    });
  }
  return {
    ...cluster,
    clients: JSON.parse(gunzipSync(Buffer.from(planned, "base64")).toString()) as Clients,
  };
}

/**
 * Stops a Terraform provisioner from running `up` or `down` on the wrong cluster. Throws if the definition's `name` or
 * `target` was edited after the provisioner's stack was synthesized.
 */
function requireSameStack(cluster: Cluster, file: string): void {
  // Only the provisioners of a local cluster set this variable.
  const expected = process.env[STACK_ID_VARIABLE];
  if (expected === undefined || expected === JSON.stringify(stackId(cluster))) return;

  throw new UsageError(`${file} now defines ${labelOf(cluster)}, not the cluster of the stack ${expected}`, {
    remedy: "undo the edit of name or target, and run the same command again",
  });
}

/** Loads the definition of a deployed cluster; undefined if it is missing, invalid or defines a different cluster. */
export async function definitionOf(
  deployed: ClusterIdentity,
  options: DefinitionOptions,
): Promise<Cluster | undefined> {
  const cluster = await loadCluster(options).catch(ignoreOwnError);
  const isSame = cluster?.name === deployed.name && cluster.target === deployed.target;
  // Advice must not name a definition that does not count.
  addToRunContext({ lacksDefinition: !isSame });
  return isSame ? cluster : undefined;
}

export function ignoreOwnError(error: unknown): undefined {
  if (error instanceof CdktfEtcdError) return undefined;
  throw error;
}

const besideDefinition = (file: string, path: string): string =>
  isAbsolute(path) ? path : join(dirname(file), path);

function readDefinition(options: DefinitionOptions, alternative: string | undefined): string {
  const file = definitionFile(options);
  const origin =
    options.cluster === undefined && process.env["CDKTF_ETCD_CLUSTER"] ? " (from CDKTF_ETCD_CLUSTER)" : "";
  const remedy = tryOrUndefined(() => lstatSync(file))
    ? "correct the path or the permissions"
    : "go to the folder that contains it, or use --cluster FILE or --stack FOLDER; for a new cluster, run `cdktf-etcd init`";
  const remedies = alternative === undefined ? remedy : `${remedy}; ${alternative}`;
  // Commands read the definition several times, so `-` must not mean standard input.
  return readInputText(resolve(file), `the cluster definition ${file}${origin}`, remedies);
}
