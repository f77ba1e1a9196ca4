import { readFileSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { DEFAULT_TARGET, TARGETS, type Cluster, type DefaultTarget, type Target } from "../cluster/cluster";
import { addToSelection, DEFAULT_DEFINITION_FILE } from "../common/advice";
import { CdktfEtcdError, UsageError } from "../common/errors";
import { reasonOf } from "../common/messages";
import { stateDirOf } from "./folders";
import { readLocalRecord } from "./local-record";
import { oneOf } from "./options";

/**
 * Options that select the definition. The first two also have environment variables, because `cdktf` does not accept
 * our options.
 */
export interface DefinitionOptions {
  /** @default - `$CDKTF_ETCD_CLUSTER`, else `cluster.yaml` */
  readonly cluster?: string | undefined;
  /** @default - `$CDKTF_ETCD_TARGET`, else from the definition */
  readonly target?: string | undefined;
  /** `[NAME=]FOLDER` of a synthesized stack with an `EtcdCluster`, instead of `cluster`. */
  readonly stack?: string | undefined;
}

export function definitionFile(options: DefinitionOptions): string {
  return options.stack ?? options.cluster ?? (process.env["CDKTF_ETCD_CLUSTER"] || DEFAULT_DEFINITION_FILE);
}

/**
 * The target from the option or the environment.
 *
 * @throws {UsageError} if it is unknown
 */
export function selectedTarget(options: DefinitionOptions): Target | undefined {
  const name =
    options.target ?? (options.stack === undefined ? process.env["CDKTF_ETCD_TARGET"] || undefined : "aws");
  if (name === undefined) return undefined;
  const origin = options.target === undefined ? "the environment variable CDKTF_ETCD_TARGET" : "--target";
  return oneOf(origin, name, TARGETS);
}

/**
 * Reads and validates the definition, from its file or from a synthesized stack.
 *
 * @param defaultTarget if neither options, environment nor definition select one
 * @param alternative more advice if the file cannot be read
 * @throws {UsageError} if the file cannot be read
 * @throws {DefinitionError} with all errors in the definition
 */
export async function loadCluster(
  options: DefinitionOptions,
  defaultTarget: DefaultTarget = DEFAULT_TARGET,
  alternative?: string,
): Promise<Cluster> {
  const file = definitionFile(options);
  const target = selectedTarget(options);
  if (options.stack !== undefined) {
    if (options.cluster !== undefined) throw new UsageError("--stack cannot be combined with --cluster");
    if (target !== "aws") throw new UsageError(`--stack cannot be combined with --target ${target}`);
    return (await import("./stack-file.js")).readStackFile(options.stack);
  }
  const text = readDefinition(options, alternative);
  const { readMembers } = await import("./outputs-file.js");
  const { definedTarget, parseCluster } = await import("../cluster/define.js");
  addToSelection({ definedTarget: definedTarget(text, file) });
  return parseCluster(
    text,
    file,
    target,
    defaultTarget,
    (name) => readLocalRecord(stateDirOf(name))?.indexes ?? [],
    (path) => readMembers(besideDefinition(file, path)),
  );
}

/** The cluster on another target; undefined if the definition is not valid for it. */
export function clusterOn(target: Target, options: DefinitionOptions): Promise<Cluster | undefined> {
  return loadCluster({ ...options, target }, target).catch(ignoreOwnError);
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
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(readFileSync(file));
  } catch (error) {
    const remedies: Readonly<Record<string, string>> = {
      ENOENT:
        "go to the folder that contains it, or use --cluster FILE or --stack FOLDER; for a new cluster, run `cdktf-etcd init`",
      ERR_ENCODING_INVALID_ENCODED_DATA: "save it as UTF-8",
    };
    const remedy =
      remedies[(error as NodeJS.ErrnoException).code ?? ""] ?? "correct the path or the permissions";
    throw new UsageError(`cannot read the cluster definition ${file}${origin}: ${reasonOf(error)}`, {
      remedy: alternative === undefined ? remedy : `${remedy}; ${alternative}`,
      cause: error,
    });
  }
}
