import { once } from "node:events";
import { entryAdvice, readWrite } from "../../access/client-advice";
import { hasManagedPki } from "../../cluster/cluster";
import { untilAborted } from "../../client";
import { allOf, ExternalError, UsageError } from "../../common/errors";
import { oneLine, reasonOf } from "../../common/messages";
import { firstInexactNumber } from "../../common/parse-json";
import { printLine, printNotice } from "../../common/print";
import type { ConnectionOptions } from "../../connection/connect";
import { selectedDefinition } from "../../connection/endpoints";
import { goNamingLayout, microLayout, type Layout, type Registration } from "../../discovery";
import { runCommand } from "../../operations/run-command";
import { followServices, withRegistry, type WatchRecord } from "../../operations/services";
import { durationMs, oneOf } from "../../project/options";
import { repeated, type CliCommand } from "../common-options";
import { EXIT, type ExitCode } from "../exit-codes";
import {
  LOGIN_ADVICE,
  logRegistration,
  logWithdrawal,
  renderInstances,
  renderInstancesJson,
  renderInvalid,
  renderRecord,
  renderRecordJson,
} from "../output/services";
import { terminalOf, untilOutputCloses } from "../output/terminal";

/** Declares the service discovery commands: `services register`, `services list` and `services watch`. */
export function declare(program: CliCommand): void {
  const services = program
    .command("services")
    .description("Register, list and watch services")
    .helpCommand(false)
    .examples(
      ["services register user-srv/login --endpoint http://10.0.3.7:8080", "services list", "services watch"],
      "\nEach instance of a service is a key with a lease. If the process dies, the lease expires and the\nkey is deleted.\n",
    );
  const command = (usage: string, description: string, examples: readonly string[], details = "") =>
    services
      .command(usage)
      .description(description)
      .connectionOptions(examples, details)
      .commonOptions("client")
      .option(
        "--layout <name>",
        "key layout: micro, or go (as written by etcd's Go package naming/endpoints)",
        "micro",
      )
      .option("--prefix <prefix>", "prefix of all keys (default: /micro/, or none with --layout go)");

  command(
    "register <service> [command...]",
    "Register a service instance until you press Ctrl-C, or for as long as a command runs",
    [
      "services register user-srv/login --endpoint http://10.0.3.7:8080",
      "services register user-srv/login --endpoint http://10.0.3.7:80 -- ./login --port 80",
    ],
    `
The instance is registered again if its lease is lost, and removed on Ctrl-C or SIGTERM. With a
command, signals are forwarded to it, and its exit code is returned.
`,
  )
    .requiredOption("--endpoint <url>", "address to publish, in any format")
    .option(
      "--instance <name>",
      "unique name of the instance (default: host name, process ID and a random part)",
    )
    .option(
      "--metadata <key=value>",
      "metadata for clients: KEY=VALUE or a JSON object; can be repeated",
      repeated,
    )
    .option("--ttl <duration>", "how long a crashed instance stays listed, at least 5s (default: 15s)")
    .runs((signal, service: string, words: string[], options: RegisterOptions) =>
      register(service, words, options, signal),
    );

  command("list [service]", "List the instances of one service, or of all", [
    "services list",
    "services list user-srv/login --client my-app --output json",
  ])
    .option("-o, --output <format>", "table or json", "table")
    .runs((signal, name: string | undefined, options: ListOptions) => list(name, options, signal));

  command(
    "watch [service]",
    "Watch the instances of one service, or of all",
    ["services watch", "services watch user-srv/login --output json"],
    "\nPrints a line for each change. If no member responds, it reports that the list is stale; exits with\ncode 1 if the list is stale when you stop watching.\n",
  )
    .option("-o, --output <format>", "text, or json with one object per line", "text")
    .runs((signal, name: string | undefined, options: ListOptions) => watch(name, options, signal));
}

interface LayoutOptions extends ConnectionOptions {
  readonly layout: string;
  readonly prefix?: string | undefined;
}

function parseLayout({ layout, prefix }: LayoutOptions): Layout {
  const create = oneOf("--layout", layout, ["micro", "go"]) === "go" ? goNamingLayout : microLayout;
  return create({ prefix });
}

interface ListOptions extends LayoutOptions {
  readonly output: string;
}

function parseListOptions<Format extends string>(options: ListOptions, formats: readonly Format[]) {
  return allOf({
    format: () => oneOf("--output", options.output, formats),
    layout: () => parseLayout(options),
  });
}

async function list(name: string | undefined, options: ListOptions, signal: AbortSignal): Promise<void> {
  const { format, layout } = parseListOptions(options, ["table", "json"]);
  const listing = await withRegistry(options, layout, signal, (registry) =>
    untilAborted(registry.list(name ?? { all: true }), signal),
  );
  const { columns } = terminalOf(process.stdout);
  printLine(format === "json" ? renderInstancesJson(listing) : renderInstances(listing.instances, columns));
  for (const entry of listing.invalid) printNotice(`warning: ${renderInvalid(entry)}`);
  for (const { key } of listing.instances.filter(({ leaseId }) => leaseId === "0")) {
    printNotice(`warning: ${oneLine(key)} has no lease, so it stays listed after its process has ended`);
  }
}

/**
 * Runs `services watch`, which prints changes to the registered service instances until Ctrl-C.
 *
 * @returns exit code 1 if the output may be out of date when the command ends, e.g. because no member responds
 */
async function watch(name: string | undefined, options: ListOptions, signal: AbortSignal): Promise<ExitCode> {
  const { format, layout } = parseListOptions(options, ["text", "json"]);
  return withRegistry(options, layout, signal, (registry) =>
    untilOutputCloses(signal, async (outputClosed) => {
      const render = format === "json" ? renderRecordJson : renderRecord;
      const show = (record: WatchRecord): void => printLine(render(record, new Date()));
      const { isStale } = await followServices(registry.discover(name ?? { all: true }), show, outputClosed);
      return isStale ? EXIT.unhealthy : EXIT.ok;
    }),
  );
}

interface RegisterOptions extends LayoutOptions {
  readonly endpoint: string;
  readonly instance?: string | undefined;
  readonly metadata?: readonly string[] | undefined;
  readonly ttl?: string | undefined;
}

/**
 * Runs `services register`: keeps a service instance registered in etcd for as long as `command` runs.
 *
 * @param command the program to run and its arguments. If empty, the instance stays registered until Ctrl-C.
 * @returns the exit code of the command
 */
async function register(
  service: string,
  command: readonly string[],
  options: RegisterOptions,
  signal: AbortSignal,
): Promise<number> {
  const { layout, metadata, ttlSeconds } = allOf({
    layout: () => parseLayout(options),
    metadata: () => parseMetadata(options.metadata ?? []),
    ttlSeconds: () => (options.ttl === undefined ? undefined : durationMs("--ttl", options.ttl) / 1000),
  });
  const { instance, endpoint } = options;
  const advice = await declarationAdvice(options);
  return withRegistry(options, layout, signal, (registry): Promise<number> => {
    const registration = registry.register({ service, instance, endpoint, metadata, ttlSeconds });
    logRegistration(registration, advice);
    return command.length === 0
      ? untilInterrupted(registration, signal)
      : whileRunning(command, registration, signal);
  });
}

/** Returns a function that says which entry gives access to a prefix; undefined if `clients` cannot give it. */
async function declarationAdvice(options: ConnectionOptions) {
  const cluster = await selectedDefinition(options);
  if (cluster?.tls === undefined || cluster.auth === false) return undefined;
  const needsPassword = options.user !== undefined;
  if (needsPassword && !hasManagedPki(cluster)) return undefined;

  const { wantedClients } = await import("../../users/wanted-clients.js");
  const name = options.user?.split(":")[0] ?? options.client;
  const login = name === undefined ? `; ${LOGIN_ADVICE}` : "";
  return (prefix: string): string =>
    entryAdvice(cluster.clients && wantedClients(cluster), {
      name: name ?? "NAME",
      access: readWrite(prefix),
      needsPassword,
      hasKey: name !== undefined,
    }) + login;
}

/**
 * Merges the values of `--metadata`, each a JSON object or `key=value`.
 *
 * @throws {UsageError} with all errors
 */
function parseMetadata(given: readonly string[]): object {
  const errors: string[] = [];
  const values = new Map<string, unknown>();
  for (const text of given) {
    const entries = parseEntries(text);
    if (typeof entries === "string") errors.push(entries);
    else {
      for (const [key, value] of entries) {
        if (values.has(key)) errors.push(`duplicate key ${JSON.stringify(key)} in --metadata`);
        values.set(key, value);
      }
    }
  }
  if (errors.length === 0) return Object.fromEntries(values);
  throw new UsageError(errors.join("\n"), {
    remedy: `use KEY=VALUE for string values, or a JSON object for other types, for example '{"weight":3}'`,
  });
}

/** Parses one value of `--metadata` into key-value pairs, or returns an error message. */
function parseEntries(text: string): readonly (readonly [string, unknown])[] | string {
  if (text.trimStart().startsWith("{")) return parseObject(text);

  const equals = text.indexOf("=");
  return equals > 0
    ? [[text.slice(0, equals), text.slice(equals + 1)]]
    : `--metadata must be KEY=VALUE or a JSON object, got ${JSON.stringify(text)}`;
}

/** Parses a JSON object of `--metadata` into key-value pairs, or returns an error message. */
function parseObject(text: string): [string, unknown][] | string {
  let json: object;
  try {
    json = JSON.parse(text) as object;
  } catch (error) {
    return `--metadata ${JSON.stringify(text)} is not JSON: ${reasonOf(error)}`;
  }

  const number = firstInexactNumber(text);
  if (number === undefined) return Object.entries(json);
  return `the number ${number} in --metadata cannot be stored exactly; write it as a string: "${number}"`;
}

async function untilInterrupted(registration: Registration, signal: AbortSignal): Promise<ExitCode> {
  await registration.ready({ signal });
  // `once` only rejects when the signal is aborted.
  while (!signal.aborted && registration.state !== "replaced") {
    await once(registration, "state", { signal }).catch(() => undefined);
  }
  if (registration.state === "replaced") {
    throw new ExternalError(`another process has taken over ${registration.key}`, {
      remedy: "use a different --instance for each process",
    });
  }
  const withdrawal = await registration.close();
  logWithdrawal(withdrawal);
  return withdrawal.isConfirmed ? EXIT.ok : EXIT.external;
}

/**
 * Runs `command` as a child process, deregisters the service from etcd when it exits, and returns its exit code. On a
 * signal such as SIGTERM, deregisters at once, so that no new clients connect while the command shuts down.
 */
async function whileRunning(
  command: readonly string[],
  registration: Registration,
  signal: AbortSignal,
): Promise<number> {
  signal.throwIfAborted();
  let withdrawal: Promise<void> | undefined;
  const withdraw = (): Promise<void> => (withdrawal ??= registration.close().then(logWithdrawal));
  const code = await runCommand(command, { onStop: () => void withdraw() });
  await withdraw();
  return code;
}
