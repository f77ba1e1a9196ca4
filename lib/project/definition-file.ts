import { readFileSync } from "node:fs";
import { basename, dirname, isAbsolute, join } from "node:path";
import { DEFAULT_TARGET, TARGETS, type Cluster, type Target } from "../cluster/cluster";
import { CdktfEtcdError, UsageError } from "../common/errors";
import { quoteForShell, reasonOf } from "../common/messages";
import { stateDirOf } from "./folders";
import { readLocalRecord } from "./local-record";
import { oneOf } from "./options";

const DEFAULT_DEFINITION_FILE = "cluster.yaml";

/**
 * Options that select the definition. The first two also have environment variables, because `cdktf` does not accept
 * our options.
 */
export interface DefinitionOptions {
  /** @default - `$CLUSTER`, else `cluster.yaml` */
  readonly cluster?: string | undefined;
  /** @default - `$TARGET`, else from the definition */
  readonly target?: string | undefined;
  /** `[NAME=]FOLDER` of a synthesized stack with an `EtcdCluster`, instead of `cluster`. */
  readonly stack?: string | undefined;
}

export function definitionFile(options: DefinitionOptions): string {
  return options.stack ?? options.cluster ?? (process.env["CLUSTER"] || DEFAULT_DEFINITION_FILE);
}

/** Turns `$CLUSTER` and `$TARGET` into options. Advice needs them, because they may be set for only one command. */
export function withVariables(options: DefinitionOptions): DefinitionOptions {
  if (options.stack !== undefined) return options;
  const file = definitionFile(options);
  return {
    cluster: file === DEFAULT_DEFINITION_FILE ? options.cluster : file,
    target: options.target ?? (process.env["TARGET"] || undefined),
  };
}

/**
 * A command for the same cluster, to be printed as advice.
 *
 * @param foundOn the target on which the cluster is deployed. The command selects it, unless it is the default.
 */
export function commandFor(
  command: string,
  options: DefinitionOptions,
  foundOn: Target = DEFAULT_TARGET,
): string {
  const { stack } = options;
  if (stack !== undefined) {
    const own = commandWith(command.replace(/^up\b/, "roll"), { stack });
    // In the user's own stack, these two do the work of `up`. The deploy can fail on what only `roll` repairs.
    return /^up\b/.test(command) ? `${deployCommand(stack)}; ${own}` : own;
  }
  const target = foundOn === DEFAULT_TARGET ? options.target : foundOn;
  return commandWith(command, { cluster: withVariables(options).cluster, target });
}

const deployCommand = (stack: string): string => `npx cdktf deploy ${quoteForShell(basename(stack))}`;

/** Rewrites the commands in advice that assumes a `cluster.yaml`, for a cluster in the user's own stack. */
export const adviceForStack = (advice: string, stack: string): string =>
  advice.replaceAll(
    /`cdktf-etcd (?!services|[^`]*--stack)([^`]+?)(?: --target aws)?`/g,
    (_, command: string) =>
      // `cdktf destroy` would also destroy the rest of the stack.
      /^down\b/.test(command)
        ? `\`${deployCommand(stack)}\` without the EtcdCluster`
        : `\`${commandFor(command, { stack })}\``,
  );

/** Adds the options that select the cluster to `logs` and `etcdctl` in advice. The targets do not know them. */
export const adviceForCluster = (advice: string, options: DefinitionOptions): string =>
  advice.replaceAll(
    /`cdktf-etcd (logs(?: [\w.-]+)?|etcdctl \w[^`]*)`/g,
    (_, words: string) => `\`${commandFor(words, withVariables(options))}\``,
  );

/** A command with those of the options that have a value. */
export function commandWith(command: string, options: Readonly<Record<string, string | undefined>>): string {
  const words = Object.entries(options).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}`, quoteForShell(value)],
  );
  // A project with its own stack has the package in node_modules, which is not in PATH.
  const program = options["stack"] === undefined ? "cdktf-etcd" : "npx cdktf-etcd";
  // Everything after etcdctl's subcommand is passed to etcdctl.
  const [name, ...rest] = command.split(" ");
  return [program, name, ...(name === "etcdctl" ? [...words, ...rest] : [...rest, ...words])].join(" ");
}

/**
 * The target from the option or the environment.
 *
 * @throws {UsageError} if it is unknown
 */
export function selectedTarget(options: DefinitionOptions): Target | undefined {
  const name = options.target ?? (options.stack === undefined ? process.env["TARGET"] || undefined : "aws");
  if (name === undefined) return undefined;
  return oneOf(options.target === undefined ? "the environment variable TARGET" : "--target", name, TARGETS);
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
  defaultTarget: Target = DEFAULT_TARGET,
  alternative?: string,
): Promise<Cluster> {
  const file = definitionFile(options);
  const target = selectedTarget(options);
  if (options.stack !== undefined) {
    if (options.cluster !== undefined) throw new UsageError("--stack cannot be combined with --cluster");
    if (target !== "aws") throw new UsageError(`--stack cannot be combined with --target ${target}`);
    return (await import("./stack-file.js")).readStackFile(options.stack);
  }
  const text = readDefinition(file, alternative);
  const { readMembers } = await import("./outputs-file.js");
  const { parseCluster } = await import("../cluster/define.js");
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

function readDefinition(file: string, alternative: string | undefined): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(readFileSync(file));
  } catch (error) {
    const remedies: Readonly<Record<string, string>> = {
      ENOENT:
        "go to the folder that contains it, or use --cluster FILE or --stack FOLDER; for a new cluster, create it (one line is enough: name: my-cluster)",
      ERR_ENCODING_INVALID_ENCODED_DATA: "save it as UTF-8",
    };
    const remedy =
      remedies[(error as NodeJS.ErrnoException).code ?? ""] ?? "correct the path or the permissions";
    throw new UsageError(`cannot read the cluster definition ${file}: ${reasonOf(error)}`, {
      remedy: alternative === undefined ? remedy : `${remedy}; ${alternative}`,
      cause: error,
    });
  }
}
