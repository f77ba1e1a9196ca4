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
/** Subcommands that connect as etcd clients. When a message suggests one, it includes options like `--endpoints`. */
const CLIENT_COMMANDS = ["etcdctl", "defrag", "grant", "status", "verify"];

/** The CLI options that select a cluster and say how to connect to it, e.g. `--cluster`, `--endpoints` and `--cert`. */
type ClusterSelector = { readonly [Name in (typeof ALL_OPTIONS)[number]]?: string | undefined };

/**
 * Option overrides that make a command suggested in a message use the project's default client certificate
 * (`operator`). They omit the user's `--client`, `--cert`, `--key` and `--user`.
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
   * Whether the cluster's definition file (e.g. `cluster.yaml`) is unknown. If so, messages that tell the user to run a
   * command show the placeholder `--cluster FILE`.
   */
  readonly lacksDefinition?: boolean;
  /**
   * Whether to include `--cluster cluster.yaml` in generated command lines even though it is the default. This keeps
   * environment variables such as CDKTF_ETCD_CLUSTER from selecting a different cluster.
   */
  readonly isExplicit?: boolean;
  /** Advice on how to resume the running command, printed as the last line if the user presses Ctrl-C. */
  afterInterruption?: string | undefined;
}

/**
 * Options for building a `cdktf-etcd` command line that is the same for every user: it omits their credentials and
 * their path to the CLI. Commands stored in Terraform's state need this, whether `up` or `cdktf deploy` wrote them.
 */
export const IN_ANY_SHELL: RunContext = { ...AS_OPERATOR, program: undefined, isExplicit: true };

const runContexts = new AsyncLocalStorage<RunContext>();

/**
 * Calls `run` with the user's CLI options (e.g. `--cluster`) stored in an AsyncLocalStorage, so that error messages can
 * suggest commands with the same options.
 */
export function withSelector<T>(options: RunContext, run: (context: RunContext) => T): T {
  const context = { ...options };
  return runContexts.run(context, run, context);
}

/**
 * Calls `run` so that the commands suggested in its error messages include `options`, such as `--endpoints URL`. If
 * calls are nested, the outermost options win.
 */
export const withDefaultSelector = <T>(options: ClusterSelector, run: () => T): T =>
  runContexts.run(runContexts.getStore() ?? options, run);

/**
 * Whether messages may suggest commands that read the cluster's definition file, such as `up` and `logs`. False if, for
 * example, the user passed `--endpoints`, because the file might then describe a different cluster.
 */
export function hasDefinition(): boolean {
  const selector = runContexts.getStore();
  return selector !== undefined && selector.endpoints === undefined;
}

/** Saves details about the running command for later messages, e.g. its endpoints or the advice to print on Ctrl-C. */
export function addToRunContext(found: RunContext): void {
  Object.assign(runContexts.getStore() ?? {}, found);
}

/**
 * Returns a command line to suggest in a message, e.g. `cdktf-etcd up --cluster prod.yaml`. It copies options like
 * `--cluster` from the running command, so do not call it at import time.
 *
 * @param words the subcommand and its arguments, shell-quoted, e.g. `up --dry-run`. Do not append options of `up` to
 * the result: for users with their own CDKTF stack, it is two commands (`cdktf deploy`, then `cdktf-etcd roll`).
 * @param instead values that replace the copied options; an empty value omits that option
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

/** Returns a command in backticks to suggest in a message, e.g. `cdktf-etcd up` for "up". See {@link commandFor}. */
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
 * Returns instructions for a definition change that cannot be applied in place: take a backup, edit, then restore.
 *
 * @param edit the text of the editing step, e.g. "repeat the edit"
 */
export const changeByRestoreAdvice = (edit: string): string =>
  // The backup comes first, because `backup take` may be unable to connect with the edited definition.
  `stop the clients, run ${quotedCommand("backup take")}, ${edit}, and run ${quotedCommand("restore --from NAME")} with the name of that backup`;

/** Returns advice for a cluster on AWS in which no member responds. Only their consoles show if they have data. */
export const lostDataAdvice = (): string =>
  `no member responds; only if all have lost their data, run ${quotedCommand("restore")}`;
