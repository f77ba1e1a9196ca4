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
/** Subcommands that accept connection options, such as `--endpoints`. Of these, only `etcdctl` accepts `--client`. */
const CLIENT_COMMANDS = ["etcdctl", "defrag", "grant", "status", "verify"];

/** The CLI options that select a cluster and say how to connect to it, e.g. `--cluster`, `--endpoints` and `--cert`. */
export type ClusterSelector = { readonly [Name in (typeof ALL_OPTIONS)[number]]?: string | undefined };

/**
 * Overrides that remove the user's credential options from a command suggested in a message. That command then connects
 * with the default `operator` certificate.
 */
export const AS_OPERATOR: ClusterSelector = {
  client: undefined,
  cert: undefined,
  key: undefined,
  user: undefined,
};

/** The options and state of the running command, used to build the commands that errors and warnings suggest. */
export interface RunContext extends ClusterSelector {
  /** Name or path with which the user starts this CLI, for commands suggested in messages. @default "cdktf-etcd" */
  readonly program?: string | undefined;
  /**
   * Whether the cluster is known only from its Terraform outputs, without a matching definition file. Commands
   * suggested in messages then show the placeholder `--cluster FILE`.
   */
  readonly lacksDefinition?: boolean;
  /**
   * Whether commands suggested in messages include `--cluster` even for the default `cluster.yaml`. They may be run in
   * a shell whose environment variables select a different cluster.
   */
  readonly isExplicit?: boolean;
  /** Advice on how to continue, printed as the last line after Ctrl-C. */
  afterInterruption?: string | undefined;
}

/**
 * Overrides that make a suggested command line independent of the current credentials and of how the CLI was started.
 * Used for commands stored in Terraform's state, which must be the same for `up` and `cdktf`, in every shell.
 */
export const IN_ANY_SHELL: RunContext = { ...AS_OPERATOR, program: undefined, isExplicit: true };

const runContexts = new AsyncLocalStorage<RunContext>();

/**
 * Calls `run` in an async context in which commands suggested in messages include `options`, such as `--cluster`. Wraps
 * each CLI command and public operation.
 */
export function withSelector<T>(options: RunContext, run: (context: RunContext) => T): T {
  const context = { ...options };
  return runContexts.run(context, run, context);
}

/**
 * Calls `run` so that commands suggested in its messages include `options`, such as `--endpoints`. This is a fallback
 * for direct library calls: inside a CLI command or public operation, that command's options are kept.
 */
export const withDefaultSelector = <T>(options: ClusterSelector, run: () => T): T =>
  runContexts.run(runContexts.getStore() ?? options, run);

/**
 * Whether messages may suggest commands that need the cluster's definition, such as `up` and `logs`. False if the
 * cluster was selected by `--endpoints` or no command is running, because they could then act on the wrong cluster.
 */
export function hasDefinition(): boolean {
  const selector = runContexts.getStore();
  return selector !== undefined && selector.endpoints === undefined;
}

/** Merges `found` into the running command's context, e.g. the endpoints it uses or advice to print on Ctrl-C. */
export function addToRunContext(found: RunContext): void {
  Object.assign(runContexts.getStore() ?? {}, found);
}

/**
 * Returns a command line to suggest in a message, with the options that select the running command's cluster. Do not
 * call it while a module loads, because those options are not known yet.
 *
 * @param words the subcommand and its arguments, quoted for a shell. Pass all options of `up` here instead of
 * appending them to the result, because `up` can become two commands (`cdktf deploy` and `roll`).
 * @param instead overrides for the running command's options; an empty value omits that option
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

/** Returns the `--cluster` value for a command suggested in a message; undefined if the option is not needed. */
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
 * Returns advice for a change that needs a restore: take a backup, make the `edit` to the definition, then restore. The
 * backup comes first, because `backup take` may be unable to connect with the edited definition.
 */
export const changeByRestoreAdvice = (edit: string): string =>
  `stop the clients, run ${quotedCommand("backup take")}, ${edit}, and run ${quotedCommand("restore --from NAME")} with the name of that backup`;
