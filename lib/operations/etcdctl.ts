/** Runs etcdctl for a cluster. Downloads it if it is not installed. */
import { existsSync } from "node:fs";
import { resolveProgram, type ResolveEtcdOptions } from "../binaries/resolve-etcd";
import { addressOf, parseEndpoints } from "../client";
import { compareReleases } from "../cluster/etcd-release";
import type { ClusterOutputs } from "../cluster/outputs";
import { UsageError } from "../common/errors";
import { quoteForShell } from "../common/messages";
import { printNotice } from "../common/print";
import { parseCallTimeout, tunnelsIfNeeded } from "../connection/connect";
import { explainDenied, type NeededAccess } from "../connection/denied";
import type { DeployedOptions } from "../connection/deployed";
import type { EndpointOptions, ResolvedEndpoints } from "../connection/endpoint-options";
import { overTls, resolveEndpoints, splitEndpoints } from "../connection/endpoints";
import {
  etcdctlEnvironment,
  etcdctlVariables,
  requireTlsVerification,
  type EtcdctlConnection,
} from "../connection/etcdctl-environment";
import { openSockets, type TunnelSockets } from "../connection/tunnel-sockets";
import { parseUser } from "../project/credentials";
import { definitionFile, ignoreOwnError, loadCluster } from "../project/definition-file";
import { deployedOn } from "../targets";
import { endpointChoiceFor } from "./etcdctl-endpoints";
import { runCommand } from "./run-command";

export interface EtcdctlOptions extends EndpointOptions {
  /** Allows `etcdctl del "" --prefix` (or `--from-key`), which deletes all keys and is otherwise refused. */
  readonly allKeys?: boolean | undefined;
}

/**
 * Runs etcdctl with the endpoints and certificates of the cluster.
 *
 * @param args subcommand, its arguments and flags
 * @returns etcdctl's exit code
 */
export async function runEtcdctl(
  args: readonly string[],
  options: EtcdctlOptions,
  signal: AbortSignal,
): Promise<number> {
  const { flags, words } = splitArguments(args);
  checkFlags(flags, words, options);

  const [subcommand = "help", detail = ""] = words;
  const hasHelpFlag = flags.some((flag) => ["-h", "--help"].includes(flag));
  const isHelp = hasHelpFlag || ["help", "version", "completion"].includes(subcommand);
  const isForFile = subcommand === "snapshot" && ["status", "restore"].includes(detail);
  if (isHelp || isForFile) {
    const { file, release } = await findProgram("etcdctl", options, signal);
    if (!isHelp && compareReleases(release, "3.6.0") >= 0) {
      const etcdutl = await findProgram("etcdutl", options, signal);
      throw new UsageError(`etcdctl ${release} does not have \`snapshot ${detail}\``, {
        remedy: `run \`${[etcdutl.file, ...args].map(quoteForShell).join(" ")}\``,
      });
    }
    return runCommand([file, ...args], { env: { ...process.env, ETCDCTL_API: undefined } });
  }

  return runOnMembers(args, options, signal);
}

async function runOnMembers(args: readonly string[], options: EtcdctlOptions, signal: AbortSignal) {
  const { flags, words } = splitArguments(args);
  const members = await resolveMembers(options);
  const { cluster, tls, user, outputs } = members;
  const password = user?.passwordFile && parseUser(user, undefined).password;
  const isDefined = cluster.expectation !== undefined;
  const { file } = await findProgram("etcdctl", isDefined ? options : undefined, signal, outputs);

  const route = { ...cluster, tls, privateNetwork: true };
  const tunnels = await tunnelsIfNeeded(options.via, outputs, route, signal);
  let sockets: TunnelSockets | undefined;
  let errors = "";
  try {
    let endpoints = members.selected ?? parseEndpoints(cluster).map(({ url }) => url);
    const choose = endpointChoiceFor(words);
    if (choose !== undefined) {
      const timeout = etcdctlVariables(process.env).commandTimeout ?? "5s";
      const callTimeoutMs = parseCallTimeout("ETCDCTL_COMMAND_TIMEOUT", timeout);
      const { connectTo, tunnelFailure } = tunnels ?? {};
      const candidates = { endpoints, tls, signal, connectTo, tunnelFailure, callTimeoutMs };
      endpoints = await choose(candidates);
    }

    sockets = tunnels && openSockets(endpoints, tunnels);
    signal.throwIfAborted();
    const connection = { endpoints: sockets?.endpoints ?? endpoints, tls, user: user?.text };
    const exitCode = await runCommand([file, ...args], {
      env: environmentFor(connection, flags, password),
      onErrorOutput: (text) => {
        // The message can arrive in two parts.
        if (!isDenied(errors)) errors = errors.slice(-100) + text;
      },
    });

    const needs = neededAccess(words);
    // With a token, etcdctl ignores the user.
    const hasToken = flags.some((flag) => flag.startsWith("--auth-jwt-token"));
    if (exitCode !== 0 && isDenied(errors) && needs !== undefined && !hasToken) {
      const { message, remedy } = explainDenied(needs, options, { ...route, user: user?.text });
      printNotice(`${message}\n  ${remedy}`);
    }
    return exitCode;
  } finally {
    sockets?.close();
    await tunnels?.close();
  }
}

function environmentFor(
  connection: EtcdctlConnection,
  flags: readonly string[],
  password: string | undefined,
): NodeJS.ProcessEnv {
  return {
    ...process.env,
    ...(password === undefined ? {} : { ETCDCTL_PASSWORD: password }),
    // etcdctl rejects a flag whose variable is set.
    ...Object.fromEntries(flags.map((flag) => [variableOf(flag), undefined])),
    ...etcdctlEnvironment(connection),
    // Our own client ignores HTTPS_PROXY, which is usually set for downloads. etcdctl must take the same route.
    NO_PROXY: "*",
    // With this variable, etcdctl would use `name:password` as the name.
    ...(connection.user?.includes(":") === true ? { ETCDCTL_PASSWORD: undefined } : {}),
  };
}

/** Returns the environment variable for an etcdctl flag, e.g. `ETCDCTL_COMMAND_TIMEOUT` for `--command-timeout=1m`. */
function variableOf(flag: string): string {
  const name = flag.startsWith("-w") ? "write-out" : flag.replace(/^-+|=.*/gs, "");
  return `ETCDCTL_${name.replaceAll("-", "_").toUpperCase()}`;
}

/** Whether etcd has denied a request. The maintenance requests of etcd 3.5, such as `defrag`, report it as `auth:`. */
const isDenied = (errors: string): boolean => /(etcdserver|auth): permission denied/.test(errors);

/**
 * The subcommands of etcdctl that etcd denies for the lack of the role root. It denies the others because of a key.
 *
 * @see `isPermitted` in https://github.com/etcd-io/etcd/tree/v3.7.5/server/etcdserver/api/v3rpc
 */
const ROOT_SUBCOMMANDS =
  "alarm auth compaction defrag downgrade endpoint member move-leader role snapshot user".split(" ");

/** Returns what a denied etcdctl command lacks; undefined if a denied request does not make it fail. */
function neededAccess([subcommand = "", detail = ""]: readonly string[]): NeededAccess | undefined {
  // etcdctl accepts the beginning of a word, such as `compact`.
  const name = ROOT_SUBCOMMANDS.find((full) => full.startsWith(subcommand));
  if (name === undefined) return "keys";
  // `endpoint health` reads a key, and counts a denial as a healthy response.
  return name === "endpoint" && "health".startsWith(detail) ? undefined : "root";
}

/**
 * Finds or downloads etcdctl or etcdutl for the cluster's etcd release.
 *
 * @param options selects the cluster; if undefined, a program of any etcd release is accepted
 */
async function findProgram(
  program: "etcdctl" | "etcdutl",
  options: DeployedOptions | undefined,
  signal: AbortSignal,
  outputs?: ClusterOutputs,
): ReturnType<typeof resolveProgram> {
  const source = options && (await releaseOf(options, outputs));
  return resolveProgram(program, { hasDefinition: false, ...source, signal, onProgress: printNotice });
}

/** Returns the path of an etcdctl that is already on this machine, e.g. in the cache. Downloads nothing. */
export async function installedEtcdctl(options: EndpointOptions): Promise<string | undefined> {
  const source = await releaseOf(options, undefined).catch(ignoreOwnError);
  const found = await resolveProgram("etcdctl", { ...source, offline: true }).catch(ignoreOwnError);
  return found !== undefined && existsSync(found.file) ? found.file : undefined;
}

/** Returns the cluster's etcd release, and where to get it. */
async function releaseOf(
  options: DeployedOptions,
  outputs: ClusterOutputs | undefined,
): Promise<ResolveEtcdOptions> {
  const isMissing = (options.cluster ?? options.stack) === undefined && !existsSync(definitionFile(options));
  if (options.outputsFile !== undefined || isMissing) return { release: outputs?.release };
  const cluster = await loadCluster(options);
  const { release, sha256, downloadBaseUrl } = cluster.etcd;
  const { installedEtcd } = await deployedOn(cluster.target);
  return { release, sha256, downloadBaseUrl, hasDefinition: true, ...installedEtcd(cluster) };
}

/** Matches the global etcdctl flags whose value `splitArguments` skips, such as `-w` in `-w json`. */
const TAKES_VALUE = /^(-w|--(write-out|password|auth-jwt-token|\w+-timeout|keepalive-time|max-\w+-bytes))$/;

/**
 * Splits etcdctl's arguments into flags and positional `words`. Drops the value after a global flag, such as `json` in
 * `-w json`.
 */
function splitArguments(args: readonly string[]): { flags: readonly string[]; words: readonly string[] } {
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  const isFlag = (arg: string): boolean => arg.startsWith("-");
  const before = args.slice(0, end).filter((_, index) => !TAKES_VALUE.test(args[index - 1] ?? ""));
  return {
    flags: before.filter(isFlag),
    words: [...before.filter((arg) => !isFlag(arg)), ...args.slice(end + 1)],
  };
}

/** Throws if an etcdctl command has unsupported or dangerous flags, e.g. `del "" --prefix`, which deletes all keys. */
function checkFlags(
  flags: readonly string[],
  words: readonly string[],
  { allKeys = false }: EtcdctlOptions,
): void {
  for (const flag of flags) {
    const [name = "", value = "true"] = flag.split("=");
    if (name === "--insecure-skip-tls-verify") requireTlsVerification(name, value);
    // It would replace the endpoints of the selected cluster.
    if (/^(-d|--discovery-srv)/.test(name)) {
      throw new UsageError(`${name} is not supported`, { remedy: "use --endpoints" });
    }
  }

  const [subcommand, key] = words;
  if (allKeys && subcommand !== "del") throw new UsageError("--all-keys can only be used with `del`");
  const range = flags.find((flag) => /^--(prefix|from-key)(=(1|t|true))?$/i.test(flag));
  // The empty key may come from an unset shell variable.
  if (subcommand === "del" && key === "" && range !== undefined && !allKeys) {
    throw new UsageError(`the key is empty: with ${range}, this deletes all keys`, {
      remedy: "if you want to delete all keys, add --all-keys directly after the word etcdctl",
    });
  }
}

interface ResolvedMembers extends ResolvedEndpoints {
  /** Client URLs of the members that the user has selected with `--endpoints`. @default - all */
  readonly selected?: readonly string[];
}

/**
 * Resolves the endpoints and credentials for etcdctl. If `--endpoints` lists only members of the deployed cluster, that
 * cluster's certificates are used.
 */
async function resolveMembers(options: EtcdctlOptions): Promise<ResolvedMembers> {
  const variables = etcdctlVariables(process.env);
  const { endpoints, ...ofCluster } = options;
  if (endpoints !== undefined) {
    const deployed = await resolveEndpoints(ofCluster, etcdctlVariables({})).catch(() => undefined);
    const addresses =
      deployed?.tls && parseEndpoints(deployed.cluster).map(({ url }) => normalizedAddress(url));
    const given = parseEndpoints({ endpoints: splitEndpoints(endpoints).map(overTls) }).map(({ url }) => url);
    if (
      deployed !== undefined &&
      given.every((endpoint) => addresses?.includes(normalizedAddress(endpoint)))
    ) {
      return { ...deployed, selected: given };
    }
  }
  return resolveEndpoints(options, variables);
}

function normalizedAddress(endpoint: string): string {
  const { host, port } = addressOf(endpoint);
  return host === "localhost" ? `127.0.0.1:${port}` : `${host}:${port}`;
}
