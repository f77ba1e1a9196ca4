/**
 * Builds the commands that errors and warnings suggest. Without the options of this run, they could act on a different
 * cluster. Advice is written in all layers, so the options are kept in the asynchronous context, and not passed down.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { basename } from "node:path";
import { quoteForShell } from "./messages";

export const DEFAULT_DEFINITION_FILE = "cluster.yaml";

const CLUSTER_OPTIONS = ["cluster", "stack"] as const;
const LOGIN_OPTIONS = ["client", "cacert", "cert", "key", "user"] as const;
const ALL_OPTIONS = ["endpoints", ...CLUSTER_OPTIONS, "outputsFile", "via", ...LOGIN_OPTIONS] as const;
/** Commands that accept connection options, such as `--endpoints`. Only `etcdctl` has `--client`. */
const CLIENT_COMMANDS = ["etcdctl", "defrag", "grant", "status", "verify"];

/** The options that select a cluster, and how to connect to it. */
export type ClusterSelector = { readonly [Name in (typeof ALL_OPTIONS)[number]]?: string | undefined };

/** Removes this run's credentials from a suggested command, so that it connects as the operator. */
export const AS_OPERATOR: ClusterSelector = {
  client: undefined,
  cert: undefined,
  key: undefined,
  user: undefined,
};

/** The options and state of the running command, from which suggested commands are built. */
export interface RunContext extends ClusterSelector {
  /** How the user's shell starts this CLI. @default "cdktf-etcd" */
  readonly program?: string | undefined;
  /**
   * Whether the cluster is known only from its outputs. The definition is missing, or is that of a different cluster.
   */
  readonly lacksDefinition?: boolean;
  /** Whether suggested commands have `--cluster` even for `cluster.yaml`, for a shell whose variables are not known. */
  readonly isExplicit?: boolean;
  /** Advice on how to continue, printed as the last line after Ctrl-C. */
  afterInterruption?: string | undefined;
}

/**
 * Makes a suggested command independent of this run's shell and credentials. Commands in Terraform's state must be the
 * same for `up` and for `cdktf`, and in every shell.
 */
export const IN_ANY_SHELL: RunContext = { ...AS_OPERATOR, program: undefined, isExplicit: true };

const runContexts = new AsyncLocalStorage<RunContext>();

/** Runs a CLI command or a public operation, so that the commands it suggests include `options`. */
export function withSelector<T>(options: RunContext, run: (context: RunContext) => T): T {
  const context = { ...options };
  return runContexts.run(context, run, context);
}

/**
 * Calls `run` with `options` for suggested commands, unless a run has already set its own. Applications also call the
 * library outside of a run.
 */
export const withDefaultSelector = <T>(options: ClusterSelector, run: () => T): T =>
  runContexts.run(runContexts.getStore() ?? options, run);

/**
 * Whether a run is active and does not select its cluster by a list of endpoints. Otherwise, suggested commands like
 * `up` and `logs` would act on a different cluster.
 */
export function hasDefinition(): boolean {
  const selector = runContexts.getStore();
  return selector !== undefined && selector.endpoints === undefined;
}

/** Updates the context of this run, e.g. with where it found its cluster, or with the advice after Ctrl-C. */
export function addToRunContext(found: RunContext): void {
  Object.assign(runContexts.getStore() ?? {}, found);
}

/**
 * Returns a command line to suggest, with the options that select this run's cluster. Do not keep it in a module's
 * constant.
 *
 * @param words the subcommand and its arguments, quoted for a shell. For `up`, they must include all its options.
 * @param instead replaces options of this run; an empty value omits one
 */
export function commandFor(words: string, instead: RunContext = {}): string {
  const selector = { ...runContexts.getStore(), ...instead };
  const [name = "", ...rest] = words.split(" ");
  const { stack } = selector;
  if (stack !== undefined && (name === "up" || name === "down")) {
    const verb = rest.includes("--dry-run") ? "diff" : "deploy";
    const cdktf = `npx cdktf ${verb} ${quoteForShell(basename(stack))}`;
    // `cdktf destroy` would also destroy the rest of the stack. A deploy can fail on what only `roll` repairs.
    return name === "down" ? cdktf : `${cdktf}; ${commandFor(["roll", ...rest].join(" "), instead)}`;
  }

  const options = optionsOf(name, selector);
  // A project with its own stack has the package in node_modules, which is not in PATH.
  const program = stack === undefined ? quoteForShell(selector.program ?? "cdktf-etcd") : "npx cdktf-etcd";
  // Everything after etcdctl's subcommand is passed to etcdctl.
  return [program, name, ...(name === "etcdctl" ? [...options, ...rest] : [...rest, ...options])].join(" ");
}

/** Returns the command of {@link commandFor} in backquotes, for use in a sentence. */
export function quotedCommand(words: string, instead: ClusterSelector = {}): string {
  const { stack } = { ...runContexts.getStore(), ...instead };
  const condition = stack !== undefined && words.startsWith("down") ? " without the EtcdCluster" : "";
  return `\`${commandFor(words, instead)}\`${condition}`;
}

function optionsOf(command: string, selector: RunContext): string[] {
  const { client, user } = selector;
  const isClient = CLIENT_COMMANDS.includes(command);
  const values: ClusterSelector = {
    ...selector,
    cluster: clusterOption(isClient, selector),
    client: command === "etcdctl" ? client : undefined,
    // The password follows the colon.
    user: user?.split(":")[0],
  };
  return (isClient ? ALL_OPTIONS : CLUSTER_OPTIONS).flatMap((name) => {
    const value = values[name];
    return value ? [name === "outputsFile" ? "--outputs-file" : `--${name}`, quoteForShell(value)] : [];
  });
}

/** The value of `--cluster`; undefined if the command finds the same cluster without it. */
function clusterOption(isClient: boolean, selector: RunContext): string | undefined {
  const { endpoints, cluster, stack, outputsFile, lacksDefinition, isExplicit } = selector;
  if ((endpoints ?? stack) !== undefined || (isClient && outputsFile !== undefined)) return cluster;
  if (lacksDefinition) return "FILE";

  // The variable becomes an option, because it may be set for only one command.
  const { CDKTF_ETCD_CLUSTER, ETCDCTL_ENDPOINTS, ETCDCTL_DISCOVERY_SRV } = process.env;
  const file = CDKTF_ETCD_CLUSTER || DEFAULT_DEFINITION_FILE;
  const isOverridden = isClient && Boolean(ETCDCTL_ENDPOINTS || ETCDCTL_DISCOVERY_SRV);
  const isNeeded = file !== DEFAULT_DEFINITION_FILE || isOverridden || isExplicit;
  return cluster ?? (isNeeded ? file : undefined);
}

/**
 * Returns advice on how to apply `edit` through a backup and a restore. The backup comes before the edit, because
 * `backup take` may be unable to connect with the new definition.
 */
export const changeByRestoreAdvice = (edit: string): string =>
  `stop the clients, run ${quotedCommand("backup take")}, ${edit}, and run ${quotedCommand("restore --from NAME")} with the name of that backup`;
